package tasks

import (
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// If the executor dies during a run, the run continues with another attempt.
func killedExecutorDuringRun(w *e2e.World) {
	job := w.JobName("long")
	w.Must("deploy", w.JobFile("long", e2e.Batch))
	w.Must("run", job, "-p", "gate=one")
	require.NoError(w, syscall.Kill(w.Witness.Await("begin", 1)[0].Parent, syscall.SIGKILL))
	w.Witness.Await("begin", 2)
	w.Witness.Open("one")
	w.Await(job, "the run succeeds", func() bool { return strings.Contains(w.Must("run", "list", job), "succeeded") })
	require.Len(w, w.Witness.ReportsOf("end"), 1)
}

func killedExecutorIsReplaced(w *e2e.World) {
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", strings.Replace(e2e.Service, "instances: 2", "instances: 1", 1)))
	first := w.Witness.Await("start", 1)[0]
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", first.Parent))
	require.NoError(w, err)
	require.Contains(w, string(name), "perigee-executor")
	require.NoError(w, syscall.Kill(first.Parent, syscall.SIGKILL))

	second := w.Witness.Await("start", 2)[1]
	require.NotEqual(w, first.Task, second.Task)
	w.AwaitReady(job, 1)
	w.Await(job, "the first process is gone", func() bool { return !program.IsAlive(first.PID) })
	require.Len(w, w.Witness.ReportsOf("start"), 2)
}
