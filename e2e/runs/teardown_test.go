package runs

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// requireToldOutcome checks what the first run's teardown was told. Before create has started, it must not run.
func (f *replicaFlow) requireToldOutcome(want string) {
	f.Helper()
	if f.held == "prepare" {
		want = ""
	}
	require.Equal(f, want, f.read("outcomes"))
	require.Empty(f, f.replicas())
}

// repair reruns the first run without disturbances.
func (f *replicaFlow) repair() {
	f.Helper()
	f.release()
	require.NoError(f, os.RemoveAll(f.path("fail-"+f.held)))
	f.Must("workflow", "rerun", f.job+"/"+f.first, "--wait")
}

// requireTeardownFinishes releases a held teardown, whose run must then succeed without a second attempt at it.
func (f *replicaFlow) requireTeardownFinishes() {
	f.Helper()
	task := f.heldTask()
	require.Nil(f, f.firstRun().EndedAt)
	f.release()
	require.Equal(f, "succeeded", f.awaitFirstEnd().State)
	require.Equal(f, task, f.heldTask())
	f.requireToldOutcome("succeeded")
}

func TestTeardown_Failure(t *testing.T) {
	inEachState(t, func(w *e2e.World, held string) {
		f := startReplicaFlow(w, "flow", held, "")
		f.write("fail-"+held, "")
		f.release()
		require.Equal(w, "failed", f.awaitFirstEnd().State)
		if held == "drop" {
			require.Len(w, f.replicas(), 1)
			require.Equal(w, api.AttentionTeardownFailed, f.GetJob(f.job).Attention[0].Reason)
			require.NoError(w, os.Remove(f.path("fail-drop")))
			w.Must("workflow", "rerun", f.job+"/"+f.first, "--task", "drop", "--wait")
		} else {
			f.requireToldOutcome("failed " + held)
			f.repair()
		}
		f.requireCleanAndComplete()
	})
}

func TestTeardown_Cancel(t *testing.T) {
	inEachState(t, func(w *e2e.World, held string) {
		f := startReplicaFlow(w, "flow", held, "")
		f.awaitHeld()
		w.Must("cancel", f.job+"/"+f.first)
		if held == "drop" {
			w.Must("cancel", f.job+"/"+f.first) // a second cancel kills other tasks at once
			f.requireTeardownFinishes()
		} else {
			require.Equal(w, "cancelled", f.awaitFirstEnd().State)
			f.requireToldOutcome("cancelled")
			f.repair()
		}
		f.requireCleanAndComplete()
	})
}

func TestTeardown_IsStoppedOnlyByItsFlag(t *testing.T) {
	f := startReplicaFlow(e2e.Begin(t), "flow", "drop", "")
	f.awaitHeld()
	require.Contains(t, f.CLI("cancel", f.job+"/"+f.first, "--skip-teardowns").Stderr, "resources may remain")
	require.Equal(t, "cancelled", f.awaitFirstEnd().State)
	require.Len(t, f.replicas(), 1)
	f.repair()
	f.requireCleanAndComplete()
}

// holdUntilTimeout returns a workflow whose run was held in a task when its timeout expired. On a slow machine, the
// timeout can come before that task, so it then tries a longer one.
func holdUntilTimeout(w *e2e.World, held string) *replicaFlow {
	for timeout := 8 * time.Second; ; timeout *= 2 {
		f := startReplicaFlow(w, "flow-"+timeout.String(), held, fmt.Sprintf("timeout: %s\n", timeout))
		f.Await(f.job, "the timeout expires", func() bool {
			r := f.firstRun()
			return r.EndedAt != nil || r.StartedAt != nil && time.Since(*r.StartedAt) > timeout+time.Second
		})
		published := f.read("published/"+f.first) != "" && !strings.Contains(f.firstRun().Reason, "timed out")
		if f.heldTask() != "" && (held != "drop" || published) {
			return f
		}
		f.release()
	}
}

func TestTeardown_Timeout(t *testing.T) {
	inEachState(t, func(w *e2e.World, held string) {
		f := holdUntilTimeout(w, held)
		f.deploy("") // the rerun needs no timeout
		if held == "drop" {
			f.requireTeardownFinishes()
		} else {
			require.Contains(w, f.awaitFirstEnd().Reason, "timed out")
			f.requireToldOutcome("timed_out " + held)
			f.repair()
		}
		f.requireCleanAndComplete()
	})
}

// create reports a fault if it finds the replica of another run, so the replacement must wait for the teardown.
func TestTeardown_Replacement(t *testing.T) {
	const rarely, often = `schedule: {cron: "0 0 29 2 *", overlap: replace}`, `schedule: {cron: "@every 2s", overlap: replace}`
	inEachState(t, func(w *e2e.World, held string) {
		f := startReplicaFlow(w, "flow", held, rarely)
		f.awaitHeld()
		f.deploy(often)
		f.Await(f.job, "the run is replaced", func() bool { return strings.Contains(f.firstRun().Reason, "replaced") })
		f.deploy(rarely)
		want := "succeeded"
		if held != "drop" {
			want = "cancelled"
			f.awaitFirstEnd()
		}
		f.release()
		require.Equal(w, want, f.awaitFirstEnd().State)
		f.requireCleanAndComplete()
	})
}

func TestTeardown_Rerun(t *testing.T) {
	inEachState(t, func(w *e2e.World, held string) {
		f := startReplicaFlow(w, "flow", held, "")
		f.awaitHeld()
		rerun := []string{"workflow", "rerun", f.job + "/" + f.first, "--task", "publish", "--wait"}
		require.Contains(w, w.CLI(rerun...).Stderr, "has not ended")
		f.release()
		require.Equal(w, "succeeded", f.awaitFirstEnd().State)
		require.Regexp(w, `create export publish drop +prepare`, w.Must(rerun...))
		require.Len(w, f.runs(), 2)
		f.requireCleanAndComplete()
	})
}

func TestTeardown_Drain(t *testing.T) {
	t.Parallel()
	s, err := e2e.StartCluster(t, "teardowns", mesostest.Options{Agents: e2e.Agents(1)}).
		StartScheduler(t.Context(), "teardowns")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	flows := holdInEachState(w)
	evicted := map[*replicaFlow]string{}
	for _, f := range flows {
		evicted[f] = f.heldTask()
	}
	task, err := w.Task(w.Ctx, flows[0].heldTask())
	require.NoError(t, err)
	w.Must("agent", "drain", task.Host, "--deadline", "1s")
	w.Must("agent", "activate", task.Host)
	for _, f := range flows {
		f.Await(f.job, f.held+" runs again", func() bool { return f.heldTask() != evicted[f] })
		f.release()
	}
	for _, f := range flows {
		f.requireCleanAndComplete()
	}
}

// The runs of one set continue across the failover. Those of the other are cancelled just before it.
func TestTeardown_Failover(t *testing.T) {
	w, s := e2e.BeginOwn(t, "teardown-failover")
	flows := holdInEachState(w)
	other := w.WithScheduler(s.URL)
	cancelled := holdInEachState(other)
	for _, f := range cancelled {
		w.Must("cancel", f.job+"/"+f.first)
	}
	require.NoError(t, s.Restart(w.Ctx))
	for _, f := range flows {
		f.release()
	}
	for _, f := range cancelled {
		if f.held == "drop" {
			f.requireTeardownFinishes()
			continue
		}
		require.Equal(t, "cancelled", f.awaitFirstEnd().State)
		f.requireToldOutcome("cancelled")
		f.repair()
	}
	for _, f := range append(flows, cancelled...) {
		f.requireCleanAndComplete()
	}
}
