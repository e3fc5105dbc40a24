package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

const batch = `
job: JOB
kind: batch
app: work WITNESS $(PARAM_GATE)
parameters:
  gate: {description: where to wait}
resources: {cpus: 0.05, memory: 64MiB}
retries: 1
`

func runWithParameters(w *world) {
	job := w.job("sum")
	require.Contains(w, w.must("deploy", w.file("sum", `
job: JOB
kind: batch
command: echo "$PARAM_A and $PARAM_B in $PERIGEE_JOB, attempt $PERIGEE_ATTEMPT"
parameters:
  a: {type: int}
  b: {values: [x, y], default: x}
resources: {cpus: 0.05, memory: 16MiB}
`)), "succeeded")
	require.Equal(w, "7 and x in "+job+", attempt 1\n", w.must("run", job, "--param", "a=007", "--logs"))
	require.Contains(w, w.must("run", job, "-p", "a=1", "-p", "b=y", "--wait", "--count", "5"), "succeeded")
	require.Equal(w, 6, strings.Count(w.must("runs", job), "succeeded"))
	require.Contains(w, w.must("logs", job), "1 and y")

	for _, bad := range []struct{ args, wantText string }{
		{"-p a=x", "is not an int"},
		{"-p a=1 -p c=1", "has a and b"},
		{"-p b=y", "parameters.a: is missing"},
		{"-p a=1 -p b=z", "it must be x or y"},
	} {
		r := w.cli(append([]string{"run", job}, strings.Fields(bad.args)...)...)
		require.Equal(w, 3, r.code, bad.args)
		require.Contains(w, r.errors, bad.wantText, bad.args)
	}
	require.Equal(w, 6, strings.Count(w.must("runs", job), "succeeded"), "a rejected run started")
}

