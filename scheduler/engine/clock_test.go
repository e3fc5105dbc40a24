package engine_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The loop steps the core exactly once at the time that the core requested.
func TestTimersWakeTheLoop(t *testing.T) {
	inBubble(t, func(w *world) {
		var steps atomic.Int64
		w.watch = func(s *engine.Stats) { s.OnStep = func(time.Duration) { steps.Add(1) } }
		w.start()
		w.advance(time.Until(time.Now().Truncate(time.Minute).Add(90 * time.Second))) // half past a minute
		// With this policy, it needs no subscription, whose timers would cause steps too.
		schedule := &api.Schedule{Cron: "* * * * *", Overlap: api.OverlapAllow, MaxRuns: 100, Missed: api.MissedAll}
		w.do(put(w, api.Spec{Job: "etl/prod/tick", Kind: api.KindCron, Schedule: schedule}))
		begun := steps.Load()
		count := func() int {
			n := 0
			w.engine.View().Runs("etl/prod/tick", "", func(r *record.Run) bool {
				require.Zero(w, r.Instant%60)
				require.Equal(w, r.Instant*1000, r.CreatedAt, "at its instant, not later")
				n++
				return true
			})
			return n
		}
		w.advance(29*time.Second + 999*time.Millisecond)
		require.Zero(w, count())
		require.Equal(w, begun, steps.Load(), "nothing was due")
		w.advance(time.Millisecond)
		require.Equal(w, 1, count())
		w.advance(time.Hour)
		require.Equal(w, 61, count())
		require.LessOrEqual(w, steps.Load()-begun, int64(61))
	})
}

// View.Observed is updated at most five times a second, and its last state appears without another event.
func TestObservedIsThrottled(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		w.do(service(w, "web/prod/shop", 1))
		w.advance(time.Second)
		var last *core.Observed
		looks := 0
		look := func() {
			if o := w.engine.View().Observed; o != last {
				last = o
				looks++
			}
		}
		look()
		looks = 0
		for i := range 1000 {
			w.deliver(core.Agents{
				Agents: []placement.Agent{
					{ID: "a1", Host: "h1", Active: true, Total: placement.Amounts{CPUs: int64(i)}},
				},
			})
			look()
			w.advance(time.Millisecond)
			look()
		}
		require.GreaterOrEqual(w, looks, 4)
		require.LessOrEqual(w, looks, 6)
		w.advance(200 * time.Millisecond)
		require.EqualValues(w, 999, w.engine.View().Observed.Agents[0].Total.CPUs)
		reasons := w.engine.View().Observed.Pending["web/prod/shop"]
		require.Len(w, reasons, 1)
		require.Equal(w, 1, reasons[0].Tasks)
		look()
		looks = 0
		w.advance(10 * time.Second)
		look()
		require.LessOrEqual(w, looks, 1, "not when nothing happens")
	})
}

// setClock is a wall clock that can be set; the monotonic one cannot.
type setClock struct{ by atomic.Int64 }

func (c *setClock) now() time.Time            { return time.Now().Round(0).Add(time.Duration(c.by.Load())) }
func (c *setClock) set(by time.Duration)      { c.by.Add(int64(by)) }
func (c *setClock) options(o *engine.Options) { o.Now = c.now }

// everyMinute returns a cron; instants returns the instants that were decided.
func everyMinute(w *world) core.PutJob {
	return put(w, api.Spec{Job: "etl/prod/tick", Kind: api.KindCron,
		Schedule: &api.Schedule{Cron: "* * * * *", Overlap: api.OverlapAllow, MaxRuns: 1000}})
}

func instants(w *world) (all []string) {
	w.engine.View().Runs("etl/prod/tick", "", func(r *record.Run) bool {
		all = append(all, time.Unix(r.Instant, 0).UTC().Format("15:04 ")+record.StateName(r.State))
		return true
	})
	return all
}

