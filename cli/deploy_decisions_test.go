package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func serviceIn(stage string) string {
	return "job: web/" + stage + "/hello\nkind: service\ncommand: ./hello\nresources: {cpus: 0.1, memory: 16MiB}\n"
}

func TestDeploy_ConfirmsTheProductionStagesOfTheCluster(t *testing.T) {
	t.Parallel()
	live, prod := []string{"live"}, []string{"prod"}
	for _, test := range []struct {
		stages []string
		text   string
		asks   bool
	}{
		{live, serviceIn("live"), true}, {live, serviceIn("prod"), false}, {prod, serviceIn("prod"), true},
		{prod, serviceIn("prod") + "confirm: false", false}, {live, serviceIn("prod") + "confirm: true", true},
		{live, "pool: web/db\nslots: 2", true}, {prod, "pool: web/db\nslots: 2", false},
		{prod, "pool: web/all\nslots: 2", true}, {[]string{"live", "prod"}, serviceIn("prod"), true},
	} {
		r := newFakeAPI(t, map[string]any{"GET /v1/whoami": api.Caller{ProductionStages: test.stages},
			"GET /v1/pools": api.Page[api.Pool]{Items: []api.Pool{
				{Name: "web/db", Slots: 1, Stages: &live}, {Name: "web/all", Slots: 1, Stages: &[]string{"prod"}},
			}}})
		_, _, errs := r.run("deploy", file(t, test.text))
		require.Equal(t, test.asks, strings.Contains(errs, "--yes"), "%v: %s", test, errs)
		require.Equal(t, test.asks, r.lastWrite() == "", test)
	}
}

func TestDeploy_SendsFilesAndPoolsInOneRequest(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/pools": api.Page[api.Pool]{},
		"POST /v1/deploy-groups": api.WrittenGroup{Changed: true,
			DeployGroup: api.DeployGroup{State: api.DeploySucceeded, Failures: []string{"it is still broken"}}}})
	code, _, errs := r.run("deploy", file(t, serviceIn("b")), file(t, serviceIn("a")),
		file(t, "pool: web/db\nslots: 2"))
	require.Regexp(t, `web/b/hello.*web/a/hello.*"pools":{"web/db":{"slots":2`, r.lastWrite())
	require.Equal(t, exit.DeployFailed, code)
	require.Contains(t, errs, "it is still broken")
}

func TestJobStatus_IsTheSameInAllCommands(t *testing.T) {
	t.Parallel()
	const job = "web/devel/hello"
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Job: job, Kind: api.KindBatch, State: "idle", Health: "failed",
			Spec: &api.Spec{}},
		"GET " + helloPath + "/tasks": api.Page[api.Task]{}, "GET /v1/jobs": api.Page[api.Job]{},
		"GET " + helloPath + "/runs": api.Page[api.Run]{Items: []api.Run{{ID: "r-1", State: "waiting"}}},
	})
	output := func(command string) string {
		code, out, errs := r.run(append(strings.Fields(command), job)...)
		require.Zero(t, code, errs)
		return out
	}
	for _, command := range []string{"job list", "status", "explain"} {
		require.Regexp(t, job+" .*failed", output(command))
	}
	require.NotContains(t, output("job list --attention"), job)
	require.NotContains(t, output("run list"), "ago", "the run has not begun")
}

func TestRestart_OfAJobThatStopsFirst(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/instances/0/restart": api.Written{Changed: true, Task: "t-1"},
		"GET /v1/tasks/t-1":                          api.Task{Job: "web/devel/hello", State: "running"},
		"GET " + helloPath:                           api.Job{Spec: &api.Spec{Update: &api.Update{StopFirst: true}}},
	})
	_, out, errs := r.run("restart", "web/devel/hello/0")
	require.Contains(t, out, "its task has to stop first", errs)
}