// Runs after the first reuse its executor, which reports several states in one update.
func shortRunsHaveAllStates(w *world) {
	job := w.job("quick")
	w.must("deploy", w.file("quick", `
job: JOB
kind: batch
command: echo "$PERIGEE_RUN"
max_running: 1
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.must("run", job, "--wait", "--count", "4")
	page, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Len(w, page.Items, 4)
	for _, run := range page.Items {
		task, err := w.Task(w.ctx, run.Task)
		require.NoError(w, err)
		var states []string
		for _, m := range task.Timeline {
			states = append(states, m.State)
		}
		require.Regexp(w, "^pending launching (staging )?starting running finished$", strings.Join(states, " "))
		require.Contains(w, w.must("logs", job+"/"+run.ID), run.ID)
	}
}

func runIsRetried(w *world) {
	job := w.job("flaky")
	w.must("deploy", w.file("flaky", `
job: JOB
kind: batch
command: echo "attempt $PERIGEE_ATTEMPT of $PARAM_NEEDED" >&2; test "$PERIGEE_ATTEMPT" -ge "$PARAM_NEEDED" || exit 7
parameters: {needed: {type: int}}
resources: {cpus: 0.05, memory: 16MiB}
retries: 1
`))
	w.must("run", job, "-p", "needed=2", "--wait")
	r := w.cli("run", job, "-p", "needed=3", "--wait")
	require.Equal(w, 1, r.code)
	require.Contains(w, r.errors, "exited with status 7")
	page, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Equal(w, []string{"failed", "succeeded"}, []string{page.Items[0].State, page.Items[1].State})
	require.Equal(w, []int{2, 1}, []int{page.Items[0].Failures, page.Items[1].Failures})
	require.Contains(w, w.must("explain", job), "exited with status 7")
	require.Contains(w, w.must("logs", "--stderr", job+"/"+page.Items[0].ID), "attempt 2 of 3")
	line := fmt.Sprintf(`{"job":%q,"run":%q,"task":%q,"stream":"stderr","line":"attempt 2 of 3"}`,
		job, page.Items[0].ID, page.Items[0].Task)
	require.JSONEq(w, line, w.must("logs", "--stderr", "-o", "json", job+"/"+page.Items[0].ID))
}

// The run that is given more than it may use kills itself, as the kernel would.
func runGetsMemoryByEarlierRuns(w *world) {
	job := w.job("suite")
	file := w.file("suite", `
job: JOB
kind: batch
parameters: {test: {}, mib: {type: int}}
command: |
  dd if=/dev/zero of=/dev/null count=1 bs=$((PARAM_MIB * 1048576)) 2> /dev/null
  test "$PARAM_MIB/$PERIGEE_ATTEMPT" != 54/1 || kill -KILL $$
resources: {cpus: 0.05, memory: auto}
auto_memory: {by: test, min: 32MiB}
`)
	w.must("deploy", file)
	last := func() (*api.Run, *api.Task) {
		page, err := w.Runs(w.ctx, job, client.RunFilter{Limit: 1})
		require.NoError(w, err)
		task, err := w.Client.Task(w.ctx, page.Items[0].Task)
		require.NoError(w, err)
		return &page.Items[0], task
	}
	w.must("run", job, "-p", "test=a", "-p", "mib=40", "--wait")
	_, task := last()
	require.Equal(w, api.GiB, task.Asked.Memory, "a test that never ran")
	require.InDelta(w, 42, task.Used.Memory.Mebi(), 5)

	w.must("run", job, "-p", "test=a", "-p", "mib=54", "--wait")
	run, task := last()
	require.Equal(w, []int{2, 0}, []int{run.Attempts, run.Failures})
	require.Equal(w, 112*api.MiB, task.Asked.Memory)
	require.Contains(w, w.must("runs", job), "repeated with 112MiB, because it ran out of memory with less")
	require.Contains(w, w.must("explain", job), "repeated with 112MiB")

	require.Regexp(w, `memory: 80MiB, based on earlier runs with the same test \(1 known\); 1GiB for others`,
		w.cli("plan", file).out)
	w.must("run", job, "-p", "test=a", "-p", "mib=40", "--wait")
	_, task = last()
	require.Equal(w, 80*api.MiB, task.Asked.Memory)
	w.await(job, "history shows what the task requested", func() bool {
		return regexp.MustCompile(`finished .* 80MiB `).MatchString(w.must("history", "tasks", "--job", job))
	})
}

func runCancelled(w *world) {
	job := w.job("long")
	w.must("deploy", w.file("long", batch))
	w.must("run", job, "-p", "gate=never")
	begun := w.witness.await("begin", 1)[0]
	page, err := w.Runs(w.ctx, job, client.RunFilter{})
	require.NoError(w, err)
	run := page.Items[0].ID
	require.Contains(w, w.must("kill", job+"/"+run), "is being cancelled")
	w.await(job, "the run is cancelled", func() bool {
		r, err := w.Client.Run(w.ctx, job, run)
		return err == nil && r.State == "cancelled"
	})
	require.False(w, program.IsAlive(begun.pid))
	require.Len(w, w.witness.reportsOf("begin"), 1)
	require.Empty(w, w.witness.reportsOf("end"))
}

// If the executor dies during a run, the run continues with another attempt.
func killedExecutorDuringRun(w *world) {
	job := w.job("long")
	w.must("deploy", w.file("long", batch))
	w.must("run", job, "-p", "gate=one")
	require.NoError(w, syscall.Kill(w.witness.await("begin", 1)[0].parent, syscall.SIGKILL))
	w.witness.await("begin", 2)
	w.witness.open("one")
	w.await(job, "the run succeeds", func() bool { return strings.Contains(w.must("runs", job), "succeeded") })
	require.Len(w, w.witness.reportsOf("end"), 1)
}

func cronFires(w *world) {
	job := w.job("tick")
	w.must("deploy", w.file("tick", `
job: JOB
kind: cron
schedule: {cron: "@every 2s", overlap: allow}
command: echo "tick of $PERIGEE_RUN"
resources: {cpus: 0.05, memory: 16MiB}
`))
	require.Regexp(w, "next run |a run is due", w.must("status", job))
	require.Contains(w, w.must("run", job, "--wait"), "succeeded")
	w.await(job, "it fired", func() bool {
		page, err := w.Runs(w.ctx, job, client.RunFilter{State: "succeeded"})
		require.NoError(w, err)
		for _, r := range page.Items {
			if r.Instant != nil {
				require.Contains(w, w.must("logs", job+"/"+r.ID), "tick of "+r.ID)
				return true
			}
		}
		return false
	})
}

// A build starts its tests as a group, and reruns those that fail.
func runsAsOne(w *world) {
	job := w.job("tests")
	w.must("deploy", w.file("tests", `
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
	r := w.cli("run", job, "--each", "test="+tests, "--group", "build 1", "--wait")
	require.Equal(w, 1, r.code, r.errors)
	require.Regexp(w, `test=broken test  failed: exited with status 3 .*no luck`, r.out)
	require.Contains(w, r.errors, "1 of 3 runs of "+job+" did not succeed")
	require.Contains(w, r.errors, "perigee rerun "+job+" --group 'build 1'")

	r = w.cli("rerun", job, "--group", "build 1", "--wait")
	require.Equal(w, 1, r.code, "it fails again")
	require.Contains(w, r.errors, "1 of 3 runs")
	require.Contains(w, w.must("runs", job), "repeats ")

	table := data("runs.csv", "\ufefftest;commit\r\n\"broken test\";good\r\nother;bad\r\n")
	output := w.must("run", job, "--each", table, "--wait", "-o", "json")
	require.Len(w, strings.Split(strings.TrimSpace(output), "\n"), 2, output)
	require.Contains(w, output, `"commit":"good"`)

	bad := w.cli("run", job, "--each", "tset="+tests)
	require.Equal(w, 3, bad.code)
	require.Contains(w, bad.errors, "tset")
}
