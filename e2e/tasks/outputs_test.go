package tasks

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// Users' files keep their names, and are there whether the run succeeds or not.
func outputsOutliveTheTask(w *e2e.World) {
	w.RequireStore()
	job := w.JobName("test")
	w.Must("deploy", w.JobFile("test", `
job: JOB
kind: batch
command: |
  echo '<ok/>' > junit.xml; printf 'a\0b' > 'logs/100% gut ü.png'; : > empty; echo no > other; exit $PARAM_STATUS
parameters: {status: {type: int}}
outputs: [empty, junit.xml, "logs/*.png", missing]
resources: {cpus: 0.05, memory: 16MiB}
`))
	for _, status := range []string{"0", "3"} {
		r := w.CLI("run", job, "--param", "status="+status, "--wait")
		require.Equal(w, status == "0", r.Code == 0, r.Stdout+r.Stderr)
		runs, err := w.Runs(w.Ctx, job, client.RunFilter{Limit: 1})
		require.NoError(w, err)
		run := job + "/" + runs.Items[0].ID
		list := w.Must("output", "list", run)
		require.Contains(w, list, "junit.xml")
		require.Contains(w, list, "logs/100% gut ü.png")
		require.NotContains(w, list, "other")
		require.Equal(w, "<ok/>\n", w.Must("output", "download", run, "junit.xml", "--to", "-"))
		dir := w.TempDir()
		require.Len(w, strings.Split(strings.TrimSpace(w.Must("output", "download", run, "--all", "--to", dir)), "\n"), 3)
		text, err := os.ReadFile(filepath.Join(dir, "logs/100% gut ü.png"))
		require.NoError(w, err)
		require.Equal(w, "a\x00b", string(text))
		requirePicture(w, runs.Items[0].Task, "logs/100% gut ü.png")
	}
}

// requirePicture requires that the web interface lists a picture, and has it in a page.
func requirePicture(w *e2e.World, task, name string) {
	w.Helper()
	get := func(path string) string {
		w.Helper()
		resp, err := http.Get(w.URL + path)
		require.NoError(w, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(w, err)
		require.Equal(w, http.StatusOK, resp.StatusCode, "%s: %s", path, text)
		return string(text)
	}
	page := "/ui/tasks/" + task + "/outputs"
	require.Contains(w, get(page), name)
	source := regexp.MustCompile(`<img class="shown" src="([^"]+)"`).
		FindStringSubmatch(get(page + "?path=" + url.QueryEscape(name)))
	require.NotNil(w, source)
	require.Equal(w, "a\x00b", get(html.UnescapeString(source[1])))
}

// The log of a task can be read when its sandbox is gone, without another command.
func TestOutputs_KeepLogs(t *testing.T) {
	w := e2e.Begin(t)
	w.RequireStore()
	s := e2e.Shared.OwnScheduler(t, "keeping-logs", append(e2e.Shared.Store.Flags(), "--outputs-logs")...)
	w = w.WithScheduler(s.URL)
	job := w.JobName("logged")
	w.Must("deploy", w.JobFile("logged", `
job: JOB
kind: batch
command: seq 1 100000; echo oops >&2
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "--wait")
	task := w.AllTasks(job)[0]
	whole := w.Must("logs", task.ID, "-n", "-1")
	require.Equal(t, 100_000, strings.Count(whole, "\n"))
	require.NoError(t, os.RemoveAll(task.Sandbox))
	require.Equal(t, whole, w.Must("logs", task.ID, "-n", "-1"))
	require.Equal(t, "99999\n100000\n", w.Must("logs", job, "-n", "2"))
	require.Equal(t, "oops\n", w.Must("logs", job, "--stderr"))
	require.Contains(t, w.Must("logs", job, "--grep", "77777", "--since", "1h"), " 77777\n")
}

func TestOutputs_OfAGroup(t *testing.T) {
	w := e2e.Begin(t)
	w.RequireStore()
	job := w.JobName("test")
	w.Must("deploy", w.JobFile("test", `
job: JOB
kind: batch
command: echo $PARAM_STATUS > junit.xml; [ $PARAM_STATUS = 0 ] || echo picture > shot.png; exit $PARAM_STATUS
parameters: {status: {type: int}}
outputs: ["*.{xml,png}"]
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "--param", "status=0", "--group", "other", "--wait")
	w.Must("run", job, "--param", "status=0", "--group", "build", "--wait")
	require.Equal(w, 1, w.CLI("run", job, "--param", "status=3", "--group", "build", "--wait").Code)
	require.Equal(w, 1, w.CLI("rerun", job, "--group", "build", "--wait").Code)
	require.Regexp(w, `^RUN.*\n.*failed +status=3 +junit.xml.*\n.*shot.png.*\n.*succeeded +status=0 +junit.xml.*\n$`,
		w.Must("output", "list", job, "--group", "build"))
	require.Equal(w, "3\n0\n", w.Must("output", "download", job, "--group", "build", "junit.xml", "--to", "-"))

	dir := w.TempDir()
	r := w.CLI("output", "download", job, "--group", "build", "*.png", "--to", dir)
	require.Zero(w, r.Code, r.Stderr)
	require.Contains(w, r.Stderr, "no matching outputs in 1 of 2 runs")
	newest, err := w.Runs(w.Ctx, job, client.RunFilter{Limit: 1})
	require.NoError(w, err)
	content, err := os.ReadFile(filepath.Join(dir, newest.Items[0].ID, "shot.png"))
	require.NoError(w, err)
	require.Equal(w, "picture\n", string(content))
	require.Equal(w, 4, w.CLI("output", "download", job, "--group", "build", "*.mp4").Code)
	require.Equal(w, 4, w.CLI("output", "list", job, "--group", "none").Code)
}
