package lifecycle

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

func runWithParameters(w *e2e.World) {
	job := w.JobName("sum")
	require.Contains(w, w.Must("deploy", w.JobFile("sum", `
job: JOB
kind: batch
command: echo "$PARAM_A and $PARAM_B in $PERIGEE_JOB, attempt $PERIGEE_ATTEMPT"
parameters:
  a: {type: int}
  b: {values: [x, y], default: x}
resources: {cpus: 0.05, memory: 16MiB}
`)), "succeeded")
	require.Equal(w, "7 and x in "+job+", attempt 1\n", w.Must("run", job, "--param", "a=007", "--logs"))
	require.Contains(w, w.Must("run", job, "-p", "a=1", "-p", "b=y", "--wait", "--count", "5"), "succeeded")
	require.Equal(w, 6, strings.Count(w.Must("run", "list", job), "succeeded"))
	require.Contains(w, w.Must("logs", job), "1 and y")

	for _, bad := range []struct{ args, wantText string }{
		{"-p a=x", "is not an int"},
		{"-p a=1 -p c=1", "has a and b"},
		{"-p b=y", "parameters.a: is missing"},
		{"-p a=1 -p b=z", "it must be x or y"},
	} {
		r := w.CLI(append([]string{"run", job}, strings.Fields(bad.args)...)...)
		require.Equal(w, 3, r.Code, bad.args)
		require.Contains(w, r.Stderr, bad.wantText, bad.args)
	}
	require.Equal(w, 6, strings.Count(w.Must("run", "list", job), "succeeded"), "a rejected run started")
}

func runIsRetried(w *e2e.World) {
	job := w.JobName("flaky")
	w.Must("deploy", w.JobFile("flaky", `
job: JOB
kind: batch
command: echo "attempt $PERIGEE_ATTEMPT of $PARAM_NEEDED" >&2; test "$PERIGEE_ATTEMPT" -ge "$PARAM_NEEDED" || exit 7
parameters: {needed: {type: int}}
resources: {cpus: 0.05, memory: 16MiB}
retries: 1
`))
	w.Must("run", job, "-p", "needed=2", "--wait")
	r := w.CLI("run", job, "-p", "needed=3", "--wait")
	require.Equal(w, 1, r.Code)
	require.Contains(w, r.Stderr, "exited with status 7")
	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(w, err)
	require.Equal(w, []string{"failed", "succeeded"}, []string{page.Items[0].State, page.Items[1].State})
	require.Equal(w, []int{2, 1}, []int{page.Items[0].Failures, page.Items[1].Failures})
	require.Contains(w, w.Must("explain", job), "exited with status 7")
	require.Contains(w, w.Must("logs", "--stderr", job+"/"+page.Items[0].ID), "attempt 2 of 3")
	line := fmt.Sprintf(`{"job":%q,"run":%q,"task":%q,"stream":"stderr","line":"attempt 2 of 3"}`,
		job, page.Items[0].ID, page.Items[0].Task)
	require.JSONEq(w, line, w.Must("logs", "--stderr", "-o", "json", job+"/"+page.Items[0].ID))
}

func runCancelled(w *e2e.World) {
	job := w.JobName("long")
	w.Must("deploy", w.JobFile("long", e2e.Batch))
	w.Must("run", job, "-p", "gate=never")
	begun := w.Witness.Await("begin", 1)[0]
	page, err := w.Runs(w.Ctx, job, client.RunFilter{})
	require.NoError(w, err)
	run := page.Items[0].ID
	require.Contains(w, w.Must("kill", job+"/"+run), "is being cancelled")
	w.Await(job, "the run is cancelled", func() bool {
		r, err := w.Client.Run(w.Ctx, job, run)
		return err == nil && r.State == "cancelled"
	})
	require.False(w, program.IsAlive(begun.PID))
	require.Len(w, w.Witness.ReportsOf("begin"), 1)
	require.Empty(w, w.Witness.ReportsOf("end"))
}

func cronFires(w *e2e.World) {
	job := w.JobName("tick")
	w.Must("deploy", w.JobFile("tick", `
job: JOB
kind: cron
schedule: {cron: "@every 2s", overlap: allow}
command: echo "tick of $PERIGEE_RUN"
resources: {cpus: 0.05, memory: 16MiB}
`))
	require.Regexp(w, "next run |a run is due", w.Must("status", job))
	require.Contains(w, w.Must("run", job, "--wait"), "succeeded")
	w.Await(job, "it fired", func() bool {
		page, err := w.Runs(w.Ctx, job, client.RunFilter{State: "succeeded"})
		require.NoError(w, err)
		for _, r := range page.Items {
			if r.Instant != nil {
				require.Contains(w, w.Must("logs", job+"/"+r.ID), "tick of "+r.ID)
				return true
			}
		}
		return false
	})
}
