package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReusedExecutor_EndsBeforeItReports(t *testing.T) {
	t.Parallel()
	const update, terminated = "update abcd-000004 ", " by=agent reason=EXECUTOR_TERMINATED reused=abcd-000002 "
	const crash, cleanExit = update + "FAILED" + terminated, "exited a1 abcd-000002 cleanly; "
	for name, tt := range map[string]struct {
		script             string
		retries            int
		attempts, failures uint32
	}{
		"crash":                {crash, 0, 1, 1},
		"crash with a retry":   {crash, 1, 2, 1},
		"crash after failover": {"fail; " + crash, 0, 1, 1},
		"end of linger":        {cleanExit + crash, 0, 1, 0},
		"exit after failover":  {"fail; " + cleanExit + crash, 0, 1, 0},
		"crash of a namesake":  {cleanExit + "exited a1 abcd-000002; " + crash, 0, 1, 1},
		"dropped":              {update + "DROPPED" + terminated, 0, 1, 0},
		"rejected":             {update + "ERROR by=master reason=TASK_INVALID", 0, 1, 0},
		"wrong limit":          {update + "FAILED reason=CONTAINER_UPDATE_FAILED", 0, 1, 0},
		"reboot":               {crash + unknownContainer, 0, 2, 0},
		"agent gone":           {update + "GONE by=master", 0, 2, 0},
	} {
		w := newWorld(t)
		w.do("lead")
		w.do(fmt.Sprintf(`put {"job":"ci/prod/build","kind":"batch","retries":%d}`, tt.retries))
		w.step(Request{Op: StartRuns{Job: "ci/prod/build", Runs: make([]NewRun, 2)}})
		w.do("offer a1 cpus=1.01 mem=4096")
		w.do("update abcd-000002 FINISHED lingers")
		w.do("offer a1 cpus=1.01 mem=4096")
		var r *run
		for line := range strings.SplitSeq(tt.script, "; ") {
			r = w.core.taskByID["abcd-000004"].run
			w.do(line)
		}
		require.Equal(t, tt.attempts, r.rec.Attempts, name)
		require.Equal(t, tt.failures, r.rec.Failures, name)
		require.Equal(t, int(tt.failures) > tt.retries, r.rec.State == runFailed, name)
		require.Equal(t, tt.attempts+tt.failures > 1, w.core.taskByID["abcd-000004"] != nil,
			"%s: a task that may have run is kept", name)
	}
}

func TestValues_AreAwaitedAgainWhenTheAgentReturns(t *testing.T) {
	c := parallelCluster(t, 1)
	c.deploy(`{"job":"a/prod/flow","kind":"workflow","tasks":{"load":{"command":"load",` +
		`"resources":{"cpus":1,"memory":"64MiB"}}}}`)
	c.must(StartRuns{Job: "a/prod/flow", Runs: make([]NewRun, 1)})
	task := c.core.jobByKey["a/prod/flow--load"].runs.first.task
	report := func(state MesosState) {
		c.play(Update{Task: task.rec.Id, Agent: task.rec.Agent, State: state, Source: SourceMaster})
	}
	report(MesosFinished)
	c.run(70)
	report(MesosUnreachable)
	report(MesosFinished)
	require.True(t, task.live(), "only its agent's update has the values")
}
