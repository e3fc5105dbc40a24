package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestErrors_ExitStatuses(t *testing.T) { bubble.Run(t, testErrors_ExitStatuses) }
func testErrors_ExitStatuses(t *testing.T) {
	w := begin(t)
	job := "shop/test/web"
	w.must("deploy", "--detach", w.jobFile("web", oversized(service)))
	for _, c := range []struct {
		args     string
		code     int
		wantText string
	}{
		{"no-such-command", 2, "unknown command"},
		{"status --no-such-flag", 2, "unknown flag"},
		{"status not-a-job", 2, "team/stage/name"},
		{"scale " + job + " many", 2, "is not a number of instances"},
		{"scale " + job + " -1", 2, "must be 0 or more"},
		{"-o xml job list", 2, "json or yaml"},
		{"deploy /no/such/file.yaml", 3, "no such file"},
		{"scale " + job + " 1000000", 3, "it must be from 0 to"},
		{"status web/test/none", 4, "there is no job web/test/none"},
		{"task show none", 4, "there is no task none"},
		{"logs " + job, 4, "perigee explain"},
		{"run " + job, 5, "service"},
		{"--api " + bubble.ClosedAddress + " job list", 6, "PERIGEE_API"},
		{"deploy --timeout 5s " + w.jobFile("web", oversized(service)), 124,
			"still in progress"},
	} {
		r := w.run(strings.Fields(c.args)...)
		require.Equal(t, c.code, r.code, "perigee %s: %s", c.args, r.stderr)
		require.Contains(t, r.stderr, c.wantText, c.args)
		require.True(t, strings.HasPrefix(r.stderr, "error: "), r.stderr)
	}
	r := w.run("deploy", w.jobFile("web", service))
	require.Equal(t, 5, r.code)
	require.Contains(t, r.stderr, "supersede")
}

func TestOutput_JSON(t *testing.T) { bubble.Run(t, testOutput_JSON) }
func testOutput_JSON(t *testing.T) {
	w := begin(t)
	job := "shop/test/web"
	var written api.Written
	require.NoError(t,
		json.Unmarshal([]byte(w.must("deploy", "--detach", "-o", "json", w.jobFile("web", service))), &written))
	require.Equal(t, job, written.Job)
	require.True(t, written.Created)
	var jobs []api.Job
	require.NoError(t, json.Unmarshal([]byte(w.must("job", "list", "--team", "shop", "-o", "json")), &jobs))
	require.Len(t, jobs, 1)
	require.Equal(t, job, jobs[0].Job)
	var agents []api.Agent
	require.NoError(t, json.Unmarshal([]byte(w.must("agent", "list", "-o", "json")), &agents))
	require.NotEmpty(t, agents)
	for _, command := range []string{"status", "explain", "deploy list"} {
		require.True(t, json.Valid([]byte(w.must(append(strings.Fields(command), job, "-o", "json")...))), command)
	}
	var problem api.Problem
	require.NoError(t, json.Unmarshal([]byte(w.run("status", "web/test/none", "-o", "json").stderr), &problem))
	require.Equal(t, 404, problem.Status)
}

func TestCompletion_FitsTheKindOfJob(t *testing.T) {
	bubble.Run(t, testCompletion_FitsTheKindOfJob)
}
func testCompletion_FitsTheKindOfJob(t *testing.T) {
	w := begin(t)
	job := "shop/test/sum"
	w.must("deploy", w.jobFile("sum", "job: JOB\nkind: batch\ncommand: echo\nparameters: {to: {default: '1'}}\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n"))
	require.Contains(t, w.must("__complete", "status", "shop"), job)
	require.Contains(t, w.must("__complete", "run", "shop"), job)
	require.NotContains(t, w.must("__complete", "scale", "shop"), job)
	require.Contains(t, w.must("__complete", "run", job, "--param", ""), "to=")
	require.Contains(t, w.must("completion", "bash"), "perigee")
}

func TestFlags_AreConsistent(t *testing.T) { bubble.Run(t, testFlags_AreConsistent) }
func testFlags_AreConsistent(t *testing.T) {
	w := begin(t)
	job := "shop/test/app"
	w.must("deploy", w.jobFile("app", strings.Replace(service, "instances: 4", "instances: 1", 1)))
	w.must("scale", job, "2", "--wait")
	require.Contains(w, w.must("status", job), "2/2")
	tasks, err := w.Tasks(t.Context(), client.TaskFilter{Job: job})
	require.NoError(t, err)
	require.Contains(w, w.must("task", "list", "--team", "shop", "--agent", tasks.Items[0].Host), job)
	require.NotContains(w, w.must("task", "list", "--agent", "another"), job)
	require.Contains(w, w.must("event", "list", "--job", job, "--type", "job.*", "--since", "1h"), "scaled")
	require.Empty(w, w.must("event", "list", "--job", job, "--type", "job.*", "--since", "1ms"))
	require.Contains(w, w.must("volume", "list", "--team", "shop"), "No volumes")
	require.Contains(w, w.run("whoami").stderr, "perigee token whoami")
	require.Contains(w, w.run("job", "status", job).stderr, "`perigee status`")
}
