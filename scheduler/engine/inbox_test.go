package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

func TestRequest_OvertakesAFloodOfUpdates(t *testing.T) { overtakeUpdates(t, 0, 96) }

func TestRequest_WaitsForLargerAppendsAfterAQuietSecond(t *testing.T) {
	overtakeUpdates(t, time.Second, 1024)
}

// overtakeUpdates checks how many status updates are ahead of a request that comes some time after another.
func overtakeUpdates(t *testing.T, after time.Duration, fullAppend int) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		w.do(service(w, "web/prod/shop", 3000))
		w.advance(time.Second)
		large := offer("a1")
		large.Offers[0].Free = placement.Amounts{CPUs: 1e9, Memory: 1e12, Disk: 1e12}
		w.deliver(large)
		var updates []core.Input
		for _, task := range w.mesos.launched() {
			updates = append(updates, update(task, "a1", core.MesosRunning))
		}
		require.Len(w, updates, 3000)
		w.do(batch(w, "etl/prod/earlier"))
		w.advance(after)
		before := w.engine.View().Index

		w.journal.close()
		w.deliver(updates...)
		small := w.submit(w.Context(), batch(w, "etl/prod/load"))
		w.journal.open()
		w.quiesce()

		require.NoError(w, small.err)
		events := w.engine.Recent(before)
		isSmall := func(e engine.Published) bool { return e.Event.Job == "etl/prod/load" }
		ahead := slices.IndexFunc(events, isSmall) // the writer may take the first append before it is full
		require.GreaterOrEqual(w, ahead, fullAppend)
		require.LessOrEqual(w, ahead, 2*fullAppend+400, "two appends at most are ahead of it")
		require.Len(w, slices.DeleteFunc(slices.Clone(events), isSmall), 3000)
	})
}
