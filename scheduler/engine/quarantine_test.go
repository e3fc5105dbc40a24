package engine_test

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/lease/static"
)

const poisoned = "etl/prod/load"

// startRun gives the poisoned job a running task on agent a1.
func startRun(w *world) (run, task string) {
	w.Helper()
	w.subscribe()
	w.do(batch(w, poisoned))
	run = w.do(runs(poisoned, 1)).Runs[0]
	w.deliver(offer("a1"))
	task = w.engine.View().Run(poisoned, run).Task
	w.deliver(update(task, "a1", core.MesosRunning))
	return run, task
}

func eventTypes(w *world, job string) (types []string) {
	for _, e := range w.follow("i1-0-0") {
		if e.Event.Job == job {
			types = append(types, e.Event.Type)
		}
	}
	return types
}

// Whatever the input, the leader keeps its lease, the job stays quarantined after a failover, and other teams are
// served.
func TestQuarantine_ContainsAFailure(t *testing.T) {
	for activity, trigger := range map[core.Activity]func(w *world, task string){
		core.Executing: func(w *world, _ string) {
			err := w.submit(w.Context(), runs(poisoned, 1)).err
			require.ErrorAs(w, err, new(*engine.FailedError))
			require.ErrorContains(w, err, "nothing was changed")
			require.ErrorContains(w, err, "`perigee quarantine remove etl/prod/load`")
			require.NotContains(w, err.Error(), "hunter2")
		},
		core.Updating: func(w *world, task string) { w.deliver(update(task, "a1", core.MesosFinished)) },
		core.Firing: func(w *world, _ string) {
			w.do(core.PauseJob{Job: poisoned, Until: time.Now().Add(time.Minute).UnixMilli()})
			w.advance(2 * time.Minute)
		},
		core.Reconciling: func(w *world, _ string) { w.requireRejected(core.PauseJob{Job: poisoned}) },
		core.Placing: func(w *world, _ string) {
			w.do(runs(poisoned, 1))
			w.deliver(offer("a1"))
		},
	} {
		t.Run(string(activity), func(t *testing.T) {
			inBubbles(t, 2, func(s *schedulerGroup) {
				a, b := s.a(), s.b()
				_, task := startRun(a)
				epoch := a.engine.View().Epoch
				a.faults.panicOn(poisoned, activity)
				b.faults.panicOn(poisoned, activity)
				trigger(a, task)
				want := map[string]string{poisoned: "the scheduler failed while " + string(activity)}
				require.Equal(s, want, a.quarantined())
				require.Contains(s, eventTypes(a, poisoned), "job.quarantined")
				s.requireLeader(a)
				require.Equal(s, epoch, a.engine.View().Epoch)
				a.requireServing()
				s.requireSameState()

				require.NoError(s, a.engine.StepDown(s.Context()))
				b.advance(time.Second)
				b.requireServing()
				require.Equal(s, want, b.quarantined())
				b.deliver(update(task, "a1", core.MesosRunning))
				b.advance(time.Hour)
				require.Empty(s, slices.Concat(a.mesos.killed(), b.mesos.killed()), "its task is no stray")
				require.Len(s, b.mesos.launched(), 1, "only the other team's task is launched")
				require.Zero(s, b.engine.Stats.Failures.Load(), "the second leader did not fail")
				err := b.requireRejected(runs(poisoned, 1))
				require.ErrorContains(s, err, want[poisoned])
				require.ErrorContains(s, err, "perigee quarantine remove etl/prod/load")
				b.requireRejected(batch(s, poisoned))
				b.requireRejected(core.KillTask{Task: task})

				b.faults.clear()
				b.do(release(poisoned))
				require.Empty(s, b.quarantined())
				b.do(core.ResumeJob{Job: poisoned})
				b.do(runs(poisoned, 1))
				s.requireLeader(b)
			})
		})
	}
}

// A job that cannot be loaded does not keep a single scheduler with files from starting.
func TestQuarantine_OfALoadSurvivesRestarts(t *testing.T) {
	inBubble(t, func(w *world) {
		dir := w.TempDir()
		var log bytes.Buffer
		var disk *file.Journal
		restart := func() {
			if disk != nil {
				require.NoError(w, w.stop())
				require.NoError(w, disk.Close())
			}
			var err error
			disk, err = file.Open(dir, file.Options{})
			require.NoError(w, err)
			w.launch(disk, func(o *engine.Options) {
				o.Lease, o.Logger = static.New("a"), slog.New(slog.NewTextHandler(&log, nil))
			})
			w.quiesce()
		}
		restart()
		startRun(w)
		w.faults.panicOn(poisoned, core.Loading)
		for _, failures := range []uint64{1, 0} {
			restart()
			w.requireServing()
			require.Equal(w, map[string]string{poisoned: "the scheduler failed while loading its state"},
				w.quarantined())
			require.Equal(w, failures, w.engine.Stats.Failures.Load())
		}
		w.do(release(poisoned))
		require.Contains(w, w.quarantined(), poisoned, "it fails again")
		w.requireServing()
		require.NoError(w, w.stop())
		require.NoError(w, disk.Close())
		require.Contains(w, log.String(), "panic: injected")
		require.Contains(w, log.String(), "linkJobs", "the stack")
	})
}

