package tasks

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// A run whose outputs cannot be uploaded fails, and uses none of its retries.
func TestResults_LostOutputsFailTheRun(t *testing.T) {
	w := e2e.Begin(t)
	w.RequireStore()
	job := w.JobName("export")
	w.Must("deploy", w.JobFile("export", `
job: JOB
kind: batch
command: echo fine > small; ln -s /dev/null elsewhere
outputs: [small, elsewhere]
retries: 2
resources: {cpus: 0.05, memory: 16MiB}
`))
	r := w.CLI("run", job, "--wait")
	require.Equal(w, 1, r.Code)
	require.Contains(w, r.Stdout+r.Stderr, "outputs were lost")
	tasks := w.AllTasks(job)
	require.Len(w, tasks, 1)
	require.Equal(w, api.ReasonOutputsLost, tasks[0].Reason)
	require.Equal(w, "fine\n", w.Must("output", "download", tasks[0].ID, "small", "--to", "-"))
}

// A build may empty its sandbox to clone into it, and still has a log.
func TestResults_EmptiedSandboxStaysEmpty(t *testing.T) {
	e2e.WithAndWithoutImage(t, e2e.Begin, emptiedSandboxStaysEmpty)
}

func emptiedSandboxStaysEmpty(w *e2e.World, imageLine string) {
	job := w.JobName("build")
	w.Must("deploy", w.JobFile("build", imageLine+`
job: JOB
kind: batch
command: |
  cd "$MESOS_SANDBOX"; rm -rf ./* ./.[!.]*; echo emptied
  until [ -e stop ]; do sleep 0.1; done; echo "has:" $(ls -A)
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job)
	task := w.AllTasks(job)[0].ID
	w.Await(job, "its log can be read", func() bool { return strings.Contains(w.CLI("logs", task).Stdout, "emptied") })
	require.NoError(w, os.WriteFile(filepath.Join(w.LastTask(job).Sandbox, "stop"), nil, 0o644))
	w.Await(job, "the run succeeds", func() bool { return strings.Contains(w.Must("run", "list", job), "succeeded") })
	require.Equal(w, "emptied\nhas: stop\n", w.Must("logs", task))
}

// Whatever ends a cgroup signals the executor and the command together. Status 0 is then no success.
func TestResults_TerminatedContainerIsNoSuccess(t *testing.T) {
	w := e2e.Begin(t)
	const trials = 24
	job := w.JobName("load")
	w.Must("deploy", w.JobFile("load", `
job: JOB
kind: batch
command: trap 'exit 0' TERM; sleep 999 & echo $$ $PPID; wait
restart: {min: 100ms, max: 100ms}
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job)
	for i := range trials {
		var pids [2]int
		w.Await(job, "the next attempt starts", func() bool {
			require.NotContains(w, w.Must("run", "list", job), "succeeded")
			task := w.LastTask(job)
			_, err := fmt.Sscan(w.CLI("logs", task.ID).Stdout, &pids[0], &pids[1])
			return err == nil && int(task.Attempt) == i+1
		})
		for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGTERM, syscall.SIGCONT} {
			_ = syscall.Kill(pids[i%2], signal)
			_ = syscall.Kill(pids[1-i%2], signal) // the command may have exited
		}
	}
	w.Await(job, "the last attempt starts", func() bool { return w.LastTask(job).Attempt == trials+1 })
}
