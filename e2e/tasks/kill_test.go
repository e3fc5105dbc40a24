package tasks

import (
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// stopIsCutShort ends first the drain delay, and then the grace period, of a task that ignores SIGTERM.
func stopIsCutShort(w *e2e.World) {
	job := w.JobName("worker")
	w.Must("deploy", w.JobFile("worker", `
job: JOB
kind: service
command: trap '' TERM; exec python3 -c "import time; time.sleep(1000)"
resources: {cpus: 0.05, memory: 32MiB}
ready: {after: 2s}
stop: {drain: 10m, grace: 15m}
`))
	task := w.AllTasks(job)[0].ID
	awaitState := func(state string) {
		w.Await(job, "the task is "+state, func() bool {
			t, err := w.Task(w.Ctx, task)
			require.NoError(w, err)
			return t.State == state
		})
	}
	w.Must("scale", job, "0")
	require.Contains(w, w.Must("kill", task), "`perigee kill "+task+" --grace 0s`")
	w.Must("kill", task, "--grace", "10m")
	awaitState("killing")
	w.Must("kill", job+"/0", "--grace", "0s")
	awaitState("killed")
}