func TestQuarantine_KeepsStatusUpdatesForTheRelease(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		run, task := startRun(w)
		end := update(task, "a1", core.MesosFailed)
		end.Message, end.Report = "exited with status 3", &api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: 3}
		w.faults.panicOn(poisoned, core.Updating)
		w.deliver(end)
		ack := core.Acknowledge{Task: task, Agent: "a1", UUID: end.UUID}
		require.NotContains(w, w.mesos.all(), ack)
		w.subscribe()
		w.deliver(end) // the agent repeats it
		require.Equal(w, ack, w.mesos.last())
		require.Equal(w, record.TaskState_TASK_STATE_RUNNING, w.engine.View().Task(task).State)

		require.NoError(w, w.stop())
		w.faults.clear()
		w.start()
		w.do(release(poisoned))
		require.EqualValues(w, 3, w.engine.View().Task(task).ExitCode)
		require.Equal(w, record.RunState_RUN_STATE_FAILED, w.engine.View().Run(poisoned, run).State)
		require.NotContains(w, slices.Collect(w.engine.View().Keys()), record.DeferredKey(task))
		require.Empty(w, w.mesos.all())
	})
}

// The tasks of a quarantined service keep serving, hold up a drain, and leave the endpoints when they end.
func TestQuarantine_OfAService(t *testing.T) {
	inBubble(t, func(w *world) {
		const job = "shop/prod/api"
		agents := core.Agents{Agents: []placement.Agent{{ID: "a1", Host: "host-a1", Active: true}}}
		w.start()
		w.subscribe()
		w.do(service(w, job, 1))
		w.deliver(agents, offer("a1"))
		task := tasksOf(w, job)[0].Id
		w.deliver(update(task, "a1", core.MesosRunning))
		w.advance(time.Minute)
		w.faults.panicOn(job, core.Reconciling)
		w.requireRejected(core.ScaleJob{Job: job, Instances: 2})
		serving := func() []*record.Task { return w.engine.View().Serving(w.engine.View().Job(job)) }
		require.Len(w, serving(), 1)

		w.subscribe()
		w.deliver(agents)
		w.do(core.HoldAgents{Hosts: []string{"host-a1"}, Drain: true})
		w.advance(time.Minute)
		require.Zero(w, w.engine.View().Hold("host-a1").DrainedAt)
		w.deliver(update(task, "a1", core.MesosFailed))
		require.Empty(w, serving())
		w.advance(time.Minute)
		require.NotZero(w, w.engine.View().Hold("host-a1").DrainedAt)
		require.Len(w, tasksOf(w, job), 1, "nothing replaces it")

		w.faults.clear()
		w.do(release(job))
		require.Len(w, tasksOf(w, job), 2)
	})
}

func TestQuarantine_AllowsRemoval(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		_, task := startRun(w)
		w.faults.set(func(work core.Work) bool { return work.Name == poisoned }, func() { panic("injected") })
		w.deliver(update(task, "a1", core.MesosFinished))
		w.subscribe()
		w.deliver(update(task, "a1", core.MesosKilling))
		w.do(core.RemoveJob{Job: poisoned})
		require.Equal(w, []string{task}, w.mesos.killed())
		remains := []string{record.KeyCluster, record.KeyLeader, record.KeyLeaderships}
		require.Equal(w, remains, slices.Collect(w.engine.View().Keys()))
		require.Contains(w, eventTypes(w, poisoned), "job.removed")
		w.faults.clear()
		startRun(w)
	})
}

// Requests in the same step as a failing one are executed once. A failing request without a job is only rejected.
func TestQuarantine_SparesTheRestOfTheStep(t *testing.T) {
	for name, tc := range map[string]struct {
		op       func(*world) core.Op
		activity core.Activity
	}{
		"while it is executed": {func(*world) core.Op { return core.SetPool{Name: "etl/db", Slots: 1} },
			core.Executing},
		"when its job is built": {func(w *world) core.Op { return batch(w, "etl/prod/new") }, core.Reconciling},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(w *world) {
				const other = "web/prod/other"
				w.start()
				w.do(batch(w, other))
				busy := make(chan struct{})
				w.faults.set(matchWork(other, core.Executing), func() { <-busy })
				all := []*response{w.submit(w.Context(), runs(other, 1))} // the next three arrive during its step
				w.faults.set(func(work core.Work) bool {
					return work.Request == 4 && tc.activity == core.Executing ||
						matchWork("etl/prod/new", tc.activity)(work)
				}, func() { panic("injected") })
				for _, op := range []core.Op{runs(other, 1), tc.op(w), runs(other, 1)} {
					all = append(all, w.submit(w.Context(), op))
				}
				close(busy)
				w.quiesce()
				for i, a := range all {
					require.True(w, a.done)
					if i == 2 {
						require.Equal(w, &engine.FailedError{}, a.err)
					} else {
						require.NoError(w, a.err)
					}
				}
				require.Len(w, runsOf(w, other), 3)
				require.Empty(w, w.quarantined())
			})
		})
	}
}

