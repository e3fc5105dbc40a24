package tasks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// Runs after the first reuse its executor, which reports several states in one update.
func shortRunsHaveAllStates(w *e2e.World) {
	job := w.JobName("quick")
	w.Must("deploy", w.JobFile("quick", `
job: JOB
kind: batch
command: echo "$PERIGEE_RUN"
max_running: 1
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "--wait", "--count", "4")
	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Len(w, page.Items, 4)
	for _, run := range page.Items {
		task, err := w.Task(w.Ctx, run.Task)
		require.NoError(w, err)
		var states []string
		for _, m := range task.Timeline {
			states = append(states, m.State)
		}
		require.Regexp(w, "^pending launching (staging )?starting running finished$", strings.Join(states, " "))
		require.Contains(w, w.Must("logs", job+"/"+run.ID), run.ID)
	}
}

// The run that is given more than it may use kills itself, as the kernel would.
func runGetsMemoryByEarlierRuns(w *e2e.World) {
	job := w.JobName("suite")
	file := w.JobFile("suite", `
job: JOB
kind: batch
parameters: {test: {}, mib: {type: int}}
command: |
  dd if=/dev/zero of=/dev/null count=1 bs=$((PARAM_MIB * 1048576)) 2> /dev/null
  test "$PARAM_MIB/$PERIGEE_ATTEMPT" != 54/1 || kill -KILL $$
resources: {cpus: 0.05, memory: auto}
auto_memory: {by: test, min: 32MiB}
`)
	w.Must("deploy", file)
	last := func() (*api.Run, *api.Task) {
		page, err := w.Runs(w.Ctx, job, client.RunFilter{Limit: 1})
		require.NoError(w, err)
		task, err := w.Client.Task(w.Ctx, page.Items[0].Task)
		require.NoError(w, err)
		return &page.Items[0], task
	}
	w.Must("run", job, "-p", "test=a", "-p", "mib=40", "--wait")
	_, task := last()
	require.Equal(w, api.GiB, task.Asked.Memory, "a test that never ran")
	require.InDelta(w, 42, task.Used.Memory.Mebi(), 5)

	w.Must("run", job, "-p", "test=a", "-p", "mib=54", "--wait")
	run, task := last()
	require.Equal(w, []int{2, 0}, []int{run.Attempts, run.Failures})
	require.Equal(w, 112*api.MiB, task.Asked.Memory)
	require.Contains(w, w.Must("run", "list", job), "repeated with 112MiB, because it ran out of memory with less")
	require.Contains(w, w.Must("explain", job), "repeated with 112MiB")

	require.Regexp(w, `memory: 80MiB, based on earlier runs with the same test \(1 known\); 1GiB for others`,
		w.CLI("plan", file).Stdout)
	w.Must("run", job, "-p", "test=a", "-p", "mib=40", "--wait")
	_, task = last()
	require.Equal(w, 80*api.MiB, task.Asked.Memory)
	w.Await(job, "history shows what the task requested", func() bool {
		return regexp.MustCompile(`finished .* 80MiB `).MatchString(w.Must("history", "task", "list", "--job", job))
	})
}

// A build starts its tests as a group, and reruns those that fail.
func runsAsOne(w *e2e.World) {
	job := w.JobName("tests")
	w.Must("deploy", w.JobFile("tests", `
job: JOB
kind: batch
command: echo "$PARAM_TEST of $PARAM_COMMIT"; test "$PARAM_TEST" != "broken test" || test "$PARAM_COMMIT" = good || { echo "no luck" >&2; exit 3; }
parameters:
  test: {}
  commit: {default: bad}
resources: {cpus: 0.05, memory: 16MiB}
`))
	data := func(name, text string) string {
		path := filepath.Join(w.TempDir(), name)
		require.NoError(w, os.WriteFile(path, []byte(text), 0o644))
		return path
	}
	tests := data("tests.txt", "one\r\nbroken test\r\n\r\nthree, or 3\r\n")
	r := w.CLI("run", job, "--each", "test="+tests, "--group", "build 1", "--wait")
	require.Equal(w, 1, r.Code, r.Stderr)
	require.Regexp(w, `test=broken test  failed: exited with status 3 .*no luck`, r.Stdout)
	require.Contains(w, r.Stderr, "1 of 3 runs of "+job+" did not succeed")
	require.Contains(w, r.Stderr, "perigee rerun "+job+" --group 'build 1'")

	r = w.CLI("rerun", job, "--group", "build 1", "--wait")
	require.Equal(w, 1, r.Code, "it fails again")
	require.Contains(w, r.Stderr, "1 of 3 runs")
	require.Contains(w, w.Must("run", "list", job), "repeats ")

	table := data("runs.csv", "\ufefftest;commit\r\n\"broken test\";good\r\nother;bad\r\n")
	output := w.Must("run", job, "--each", table, "--wait", "-o", "json")
	require.Len(w, strings.Split(strings.TrimSpace(output), "\n"), 2, output)
	require.Contains(w, output, `"commit":"good"`)

	bad := w.CLI("run", job, "--each", "tset="+tests)
	require.Equal(w, 3, bad.Code)
	require.Contains(w, bad.Stderr, "tset")
}
