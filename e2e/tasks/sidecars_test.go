package tasks

import (
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// sidecarKeepsFailing shows what users see of a sidecar that fails beside a main process that does not.
func sidecarKeepsFailing(w *e2e.World) {
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", `
job: JOB
kind: service
command: exec python3 -c "import time; time.sleep(1000)"
resources: {cpus: 0.05, memory: 32MiB}
sidecars: [{name: shipper, command: 'echo no route to host >&2; exit 1'}]
`))
	w.Await(job, "explain names the sidecar", func() bool {
		return strings.Contains(w.Must("explain", job),
			job+"/0 is running, but sidecar shipper is crash-looping: exited with status 1 after ")
	})
	require.Regexp(w, "sidecar shipper is crash-looping|Sidecar `shipper` exited", w.Must("status", job))
	require.Contains(w, w.Must("logs", job, "--process", "shipper", "--stderr"), "no route to host")
	r := w.CLI("logs", w.AllTasks(job)[0].ID, "--process", "shiper")
	require.Contains(w, r.Stderr, " has no process shiper: it has main, shipper")
}

// hookHangs shows that a second request to stop a task ends its hooks.
func hookHangs(w *e2e.World) {
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", `
job: JOB
kind: service
command: exec python3 -c "import time; time.sleep(1000)"
resources: {cpus: 0.05, memory: 32MiB}
stop: {grace: 1s}
after: [{name: upload, command: exec python3 -c "import time; time.sleep(1000)", timeout: 1h}]
`))
	task := w.AllTasks(job)[0].ID
	w.Must("kill", task)
	w.Await(job, "explain names the hook", func() bool {
		return strings.Contains(w.Must("explain", job), "; upload is still running.")
	})
	w.Must("kill", task)
	w.Await(job, "the task ends", func() bool {
		t, err := w.Task(w.Ctx, task)
		require.NoError(w, err)
		return t.State == "killed" && strings.Contains(t.Message, "; hook upload: killed: it was still running after ")
	})
}

// runsWithSidecars use the container of an earlier run, like others.
func runsWithSidecars(w *e2e.World) {
	job := w.JobName("crunch")
	w.Must("deploy", w.JobFile("crunch", `
job: JOB
kind: batch
command: read line < data; echo "$line"
resources: {cpus: 0.05, memory: 16MiB}
sidecars: [{name: feed, command: 'echo "$PERIGEE_RUN" > data', on_exit: next}]
after: [{name: tidy, command: ': > data'}]
`))
	for _, t := range e2e.RunsOfOneContainer(w, job) {
		require.Equal(w, t.Run+"\n", w.Must("logs", t.ID))
	}
}
