package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// requireInvisible checks that do has no visible effect until the journal has the write: no reply, call, event or
// changed record.
func (w *world) requireInvisible(desc string, do func() *response) *response {
	w.Helper()
	before, calls, index := state(w, w.engine.View()), len(w.mesos.all()), w.engine.View().Index
	f, err := w.engine.Follow("")
	require.NoError(w, err)
	w.journal.close()
	a := do()
	w.advance(time.Minute)
	require.Equal(w, before, state(w, w.engine.View()), "%s: in the view", desc)
	require.Equal(w, index, w.engine.View().Index)
	require.Len(w, w.mesos.all(), calls, "%s: sent to Mesos", desc)
	require.Empty(w, w.read(f), "%s: sent to followers", desc)
	require.False(w, a != nil && a.done, "%s: answered", desc)
	w.journal.open()
	w.quiesce()
	require.NotEqual(w, before, state(w, w.engine.View()), "%s: in the view at last", desc)
	require.Greater(w, len(w.mesos.all())+len(w.read(f)), calls)
	return a
}

func TestNothingIsSeenBeforeItIsDurable(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		deliver := func(events ...core.Input) func() *response {
			return func() *response { w.deliver(events...); return nil }
		}
		w.requireInvisible("a subscription", deliver(core.Connecting{}))
		require.IsType(w, core.Subscribe{}, w.mesos.last())
		w.requireInvisible("the framework's id", deliver(core.Subscribed{FrameworkID: "fw-1", Master: "m"}))
		a := w.requireInvisible("a job", func() *response { return w.submit(w.Context(), batch(w, "etl/prod/load")) })
		require.NoError(w, a.err)
		require.NotNil(w, a.view.Job("etl/prod/load"))
		a = w.requireInvisible("runs", func() *response { return w.submit(w.Context(), runs("etl/prod/load", 2)) })
		require.Len(w, a.result.Runs, 2)
		w.requireInvisible("launches", deliver(offer("a1")))
		tasks := w.mesos.launched()
		require.Len(w, tasks, 2)
		w.requireInvisible("an update", deliver(update(tasks[0], "a1", core.MesosRunning)))
		require.Equal(w, core.Acknowledge{Task: tasks[0], Agent: "a1", UUID: []byte(tasks[0] + "-RUNNING")},
			w.mesos.last())
		a = w.requireInvisible("a kill", func() *response {
			return w.submit(w.Context(), core.KillTask{Task: tasks[0]})
		})
		require.NoError(w, a.err)
		require.Equal(w, core.Kill{Task: tasks[0], Agent: "a1"}, w.mesos.last())
	})
}

// A request that needs no write gets its reply after the requests decided before it.
func TestRejectionsAreRepliedInOrder(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.journal.close()
		job := w.submit(w.Context(), batch(w, "etl/prod/load"))
		second := w.submit(w.Context(), core.PutJob{Create: true, Job: batch(w, "etl/prod/load").Job})
		w.advance(time.Second)
		require.False(w, job.done)
		require.False(w, second.done, "that it exists is not known before it does")
		w.journal.open()
		w.quiesce()
		require.NoError(w, job.err)
		require.ErrorContains(w, second.err, "exists")
	})
}

func TestStepsTakenDuringAnAppendAreWrittenTogether(t *testing.T) {
	inBubble(t, func(w *world) {
		batched := make(chan int, 100)
		w.watch = func(s *engine.Stats) { s.OnBatched = func(steps int) { batched <- steps } }
		w.start()
		w.do(service(w, "web/prod/shop", 1))
		written := len(w.journal.written())
		w.journal.close()
		first := w.submit(w.Context(), core.ScaleJob{Job: "web/prod/shop", Instances: 2})
		var more []*response
		for n := range 20 {
			more = append(more, w.submit(w.Context(), core.ScaleJob{Job: "web/prod/shop", Instances: 3 + n}))
		}
		w.journal.open()
		w.quiesce()
		for _, a := range append(more, first) {
			require.NoError(w, a.err)
			require.True(w, a.result.Changed)
		}
		require.Len(w, w.journal.written(), written+2, "one entry for the first, one for all that came meanwhile")
		for _, steps := range []int{1, 1, 1, 20} { // the first is the election's
			require.Equal(w, steps, <-batched)
		}
		last := w.journal.written()[written+1]
		require.Len(w, last, 1)
		times := map[string]int{}
		for _, p := range last[0].Puts {
			times[p.Key]++
			require.Equal(w, 1, times[p.Key], "%s is written once", p.Key)
		}
		job := new(record.Job)
		require.NoError(w, proto.Unmarshal(w.journal.lastWritten("job/web/prod/shop"), job))
		require.EqualValues(w, 22, job.Instances)
		require.EqualValues(w, 22, job.Revision)
		require.True(w, proto.Equal(job, w.engine.View().Job("web/prod/shop")))
		require.Len(w, last[0].Events, 40, "each step's events: scaled, and a pending task")
		require.Greater(w, more[19].result.Revision, more[18].result.Revision)
	})
}

// A record that is created and deleted within one entry leaves nothing.
func TestDeletedAfterWrittenIsDeleted(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.journal.close()
		w.submitAll(batch(w, "etl/prod/one"), batch(w, "etl/prod/two"), core.RemoveJob{Job: "etl/prod/two"})
		w.journal.open()
		w.quiesce()
		require.NotNil(w, w.engine.View().Job("etl/prod/one"))
		require.Nil(w, w.engine.View().Job("etl/prod/two"))
		before := state(w, w.engine.View())
		require.NoError(w, w.stop())
		w.launch(w.storage.Open())
		w.journal.close()
		w.quiesce()
		require.Equal(w, before, state(w, w.engine.View()))
	})
}