// While a clock that was set back by an hour catches up, timeouts take at most twice as long. Crons wait
// for the clock and repeat nothing.
func TestClockThatIsSetBack(t *testing.T) {
	inBubble(t, func(w *world) {
		var clock setClock
		var steps atomic.Int64
		w.watch = func(s *engine.Stats) { s.OnStep = func(time.Duration) { steps.Add(1) } }
		w.start(clock.options) // at midnight
		w.subscribe()
		w.do(everyMinute(w))
		w.do(service(w, "web/prod/shop", 1))
		w.deliver(offer("a1"))
		w.advance(2*time.Minute + 30*time.Second)
		require.Equal(w, []string{"00:01 active", "00:02 active"}, instants(w))

		clock.set(-time.Hour)
		id := w.mesos.launched()[0]
		w.deliver(update(id, "a1", core.MesosRunning))
		w.advance(9 * time.Second)
		require.False(w, w.engine.View().Task(id).Ready)
		w.advance(time.Second)
		require.True(w, w.engine.View().Task(id).Ready, "it ran for 5 s of its time")
		w.do(core.KillTask{Task: id})
		kills := func() (n int) {
			for _, c := range w.mesos.all() {
				if k, ok := c.(core.Kill); ok && k.Task == id {
					n++
				}
			}
			return n
		}
		require.Equal(w, 1, kills())
		w.advance(20 * time.Second)
		require.Equal(w, 2, kills(), "again after 10 s of its time")

		w.deliver(update(id, "a1", core.MesosKilled))
		begun := steps.Load()
		w.advance(time.Hour - time.Millisecond)
		require.Len(w, instants(w), 2)
		require.Less(w, steps.Load()-begun, int64(100), "it does not spin")
		w.advance(time.Millisecond) // 30 s to 00:03
		require.Equal(w, []string{"00:01 active", "00:02 active", "00:03 active"}, instants(w))
		w.advance(2 * time.Minute)
		require.Equal(w, []string{"00:01 active", "00:02 active", "00:03 active", "00:04 active", "00:05 active"},
			instants(w))

		behind := func() time.Duration {
			w.do(service(w, "web/prod/other", 1))
			w.do(core.ScaleJob{Job: "web/prod/other", Instances: 0})
			at := time.UnixMilli(w.engine.View().Job("web/prod/other").UpdatedAt)
			w.do(core.RemoveJob{Job: "web/prod/other"})
			return at.Sub(clock.now())
		}
		require.InDelta(w, 29*time.Minute, behind(), float64(time.Minute))
		w.advance(time.Hour)
		require.Zero(w, behind(), "two hours later it has caught up")
	})
}

// The core immediately follows a clock that is set forward, even if nothing else happens.
func TestClockThatIsSetForward(t *testing.T) {
	inBubble(t, func(w *world) {
		var clock setClock
		w.start(clock.options)
		w.subscribe()
		w.do(everyMinute(w))
		w.advance(30 * time.Second)
		require.Empty(w, instants(w))
		clock.set(2 * time.Minute)
		w.advance(10 * time.Second)
		require.Equal(w, []string{"00:01 active", "00:02 active"}, instants(w))
	})
}

// makeTemporaryChanges makes a temporary change of each kind.
func (w *world) makeTemporaryChanges(until time.Time) {
	w.Helper()
	w.deliver(core.Agents{Agents: []placement.Agent{{ID: "a1", Host: "h1", Active: true}}})
	for _, job := range []string{"paused", "scaled", "unchecked"} {
		w.do(service(w, "web/prod/"+job, 1))
	}
	at := until.UnixMilli()
	w.do(core.PauseJob{Job: "web/prod/paused", Until: at})
	w.do(core.ScaleJob{Job: "web/prod/scaled", Instances: 3, Until: at})
	w.do(core.SkipHealth{Job: "web/prod/unchecked", Until: at})
	w.do(core.HoldAgents{Hosts: []string{"h1"}, Until: at})
	w.do(core.StopWork{Kinds: []api.Work{api.WorkDeploys}, Until: at})
}

// inForce returns the temporary changes that have not been reverted.
func (w *world) inForce() (all []string) {
	v := w.engine.View()
	if v.Job("web/prod/paused").Paused {
		all = append(all, "pause")
	}
	if v.Job("web/prod/scaled").Instances == 3 {
		all = append(all, "scale")
	}
	if v.Job("web/prod/unchecked").SkipHealth {
		all = append(all, "skip-health")
	}
	if v.Hold("h1").IsHeldByUser() {
		all = append(all, "hold")
	}
	v.Stops(func(*record.Stop) bool { all = append(all, "stop"); return true })
	return all
}

var allTemporary = []string{"pause", "scale", "skip-health", "hold", "stop"}

