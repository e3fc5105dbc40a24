package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

func masterRestarted(w *world) {
	defer w.noteDisconnection(time.Now())
	before, pids := w.liveTasks(web)
	ends := w.holdRun("master")
	w.mesos.kill()
	ends() // while neither the master nor any agent runs
	w.mesos.start()
	w.leader()
	w.awaitSucceeded("master")
	w.awaitReady(web, 3)
	after, _ := w.liveTasks(web)
	require.Equal(w, before, after, "tasks were replaced")
	require.NoError(w, pids())
}

// Restart all three agents, since each may have tasks.
func agentRestarted(w *world) {
	defer w.noteDisconnection(time.Now())
	before, pids := w.liveTasks(web)
	ends := w.holdRun("agent")
	hosts := w.mesos.hosts()
	for _, host := range hosts {
		w.mesos.killAgent(host)
	}
	ends()
	require.NoError(w, pids())
	for _, host := range hosts {
		w.mesos.startAgent(host)
	}
	w.awaitSucceeded("agent")
	w.awaitReady(web, 3)
	after, _ := w.liveTasks(web)
	require.Equal(w, before, after, "tasks were replaced")
	require.NoError(w, pids())
}

// An agent is down for longer than Mesos waits. The task of the job with a short replace_after is
// replaced, and killed when its agent returns. All other tasks keep running.
func agentLost(w *world) {
	w.stopWrites() // scaling down would have to wait for the agent
	before, pids := w.liveTasks(web)
	replaced, _ := w.liveTasks(lone)
	all := w.effectsOf(lone)
	at := slices.IndexFunc(all, func(e effect) bool { return e.task == replaced[0] })
	host := w.hostOf(replaced[0])
	w.mesos.killAgent(host)
	eventually(w.T, "the task is replaced", func() error {
		if n := len(w.effectsOf(lone)); n != len(all)+1 {
			return fmt.Errorf("%d tasks started, %d before", n, len(all))
		}
		return nil
	})
	require.True(w, program.IsAlive(all[at].pid), "nobody can reach it")
	w.mesos.startAgent(host)
	eventually(w.T, "the task that was replaced is killed", func() error {
		if program.IsAlive(all[at].pid) {
			return errors.New("it lives")
		}
		return nil
	})
	w.awaitReady(lone, 1)
	w.awaitReady(web, 3)
	after, _ := w.liveTasks(web)
	require.Equal(w, before, after, "tasks were replaced")
	require.NoError(w, pids())
	w.startWrites()
}

// hostOf returns the host that a task runs on.
func (w *world) hostOf(id string) string {
	w.Helper()
	all, err := w.tasks()
	require.NoError(w, err)
	at := slices.IndexFunc(all, func(t api.Task) bool { return t.ID == id })
	require.GreaterOrEqual(w, at, 0, "task %s has ended", id)
	return all[at].Host
}

func executorKilled(w *world) {
	before, _ := w.liveTasks(web)
	all := w.effectsOf(web)
	at := slices.IndexFunc(all, func(e effect) bool { return e.task == before[0] })
	require.NoError(w, syscall.Kill(all[at].executor, syscall.SIGKILL))
	eventually(w.T, "the instance is started again", func() error {
		if n := len(w.effectsOf(web)); n != len(all)+1 {
			return fmt.Errorf("%d tasks started, %d before", n, len(all))
		}
		if program.IsAlive(all[at].pid) {
			return errors.New("the process outlives its executor")
		}
		return nil
	})
	w.awaitReady(web, 3)
}

// Between two runs of one executor, the executor, its agent or the scheduler is killed.
func killedBetweenRuns(w *world) {
	n, retries := 0, 0 // the runs so far, and the retries that the next ones may use together
	run := func() effect {
		n++
		name := fmt.Sprint("between-", n)
		w.holdRun(name)()
		retries -= w.awaitSucceededWithin(name, 1+retries) - 1
		all := w.effectsOf(gated)
		return all[len(all)-1]
	}
	repeat := func() effect {
		last := run()
		for next := run(); ; last, next = next, run() { // the next run may start on another agent first
			if next.executor == last.executor {
				return next
			}
			require.Less(w, n, 30, "no executor runs two runs")
		}
	}
	require.NoError(w, syscall.Kill(repeat().executor, syscall.SIGKILL))
	// Until Mesos sees the executor's exit, a task sent to it uses a retry. holdRun checks for a single start.
	retries = 1
	repeat()
	retries = 0
	for _, host := range w.mesos.hosts() {
		w.mesos.killAgent(host)
		w.mesos.startAgent(host)
	}
	// A launch on an offer that the restart has rescinded costs an attempt. Once a later run has succeeded, the
	// scheduler has seen all rescinds.
	w.stopWrites()
	w.load.start("after the agents' restart", nil)
	w.awaitBacklog()
	eventually(w.T, "runs succeed again", w.auditRuns)
	w.startWrites()
	repeat()
	leader := w.leader()
	leader.kill()
	run()
	leader.start()
	repeat()
}

// holdRun starts a run and waits until it is working. ends lets the run finish and waits for that.
func (w *world) holdRun(name string) (ends func()) {
	w.Helper()
	gate := filepath.Join(built.dir, program.UniqueName("gate-"+w.whole.Name()+"-"+name))
	key, before := "gated-"+name, len(w.effectsOf(gated))
	eventually(w.T, "the run starts", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) error {
			_, err := s.StartRuns(ctx, gated, []api.NewRun{{Parameters: map[string]string{"gate": gate}}},
				client.WriteOptions{IdempotencyKey: key})
			return err
		})
	})
	w.responses.record(key)
	var pid int
	eventually(w.T, "the run is at work", func() error {
		all := w.effectsOf(gated)
		if len(all) != before+1 {
			return fmt.Errorf("%d tasks of %s began", len(all), gated)
		}
		pid = all[len(all)-1].pid
		return nil
	})
	return func() {
		w.Helper()
		require.NoError(w, os.WriteFile(gate, nil, 0o644))
		eventually(w.T, "the run's process ends", func() error {
			if program.IsAlive(pid) {
				return errors.New("it lives")
			}
			return nil
		})
	}
}

// awaitSucceeded waits until a held run has succeeded at its first attempt.
func (w *world) awaitSucceeded(name string) {
	w.Helper()
	w.awaitSucceededWithin(name, 1)
}

// awaitSucceededWithin returns the attempts that the run has used.
func (w *world) awaitSucceededWithin(name string, attempts int) (used int) {
	w.Helper()
	eventually(w.T, "the run succeeds", func() error {
		runs, err := w.runs(gated)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(runs, func(r api.Run) bool { return strings.HasSuffix(r.Parameters["gate"], "-"+name) })
		if i < 0 {
			return fmt.Errorf("it is not among %d runs", len(runs))
		}
		if runs[i].State != "succeeded" || runs[i].Attempts < 1 || int(runs[i].Attempts) > attempts {
			return fmt.Errorf("it is %s after %d attempts", runs[i].State, runs[i].Attempts)
		}
		used = int(runs[i].Attempts)
		return nil
	})
	return used
}