// submitAll sends requests one after the other, without waiting for replies.
func (w *world) submitAll(ops ...core.Op) {
	for _, op := range ops {
		w.submit(w.Context(), op)
	}
}

// Effects become visible in this order: journal, view, events and calls, replies.
func TestEffectsComeInOrder(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		w.do(batch(w, "etl/prod/load"))
		launching := record.TaskState_TASK_STATE_LAUNCHING
		w.mesos.setHook(func(call core.Call) {
			switch call := call.(type) {
			case core.Accept:
				for _, l := range call.Launches {
					task := new(record.Task)
					require.NoError(w, proto.Unmarshal(w.journal.lastWritten(record.TaskKey(l.Task)), task))
					require.Equal(w, launching, task.State, "durable when Mesos is told")
					require.True(w, proto.Equal(task, w.engine.View().Task(l.Task)), "seen when Mesos is told")
				}
			case core.Kill:
				require.NotZero(w, w.engine.View().Task(call.Task).StopAt)
			}
		})
		w.deliver(offer("a1"))
		w.do(runs("etl/prod/load", 100))
		tasks := w.mesos.launched()
		require.Len(w, tasks, 100)
		var want []core.Call
		var events []core.Input
		for _, task := range tasks {
			events = append(events, update(task, "a1", core.MesosRunning))
			want = append(want, core.Acknowledge{Task: task, Agent: "a1", UUID: []byte(task + "-RUNNING")})
		}
		before := len(w.mesos.all())
		for _, e := range events {
			require.NoError(w, w.engine.Deliver(w.Context(), e))
		}
		w.quiesce()
		var acks []core.Call
		for _, call := range w.mesos.all()[before:] {
			if _, ok := call.(core.Acknowledge); ok {
				acks = append(acks, call)
			}
		}
		require.Equal(w, want, acks)
		before = len(w.mesos.all())
		kill := w.submit(w.Context(), core.KillTask{Task: tasks[7]})
		require.NoError(w, kill.err)
		require.Greater(w, kill.calls, before, "Mesos was told when the user is")
		require.NotZero(w, kill.view.Task(tasks[7]).StopAt)
	})
}

// The loop runs ahead of the journal only up to a bound; then callers block.
func TestBackPressure(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.do(batch(w, "etl/prod/load"))
		w.journal.close()
		var pending []*response
		for range 400 {
			pending = append(pending, w.submit(w.Context(), runs("etl/prod/load", 50))) // too cheap for the backlog
		}
		steps := w.engine.Stats.Inputs.Load()
		require.Less(w, steps, uint64(350), "about 32,000 writes are decided ahead, of 100 a request")
		require.Greater(w, steps, uint64(300))
		held := 0
		for range 2000 {
			ctx, cancel := context.WithTimeout(w.Context(), time.Millisecond)
			if err := w.engine.Deliver(ctx, core.Offers{}); err != nil {
				cancel()
				require.ErrorIs(w, err, context.DeadlineExceeded)
				break
			}
			cancel()
			held++
		}
		require.Less(w, held, 1100, "the inbox is bounded")
		require.Equal(w, steps, w.engine.Stats.Inputs.Load())
		w.journal.open()
		w.quiesce()
		for i, a := range pending {
			require.True(w, a.done, "request %d", i)
			require.NoError(w, a.err)
			require.Len(w, a.result.Runs, 50)
		}
		require.Equal(w, uint64(400+2+held), w.engine.Stats.Inputs.Load(), "nothing was dropped")
	})
}

func TestRequestMayHappenAfterItsContextEnded(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.journal.close()
		ctx, cancel := context.WithCancel(w.Context())
		a := w.submit(ctx, batch(w, "etl/prod/load"))
		require.False(w, a.done)
		cancel()
		w.quiesce()
		require.ErrorIs(w, a.err, context.Canceled)
		require.Nil(w, w.engine.View().Job("etl/prod/load"))
		w.journal.open()
		w.quiesce()
		require.NotNil(w, w.engine.View().Job("etl/prod/load"))
		w.do(runs("etl/prod/load", 1))
	})
}

func TestWaitIndex(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		now := w.engine.View().Index
		v, err := w.engine.WaitIndex(w.Context(), now)
		require.NoError(w, err)
		require.Equal(w, now, v.Index)
		var waited *engine.View
		go func() { waited, _ = w.engine.WaitIndex(w.Context(), now+2) }()
		w.do(batch(w, "etl/prod/one"))
		require.Nil(w, waited)
		w.do(batch(w, "etl/prod/two"))
		require.NotNil(w, waited)
		require.NotNil(w, waited.Job("etl/prod/two"))
		ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
		defer cancel()
		v, err = w.engine.WaitIndex(ctx, now+3)
		require.ErrorIs(w, err, context.DeadlineExceeded)
		require.Equal(w, now+2, v.Index, "the newest there is")
	})
}

// A view never changes after it was taken.
func TestViewNeverChanges(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		w.do(batch(w, "etl/prod/load"))
		w.deliver(offer("a1"))
		var views []*engine.View
		var states []map[string]string
		for range 5 {
			w.do(runs("etl/prod/load", 3))
			for _, task := range w.mesos.launched() {
				w.deliver(update(task, "a1", core.MesosRunning), update(task, "a1", core.MesosFinished))
			}
			w.deliver(offer("a1"))
			views, states = append(views, w.engine.View()), append(states, state(w, w.engine.View()))
		}
		w.do(core.RemoveJob{Job: "etl/prod/load"})
		for i, v := range views {
			require.Equal(w, states[i], state(w, v), "view %d", i)
		}
		require.Nil(w, w.engine.View().Job("etl/prod/load"))
		require.Len(w, state(w, w.engine.View()), 2, "only cluster and leader are left")
	})
}
