package e2e

import (
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// The image of the tests has a shell and Python, but no other programs.
const withProxy = `
job: JOB
kind: service
command: |
  read upstream < up && echo "main found $upstream"
  exec python3 -c 'import os, sys, time
  while not os.path.exists("stop"): time.sleep(0.05)
  sys.exit(3)'
resources: {cpus: 0.05, memory: 32MiB}
ports: [proxy]
restart: {min: 1h}
sidecars:
  - name: proxy
    command: echo "listening on $PORT_PROXY"; echo proxy > up; exec python3 -c "import time; time.sleep(1000)"
    resources: {cpus: 0.05, memory: 16MiB}
    health: {command: {command: test -s up}}
after:
  - {name: collect, command: 'echo "$PERIGEE_OUTCOME $PERIGEE_EXIT_STATUS"; read line < logs/stdout; echo "$line"', timeout: 30s}
  - {name: upload, command: 'echo no bucket >&2; exit 1'}
`

// createStopFile makes a main process exit that waits for that file. The task may end before the command does.
func (w *world) createStopFile(instance string) {
	w.Helper()
	if r := w.cli("exec", instance, "--", "sh", "-c", ": > stop"); r.code != 0 {
		require.Contains(w, r.errors, "and the command with it")
	}
}

func sidecarsAndHooks(w *world) {
	job := w.job("shop")
	w.must("deploy", w.file("shop", withProxy))
	w.awaitReady(job, 1)
	task := w.tasks(job)[0]
	require.Regexp(w, `^listening on \d+\n$`, w.must("logs", job+"/0", "--process", "proxy"))
	require.Contains(w, w.must("logs", job, "--process", "proxy", "--grep", "listening"), "listening on ")
	w.await(job, "the usage of each process is known", func() bool {
		return regexp.MustCompile(`main +running +- +0\.\d+ +[0-9.]+\wiB(.|\n)*proxy +running +- +0\.\d+ +[0-9.]+\wiB`).
			MatchString(w.must("task", task.ID))
	})

	for path, shows := range map[string]string{
		"/ui/tasks/" + task.ID: `<td>proxy</td>`, "/ui/jobs/" + job + "/logs": `<option>collect</option>`,
	} {
		page, err := http.Get(w.url + path)
		require.NoError(w, err)
		text, err := io.ReadAll(page.Body)
		page.Body.Close()
		require.NoError(w, err)
		require.Contains(w, string(text), shows)
	}

	w.createStopFile(job + "/0")
	failed := w.awaitFailure(job)
	require.Regexp(w,
		`^exited with status 3 after \S+; hook upload: exited with status 1 after \S+; its last line on stderr: no bucket$`, failed.Message)
	require.Equal(w, "failed 3\nmain found proxy\n", w.must("logs", task.ID, "--process", "collect"))
	require.Regexp(w, `(?s)proxy +stopped.*collect +finished.*upload +failed .*exited with status 1 .*no bucket`,
		w.must("task", task.ID))
	whole, err := w.Task(w.ctx, task.ID)
	require.NoError(w, err)
	var states []string
	for _, m := range whole.Timeline {
		states = append(states, m.State)
	}
	require.Contains(w, strings.Join(states, " "), "running killing failed",
		"the instance left the endpoints before its hooks ran")
}

// sidecarKeepsFailing shows what users see of a sidecar that fails beside a main process that does not.
func sidecarKeepsFailing(w *world) {
	job := w.job("shop")
	w.must("deploy", w.file("shop", `
job: JOB
kind: service
command: exec python3 -c "import time; time.sleep(1000)"
resources: {cpus: 0.05, memory: 32MiB}
sidecars: [{name: shipper, command: 'echo no route to host >&2; exit 1'}]
`))
	w.await(job, "explain names the sidecar", func() bool {
		return strings.Contains(w.must("explain", job),
			job+"/0 is running, but sidecar shipper is crash-looping: exited with status 1 after ")
	})
	require.Contains(w, w.must("status", job), "sidecar shipper is crash-looping")
	require.Contains(w, w.must("logs", job, "--process", "shipper", "--stderr"), "no route to host")
	r := w.cli("logs", w.tasks(job)[0].ID, "--process", "shiper")
	require.Contains(w, r.errors, " has no process shiper: it has main, shipper")
}

// hookHangs shows that a second request to stop a task ends its hooks.
func hookHangs(w *world) {
	job := w.job("shop")
	w.must("deploy", w.file("shop", `
job: JOB
kind: service
command: exec python3 -c "import time; time.sleep(1000)"
resources: {cpus: 0.05, memory: 32MiB}
stop: {grace: 1s}
after: [{name: upload, command: exec python3 -c "import time; time.sleep(1000)", timeout: 1h}]
`))
	task := w.tasks(job)[0].ID
	w.must("kill", task)
	w.await(job, "explain names the hook", func() bool {
		return strings.Contains(w.must("explain", job), "; upload is still running.")
	})
	w.must("kill", task)
	w.await(job, "the task ends", func() bool {
		t, err := w.Task(w.ctx, task)
		require.NoError(w, err)
		return t.State == "killed" && strings.Contains(t.Message, "; hook upload: killed: it was still running after ")
	})
}

// runsWithSidecars use the container of an earlier run, like others.
func runsWithSidecars(w *world) {
	job := w.job("crunch")
	w.must("deploy", w.file("crunch", `
job: JOB
kind: batch
command: read line < data; echo "$line"
resources: {cpus: 0.05, memory: 16MiB}
sidecars: [{name: feed, command: 'echo "$PERIGEE_RUN" > data', on_exit: next}]
after: [{name: tidy, command: ': > data'}]
`))
	for _, t := range runsOfOneContainer(w, job) {
		require.Equal(w, t.Run+"\n", w.must("logs", t.ID))
	}
}

// runsOfOneContainer runs a batch job until a run has used the container of an earlier one, which it does not if its
// agent has kept enough containers for other jobs. It returns the tasks.
func runsOfOneContainer(w *world, job string) []api.Task {
	for {
		w.must("run", job, "--wait")
		page, err := w.Tasks(w.ctx, client.TaskFilter{Job: job, Ended: true})
		require.NoError(w, err)
		// After a very short first run, clusterd sometimes fails to restore the limit of a Docker container.
		page.Items = slices.DeleteFunc(page.Items, func(t api.Task) bool {
			return mesostest.Enabled() && t.State == "lost" && t.Reason == "CONTAINER_UPDATE_FAILED"
		})
		containers := map[string]bool{}
		for _, t := range page.Items {
			require.Equal(w, "finished", t.State, t.Message)
			containers[containerOf(&t)] = true
		}
		if len(containers) < len(page.Items) {
			return page.Items
		}
	}
}

// containerOf returns the sandbox of a task's container, which has one folder for each of its tasks.
func containerOf(t *api.Task) string {
	return strings.TrimSuffix(t.Sandbox, "/"+t.ID)
}
