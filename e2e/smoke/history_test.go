package smoke

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// Users can find out long afterwards what ran where, with which parameters, and why it failed.
func TestHistory_IsFoundWhenTheJobIsGone(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("load")
	w.Must("deploy", "--message", "the first of its kind", w.JobFile("load", `
job: JOB
kind: batch
command: echo "no route to host db7" >&2; test "$PARAM_DAY" != 2026-11-20
parameters: {day: {type: string}}
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "-p", "day=2026-11-21", "--wait")
	require.Equal(t, 1, w.CLI("run", job, "-p", "day=2026-11-20", "--wait").Code)
	page, err := w.Runs(w.Ctx, job, client.RunFilter{State: "failed"})
	require.NoError(t, err)
	failed := page.Items[0]
	task, err := w.Task(w.Ctx, failed.Task)
	require.NoError(t, err)
	w.Must("job", "remove", job, "--yes")
	w.Await(job, "history has it all", func() bool {
		return strings.Contains(w.Must("history", "event", "list", "--job", job, "--type", "job.removed"), "job removed")
	})

	listed := w.Must("history", "task", "list", "--job", job, "--since", "1h")
	require.Equal(t, 3, strings.Count(listed, "\n"), "a header and two tasks:\n%s", listed)
	require.Contains(t, w.Must("history", "task", "list", "--agent", task.Host, "--job", job, "--since", "1h"), failed.Task)
	require.Contains(t, w.Must("history", "task", "list", "--team", w.Team, "--state", "failed", "--text", "no route db7"),
		failed.Task)
	require.Contains(t, w.Must("history", "task", "list", "--team", w.Team, "--text", "no such words"),
		"No matching task in history.")
	require.Contains(t, w.Must("history", "task", "list", "--job", job, "--to", "2020-01-01"), "No matching task in history.")
	require.Contains(t, w.Must("history", "task", "show", failed.Task), "exited with status 1")
	require.Contains(t, w.Must("task", "show", failed.Task), "exited with status 1", "where it always was, too")
	runs := w.Must("history", "run", "list", "--param", "day=2026-11-20", "--team", w.Team)
	require.Contains(t, runs, failed.ID)
	require.Equal(t, 2, strings.Count(runs, "\n"))
	one := w.Must("history", "run", "show", job+"/"+failed.ID)
	require.Contains(t, one, "day=2026-11-20")
	require.Contains(t, one, failed.Task)
	require.Contains(t, w.Must("history", "deploy", "list", "--team", w.Team, "--text", "first kind"), "the first of its kind")
	require.Contains(t, w.Must("history", "deploy", "show", job, "1"), `"kind": "batch"`)
	require.Contains(t, w.Must("history", "show"), "sqlite")

	limited := w.CLI("history", "task", "list", "--team", w.Team, "-n", "1")
	require.Contains(t, limited.Stderr, "there is 1 more")
	for _, bad := range []struct{ args, wantText string }{
		{"task list --since soon", "write it as 30m, 3h or 7d"},
		{"task list --from then", "is not a time"},
		{"task list --since 3h --from 2026-01-01", "leave one out"},
		{"task list --state running", "is not a final state"},
		{"run list --param day", "is not NAME=VALUE"},
		{"task list -n 0", "at least 1"},
	} {
		r := w.CLI(append([]string{"history"}, strings.Fields(bad.args)...)...)
		require.NotZero(t, r.Code, bad.args)
		require.Contains(t, r.Stderr, bad.wantText, bad.args)
	}
}
