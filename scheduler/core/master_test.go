package core

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A new leader first gets offers for pending tasks, then reconciles implicitly, and then explicitly for the tasks
// missing from the response: in batches, each once, until it is reported.
func TestReconciliationIsPaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.do("lead")
	w.do(`put {"job":"web/prod/site","kind":"service","instances":1700}`)
	w.wait(100)
	w.do("offer a1 cpus=4000 mem=1000000")
	w.do("fail over")
	require.Len(t, w.core.taskByID, 1700)
	ids := w.core.scan(&taskScan{agents: []string{"a1"}}, 1700, func(*task) bool { return true })

	hear := func(subset []*task) {
		var updates []Input
		for _, task := range subset {
			updates = append(updates, Update{Task: task.rec.Id, Agent: "a1", State: MesosRunning, Source: SourceMaster})
		}
		w.step(updates...)
	}
	// queried lets time pass, and returns the task IDs in the RECONCILE calls, by time.
	queried := func(ms int64) (at []int64, names [][]string) {
		for end := w.now + ms; w.wake != 0 && w.wake <= end; {
			w.now = max(w.now, w.wake)
			for _, c := range w.step().Calls {
				if r, ok := c.(Reconcile); ok {
					at = append(at, w.now-w.core.mesos.since)
					var subset []string
					for _, n := range r.Tasks {
						require.Equal(t, "a1", n.Agent)
						subset = append(subset, n.Task)
					}
					names = append(names, subset)
				}
			}
		}
		return at, names
	}
	named := func(subset []*task) (names []string) {
		for _, task := range subset {
			names = append(names, task.rec.Id)
		}
		return names
	}

	hear(ids[1600:])
	at, names := queried(2000)
	require.Equal(t, []int64{1000, 2000}, at)
	require.Equal(t, [][]string{nil, named(ids[:500])}, names)
	hear(ids[450:550])
	at, names = queried(5000)
	require.Equal(t, []int64{2050, 2100, 2150}, at)
	require.Equal(t, [][]string{named(ids[550:1000]), named(ids[1000:1500]), named(ids[1500:1600])}, names)

	hear(ids[1:450])
	hear(ids[550:])
	at, names = queried(60_000)
	require.Equal(t, []int64{17_150, 47_150}, at)
	require.Equal(t, [][]string{named(ids[:1]), named(ids[:1])}, names, "without a response, it retries with backoff")

	hear(ids[:1])
	at, names = queried(w.core.mesos.since + 47_150 + 11*60_000 + 2_000 - w.now)
	require.Len(t, at, 2, "the next round")
	require.Equal(t, []string(nil), names[0])
	require.Equal(t, named(ids[:500]), names[1])
	require.Equal(t, int64(1000), at[1]-at[0])
}

// However often the subscription ends, only the last round continues.
func TestReconciliationOfTheLastSubscription(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.do("lead")
	w.do(`put {"job":"web/prod/site","kind":"service"}`)
	w.do("offer a1 cpus=4 mem=4096")
	w.do("connect")
	w.do("wait 2m") // the next timer of this subscription is minutes away
	for range 3 {
		w.do("connect")
	}
	w.out.Reset()
	w.do("wait 2s")
	id := slices.Collect(func(yield func(string) bool) {
		for id := range w.core.taskByID {
			yield(id)
		}
	})[0]
	require.Equal(t, fmt.Sprintf("  RECONCILE \n  RECONCILE %s at a1\n", id), w.out.String())
	require.Equal(t, record.TaskState_TASK_STATE_LAUNCHING, w.core.taskByID[id].rec.State)
	w.do("disconnect")
	w.out.Reset()
	w.do("wait 1h")
	require.NotContains(t, w.out.String(), "RECONCILE")
}