func TestQuarantine_OfARecordThatIsTooBig(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		startRun(w)
		w.requireRejected(core.PauseJob{Job: poisoned, Reason: strings.Repeat("x", 600<<10)})
		require.Equal(w, map[string]string{poisoned: "a record grew to 600 KiB, and the journal holds at most 499 KiB"},
			w.quarantined())
		require.False(w, w.engine.View().Job(poisoned).Paused)
		w.requireServing()
	})
}

func TestQuarantine_OfADeployGroup(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		first, second := service(w, "shop/prod/db", 1), service(w, "shop/prod/api", 1)
		id := w.do(group(first, second)).Group
		w.faults.panicOn(id, core.Advancing)
		w.subscribe()
		w.deliver(offer("a1"))
		w.deliver(update(tasksOf(w, "shop/prod/db")[0].Id, "a1", core.MesosRunning))
		w.advance(time.Minute)
		require.Equal(w, map[string]string{id: "the scheduler failed while advancing it"}, w.quarantined())
		w.requireServing()
		require.Nil(w, w.engine.View().Job("shop/prod/api"))
		w.do(core.CancelGroup{ID: id})
		require.Equal(w, record.DeployState_DEPLOY_STATE_FAILED, w.engine.View().Group(id).State)
		require.Empty(w, w.quarantined())
	})
}

func group(members ...core.PutJob) (g core.PutGroup) {
	for _, m := range members {
		g.Jobs = append(g.Jobs, m.Job)
	}
	return g
}

// A failure that belongs to nobody and keeps coming back ends the scheduler, instead of hiding in a loop.
func TestFailure_WithoutAnOwnerEndsTheScheduler(t *testing.T) {
	inBubble(t, func(w *world) {
		w.faults.panicOn("", core.Placing)
		w.start(func(o *engine.Options) { o.Lease = static.New("a") })
		require.ErrorContains(w, w.wait(), "panic: injected")
		require.EqualValues(w, 5, w.engine.Stats.Failures.Load())
	})
}

func TestWatchdog(t *testing.T) {
	// hang blocks core in a status update of the poisoned job, until the returned function is called.
	hang := func(w *world) (resume func()) {
		_, task := startRun(w)
		blocked := make(chan struct{})
		w.faults.set(matchWork(poisoned, core.Updating), func() { <-blocked })
		w.deliver(update(task, "a1", core.MesosFinished))
		w.advance(time.Second)
		return func() { close(blocked); w.quiesce() }
	}
	t.Run("the next leader quarantines what the last one died of", func(t *testing.T) {
		inBubbles(t, 2, func(s *schedulerGroup) {
			defer hang(s.a())()
			s.election.CurrentTerm().Expire()
			s.b().advance(time.Second)
			s.b().requireServing()
			require.Equal(s, map[string]string{
				poisoned: "the leader died while handling a status update, perhaps out of memory",
			},
				s.b().quarantined())
		})
	})
	t.Run("a step that never returns ends the scheduler after the quarantine", func(t *testing.T) {
		inBubbles(t, 2, func(s *schedulerGroup) {
			defer hang(s.a())()
			require.ErrorContains(s, s.a().wait(), "core has not returned for a minute")
			s.b().advance(time.Second)
			s.b().requireServing()
			require.Equal(s, map[string]string{poisoned: "the scheduler hung while handling a status update"},
				s.b().quarantined())
		})
	})
	for name, stopFirst := range map[string]bool{
		"a slow step is no failure": false, "nor is one during a shutdown": true,
	} {
		t.Run(name, func(t *testing.T) {
			inBubbles(t, 2, func(s *schedulerGroup) {
				resume := hang(s.a())
				require.Contains(s, slices.Collect(s.b().engine.View().Keys()), record.KeySuspect)
				if stopFirst {
					s.a().cancel()
					s.a().quiesce()
				}
				resume()
				require.NoError(s, s.a().stop())
				s.b().advance(time.Second)
				s.b().requireServing()
				require.Empty(s, s.b().quarantined())
			})
		})
	}
}
