package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestCLI_ExitStatuses(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", strings.Replace(e2e.Service, "cpus: 0.05", "cpus: 1000", 1)))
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
		{"-o xml jobs", 2, "json or yaml"},
		{"deploy /no/such/file.yaml", 3, "no such file"},
		{"scale " + job + " 1000000", 3, "it must be from 0 to"},
		{"status web/test/none", 4, "there is no job web/test/none"},
		{"task none", 4, "there is no task none"},
		{"logs " + job, 4, "perigee explain"},
		{"run " + job, 5, "service"},
		{"--api " + testport.Closed(t) + " jobs", 6, "PERIGEE_API"},
		{"deploy --timeout 5s " + w.JobFile("web", strings.Replace(e2e.Service, "cpus: 0.05", "cpus: 1000", 1)), 124,
			"still in progress"},
	} {
		r := w.CLI(strings.Fields(c.args)...)
		require.Equal(t, c.code, r.Code, "perigee %s: %s", c.args, r.Stderr)
		require.Contains(t, r.Stderr, c.wantText, c.args)
		require.True(t, strings.HasPrefix(r.Stderr, "error: "), r.Stderr)
	}
	r := w.CLI("deploy", w.JobFile("web", e2e.Service))
	require.Equal(t, 5, r.Code)
	require.Contains(t, r.Stderr, "supersede")
}

func TestCLI_JSON(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("web")
	var written api.Written
	require.NoError(t,
		json.Unmarshal([]byte(w.Must("deploy", "--detach", "-o", "json", w.JobFile("web", e2e.Service))), &written))
	require.Equal(t, job, written.Job)
	require.True(t, written.Created)
	var jobs []api.Job
	require.NoError(t, json.Unmarshal([]byte(w.Must("jobs", "--team", w.Team, "-o", "json")), &jobs))
	require.Len(t, jobs, 1)
	require.Equal(t, job, jobs[0].Job)
	var agents []api.Agent
	require.NoError(t, json.Unmarshal([]byte(w.Must("agents", "-o", "json")), &agents))
	require.NotEmpty(t, agents)
	for _, command := range []string{"status", "explain", "deploys"} {
		require.True(t, json.Valid([]byte(w.Must(command, job, "-o", "json"))), command)
	}
	var problem api.Problem
	require.NoError(t, json.Unmarshal([]byte(w.CLI("status", "web/test/none", "-o", "json").Stderr), &problem))
	require.Equal(t, 404, problem.Status)
}

func TestCLI_Completion(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("sum")
	w.Must("deploy", w.JobFile("sum", "job: JOB\nkind: batch\ncommand: echo\nparameters: {to: {default: '1'}}\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n"))
	require.Contains(t, w.Must("__complete", "status", w.Team), job)
	require.Contains(t, w.Must("__complete", "run", w.Team), job)
	require.NotContains(t, w.Must("__complete", "scale", w.Team), job)
	require.Contains(t, w.Must("__complete", "run", job, "--param", ""), "to=")
	require.Contains(t, w.Must("completion", "bash"), "perigee")
}

func TestScheduler_PrintConfig(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "perigee.yaml")
	require.NoError(t, os.WriteFile(file, []byte("mesos:\n  role: web\n"), 0o644))
	c := e2e.BoundedCommand(t, e2e.Built.Perigee, "scheduler", "--config", file,
		"--api-listen", "127.0.0.1:1234", "--print-config")
	c.Env = append(program.Environment(""), "PERIGEE_CLUSTER=north")
	out, err := c.Output()
	require.NoError(t, err)
	require.Regexp(t, `cluster: north +# environment PERIGEE_CLUSTER`, string(out))
	require.Regexp(t, `listen: 127.0.0.1:1234 +# flag --api-listen`, string(out))
	require.Regexp(t, `role: web +# .*perigee.yaml:2`, string(out))

	c = e2e.BoundedCommand(t, e2e.Built.Perigee, "scheduler", "--config", file, "--mesos-role", "*")
	c.Env = program.Environment("")
	output, err := c.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 3, c.ProcessState.ExitCode())
	require.Contains(t, string(output), "mesos.role")
}
