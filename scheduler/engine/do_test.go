package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

func countRuns(v *engine.View) (n int) {
	for range v.AllRuns {
		n++
	}
	return n
}

func TestDo_ReturnsAllRunsOfLargeRequest(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.do(batch(w, "ci/prod/test"))
		op := runs("ci/prod/test", 1000)
		for i := range op.Runs {
			op.Runs[i].Env = map[string]string{"TEXT": fmt.Sprintf("%02000d", i)}
		}
		request := core.Request{Actor: "tester", IdempotencyKey: "build", Op: op}
		first, retry := w.submitRequest(w.Context(), request), w.submitRequest(w.Context(), request)
		require.Zero(w, countRuns(w.engine.View()), "later steps create the runs")
		w.advance(time.Second)
		for _, a := range []*response{first, retry} {
			require.NoError(w, a.err)
			require.Len(w, a.result.Runs, 1000)
			for i, id := range a.result.Runs {
				require.Equal(w, op.Runs[i].Env, a.view.Run(op.Job, id).GetEnv())
			}
		}
		require.Equal(w, first.result.Runs, retry.result.Runs)
		for key := range w.engine.View().Keys() {
			require.NotContains(w, key, "accepted/")
		}
		for _, group := range w.journal.written() {
			require.LessOrEqual(w, len(group), 2, "entries in one append")
		}
	})
}

func TestDo_LargeWorkWaitsForAHistoryThatIsBehind(t *testing.T) {
	inBubble(t, func(w *world) {
		var s fakeHistory
		w.start(s.configure)
		w.do(batch(w, "ci/prod/test"))
		s.behind.Store(true)
		a := w.submit(w.Context(), runs("ci/prod/test", 2000))
		w.advance(time.Second)
		require.Less(w, countRuns(w.engine.View()), 2000)
		s.behind.Store(false)
		w.advance(200 * time.Millisecond)
		require.True(w, a.done)
	})
}

// Otherwise a rerun or a backfill that follows would leave out the runs that are not cancelled yet.
func TestDo_CancellationWaitsForRuns(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.do(batch(w, "ci/prod/test"))
		op := runs("ci/prod/test", 1000)
		for i := range op.Runs {
			op.Runs[i].Group = "build"
		}
		started := w.submit(w.Context(), op)
		w.advance(time.Second)
		cancel := core.CancelRuns{Job: op.Job, Group: "build"}
		first, second := w.submit(w.Context(), cancel), w.submit(w.Context(), cancel)
		w.advance(time.Second)
		require.Len(w, started.result.Runs, 1000)
		for _, id := range started.result.Runs {
			require.True(w, first.view.Run(op.Job, id).State.Terminal())
			require.True(w, second.view.Run(op.Job, id).State.Terminal())
		}
	})
}
