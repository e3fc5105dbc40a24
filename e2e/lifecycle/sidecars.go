package lifecycle

import (
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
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

func sidecarsAndHooks(w *e2e.World) {
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", withProxy))
	w.AwaitReady(job, 1)
	task := w.AllTasks(job)[0]
	require.Regexp(w, `^listening on \d+\n$`, w.Must("logs", job+"/0", "--process", "proxy"))
	require.Contains(w, w.Must("logs", job, "--process", "proxy", "--grep", "listening"), "listening on ")
	w.Await(job, "the usage of each process is known", func() bool {
		if mesostest.Enabled() && task.Containerizer == api.ContainerizerDocker &&
			strings.Contains(w.Must("top", job, "--once"), "report no usage") {
			return true // clusterd 0.9.0 on cgroups v1
		}
		return regexp.MustCompile(`main +running +- +0\.\d+ +[0-9.]+\wiB(.|\n)*proxy +running +- +0\.\d+ +[0-9.]+\wiB`).
			MatchString(w.Must("task", "show", task.ID))
	})

	for path, shows := range map[string]string{
		"/ui/tasks/" + task.ID: `<td>proxy</td>`, "/ui/jobs/" + job + "/logs": `<option>collect</option>`,
	} {
		page, err := http.Get(w.URL + path)
		require.NoError(w, err)
		text, err := io.ReadAll(page.Body)
		page.Body.Close()
		require.NoError(w, err)
		require.Contains(w, string(text), shows)
	}

	w.CreateStopFile(job + "/0")
	failed := w.AwaitFailure(job)
	require.Regexp(w,
		`^exited with status 3 after \S+; hook upload: exited with status 1 after \S+; its last line on stderr: no bucket$`, failed.Message)
	require.Equal(w, "failed 3\nmain found proxy\n", w.Must("logs", task.ID, "--process", "collect"))
	require.Regexp(w, `(?s)proxy +stopped.*collect +finished.*upload +failed .*exited with status 1 .*no bucket`,
		w.Must("task", "show", task.ID))
	whole, err := w.Task(w.Ctx, task.ID)
	require.NoError(w, err)
	var states []string
	for _, m := range whole.Timeline {
		states = append(states, m.State)
	}
	require.Contains(w, strings.Join(states, " "), "running killing failed",
		"the instance left the endpoints before its hooks ran")
}
