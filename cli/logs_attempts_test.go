package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// TestLogs_ShowNewestAttemptWithOutput checks that `logs` shows the newest attempt with output for each
// instance, and that instances without output do not hide the others.
func TestLogs_ShowNewestAttemptWithOutput(t *testing.T) {
	t.Parallel()
	now := time.Now()
	soon, instances := now.Add(time.Hour), []int{0, 1, 2}
	task := func(id string, n int, state string) api.Task {
		task := api.Task{ID: id, Job: "web/devel/hello", Instance: &instances[n], State: state}
		if state != "pending" {
			task.Host, task.RunningAt = "a1", &now
		}
		return task
	}
	serves, failed, waits, never := task("t-0", 0, "running"), task("t-1", 1, "failed"), task("t-2", 1, "pending"),
		task("t-3", 2, "pending")
	failed.EndedAt, failed.Message, waits.NotBefore = &now, "exited with status 3", &soon
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath:            api.Job{Job: "web/devel/hello", Kind: api.KindService, Instances: 3},
		"GET " + helloPath + "/tasks": api.Page[api.Task]{Items: []api.Task{serves, failed, waits, never}},
		"GET /v1/tasks/t-0/log":       `{"place":"5","line":"zero"}` + "\n",
		"GET /v1/tasks/t-1/log":       `{"place":"4","line":"one"}` + "\n",
	})
	code, out, errs := r.run("logs", "--stdout", "web/devel/hello")
	require.Zero(t, code, errs)
	require.Equal(t, "0 │ zero\n1 │ one\n", out)
	require.Regexp(t, `^web/devel/hello/1: this is the output of task t-1, which failed .* ago: exited with status 3
the next attempt, task t-2, has written nothing yet: it starts in .*
web/devel/hello/2 has written nothing yet: it is pending; .perigee explain web/devel/hello. shows why\n$`, errs)

	code, out, errs = r.run("logs", "--stdout", "web/devel/hello/1", "--previous")
	require.Zero(t, code, errs)
	require.Equal(t, "one\n", out)
	code, _, errs = r.run("logs", "--stdout", "web/devel/hello/2")
	require.Equal(t, exit.NotFound, code)
	require.Contains(t, errs, "perigee explain")
	code, _, errs = r.run("logs", "--stdout", "web/devel/hello/0", "--previous")
	require.Equal(t, exit.NotFound, code)
	require.Contains(t, errs, "no finished attempt")

	// The agent keeps the log for longer than the job lists its attempts.
	old := task("t-9", 0, "failed")
	old.EndedAt = &now
	r.responses["GET /v1/history/tasks"] = api.HistoryPage[api.Task]{Items: []api.Task{failed, old}}
	r.responses["GET /v1/tasks/t-9/log"] = `{"place":"5","line":"nine"}` + "\n"
	code, out, errs = r.run("logs", "--stdout", "web/devel/hello/0", "--previous")
	require.Zero(t, code, errs)
	require.Equal(t, "nine\n", out)
}