// Temporary changes last at least as long as requested, and at most twice as long, after the clock was set back.
func TestClockThatIsSetBack_TemporaryChanges(t *testing.T) {
	inBubble(t, func(w *world) {
		var clock setClock
		w.start(clock.options)
		w.subscribe()
		w.advance(time.Minute)
		clock.set(-time.Hour)
		w.makeTemporaryChanges(clock.now().Add(10 * time.Minute))
		w.advance(10*time.Minute - time.Second)
		require.Equal(w, allTemporary, w.inForce())
		w.advance(10*time.Minute + 2*time.Second)
		require.Empty(w, w.inForce())
	})
}

// Temporary changes last as long as requested when the clock is set ahead, and also when it is corrected.
func TestClockThatIsSetForward_TemporaryChanges(t *testing.T) {
	inBubble(t, func(w *world) {
		var clock setClock
		w.start(clock.options)
		w.subscribe()
		w.makeTemporaryChanges(clock.now().Add(time.Hour))
		w.advance(30 * time.Minute)
		clock.set(25 * time.Hour)
		w.advance(30*time.Minute - time.Second)
		require.Equal(w, allTemporary, w.inForce())
		w.advance(10 * time.Second) // the jump was noticed within 10 s
		require.Empty(w, w.inForce())

		w.makeTemporaryChanges(clock.now().Add(time.Hour))
		clock.set(-25 * time.Hour)
		w.advance(time.Hour - time.Second)
		require.Equal(w, allTemporary, w.inForce())
		w.advance(time.Hour + 2*time.Second)
		require.Empty(w, w.inForce())
	})
}

// A new leader whose clock is behind ends temporary changes after at most twice the time, even if the clock of
// the last one was set ahead meanwhile.
func TestSkew_TemporaryChanges(t *testing.T) {
	inBubbles(t, 0, func(s *schedulerGroup) {
		var skewed, right setClock
		a, b := s.add("a", skewed.options), s.add("b", right.options)
		s.quiesce()
		s.requireLeader(a)
		a.makeTemporaryChanges(skewed.now().Add(time.Hour))
		a.advance(20 * time.Minute)
		skewed.set(25 * time.Hour)
		a.advance(20 * time.Minute)
		require.NoError(s, a.engine.StepDown(s.Context()))
		s.quiesce()
		s.requireLeader(b)
		b.advance(20*time.Minute - time.Second)
		require.Equal(s, allTemporary, b.inForce())
		b.advance(time.Hour)
		require.Empty(s, b.inForce())
	})
}

// A write that is repeated after the clock was set ahead by more than a day, or by a leader whose clock is that
// far ahead, is still known.
func TestClockThatIsAhead_RetainsReplies(t *testing.T) {
	inBubbles(t, 0, func(s *schedulerGroup) {
		var first, second setClock
		second.set(60 * time.Hour)
		a, b := s.add("a", first.options), s.add("b", second.options)
		s.requireLeader(a)
		a.do(batch(s, "etl/prod/load"))
		write := core.Request{Op: runs("etl/prod/load", 1), IdempotencyKey: "k", Digest: "d"}
		repeated := func(w *world) bool {
			resp := w.submitRequest(s.Context(), write)
			require.NoError(s, resp.err)
			return resp.result.Repeated
		}
		require.False(s, repeated(a))
		first.set(25 * time.Hour)
		a.advance(time.Minute)
		require.True(s, repeated(a))
		require.NoError(s, a.engine.StepDown(s.Context()))
		s.quiesce()
		s.requireLeader(b)
		b.advance(time.Minute)
		require.True(s, repeated(b))
		b.advance(24 * time.Hour)
		require.False(s, repeated(b), "after a day it is a new request")
	})
}

// A deploy does not fail because the clock is set ahead beyond its deadline.
func TestClockThatIsSetForward_DuringADeploy(t *testing.T) {
	inBubble(t, func(w *world) {
		var clock setClock
		w.start(clock.options)
		w.subscribe()
		w.do(service(w, "web/prod/shop", 1))
		w.deliver(offer("a1"))
		w.advance(time.Minute)
		clock.set(25 * time.Hour)
		w.advance(20 * time.Second)
		state := func() string { return record.StateName(w.engine.View().Deploy("web/prod/shop", 1).State) }
		require.Equal(w, "in_progress", state())
		w.advance(time.Hour)
		require.Equal(w, "failed", state(), "its task never started")
	})
}
