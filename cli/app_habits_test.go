package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// newSampleAPI returns a fake scheduler with a service, a batch job, two agents, and a task on one of them.
func newSampleAPI(t *testing.T) *fakeAPI {
	now := time.Now()
	service := api.Job{
		Job:       "web/prod/shop",
		Kind:      api.KindService,
		State:     "running",
		Instances: 1,
		CreatedAt: now,
		UpdatedAt: now,
		Revision:  7,
	}
	batch := api.Job{Job: "web/prod/sum", Kind: api.KindBatch, State: "idle", CreatedAt: now, UpdatedAt: now}
	instance := 0
	task := api.Task{
		ID: "t-1", Job: service.Job, Instance: &instance, State: "running", Host: "10.0.0.7", Agent: "S7", Deploy: 3,
		Attempt: 2, CreatedAt: now,
	}
	tasks := api.Page[api.Task]{Items: []api.Task{task}}
	return newFakeAPI(t, map[string]any{
		"GET /v1/jobs":                    api.Page[api.Job]{Items: []api.Job{service, batch}},
		"GET /v1/jobs/web/prod/shop":      service,
		"GET /v1/jobs/web/prod/sum":       batch,
		"GET /v1/jobs/web/prod/shop/runs": api.Page[api.Run]{},
		"GET /v1/tasks":                   tasks, "GET /v1/jobs/web/prod/shop/tasks": tasks,
		"GET /v1/agents": api.Page[api.Agent]{Items: []api.Agent{
			{ID: "S6", Host: "10.0.0.6"}, {
				ID: "S7", Host: "10.0.0.7", Attributes: map[string]string{"rack": "r2"}, Tasks: 1,
			}}},
	})
}

// TestForeignCommands checks that commands from other schedulers do what their users expect.
func TestForeignCommands(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t,
		os.WriteFile(file, []byte("job: a/b/c\nkind: service\ncommand: x\nresources: {cpus: 1, memory: 64MiB}\n"),
			0o644))
	r := newSampleAPI(t)
	for _, c := range []struct{ typed, shown string }{
		{"--version", "perigee "},
		{"list", "web/prod/shop"}, {"ls", "web/prod/sum"},
		{"job list web/prod/sum", "web/prod/sum"},
		{"job list -o wide", "REVISION"},
		{"ps", "t-1"}, {"task list web/prod/shop -o wide", "S7"},
		{"nodes", "10.0.0.6"}, {"agent show 10.0.0.7", "rack=r2"}, {"agent show S7", "t-1"},
		{"describe web/prod/shop", "RESTARTS"},
		{"validate -f " + file, "a/b/c"}, {"render -f " + file, "a/b/c"},
		{"run list web/prod/shop", "perigee task list web/prod/shop"},
	} {
		code, out, errs := r.run(strings.Fields(c.typed)...)
		require.Zero(t, code, "%s: %s", c.typed, errs)
		require.Contains(t, out, c.shown, c.typed)
	}
	_, out, _ := r.run("job", "list", "web/prod/sum")
	require.NotContains(t, out, "shop", "one job was requested")

	for _, verb := range []string{"apply", "delete", "rm"} {
		code, out, _ := r.run(verb, "--help")
		require.Zero(t, code)
		require.Regexp(t, "perigee (deploy|rm) ", out, verb)
	}
}

// TestForeignCommands_SuggestExistingCommands checks that advice about ambiguous commands only mentions commands
// that exist.
func TestForeignCommands_SuggestExistingCommands(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	for verb := range foreignCommands {
		code, _, errs := r.run(verb, "x", "--force")
		require.Equal(t, exit.Usage, code, verb)
		commands := 0
		for _, offered := range strings.Split(errs, "`perigee ")[1:] {
			if strings.HasPrefix(offered, verb+"`") {
				continue // this says that the command does not exist
			}
			commands++
			words := strings.Fields(strings.Split(offered, "`")[0])
			code, out, _ := r.run(words[0], "--help")
			require.Zero(t, code, "%s offers %s", verb, words[0])
			require.Contains(t, out, "perigee "+words[0], "%s offers %s", verb, words[0])
		}
		require.NotZero(t, commands, errs)
	}
}

// TestAdvice_FitsTheKindOfJob checks that no message recommends a command that would be rejected.
func TestAdvice_FitsTheKindOfJob(t *testing.T) {
	t.Parallel()
	r := newSampleAPI(t)
	for command, advice := range map[string]string{
		"restart web/prod/shop":  "`perigee bounce web/prod/shop` replaces all",
		"restart web/prod/sum":   "`perigee run web/prod/sum` starts one",
		"kill web/prod/shop":     "`perigee pause web/prod/shop --tasks` stops all",
		"kill web/prod/sum":      "`perigee run list web/prod/sum` lists them",
		"task show web/prod/sum": "`perigee run list web/prod/sum` lists them",
	} {
		code, _, errs := r.run(strings.Fields(command)...)
		require.Equal(t, exit.Usage, code, command)
		require.Contains(t, errs, advice, command)
	}
}

// TestOutput_YAMLMatchesJSON checks that YAML and JSON output are equivalent, even for text with
// terminal control characters.
func TestOutput_YAMLMatchesJSON(t *testing.T) {
	t.Parallel()
	jobs := []api.Job{{Job: "web/prod/shop", Kind: api.KindService, Revision: 1 << 60, PauseReason: "yes"},
		{Job: "web/prod/sum", PauseReason: "\x1b[2J a: \u202e'b' 👩\n- c\n", State: "007"}}
	r := newFakeAPI(t, map[string]any{"GET /v1/jobs": api.Page[api.Job]{Items: jobs}})
	_, asJSON, _ := r.run("job", "list", "-o", "json")
	code, asYAML, errs := r.run("job", "list", "-o", "yaml")
	require.Zero(t, code, errs)
	require.Contains(t, asYAML, "- job: web/prod/shop\n  kind: service\n")
	require.NotContains(t, asYAML, "\x1b")
	require.NotContains(t, asYAML, "\u202e")
	var want, got any
	require.NoError(t, yaml.Unmarshal([]byte(asJSON), &want))
	require.NoError(t, yaml.Unmarshal([]byte(asYAML), &got))
	require.Equal(t, want, got)
	require.True(t, json.Valid([]byte(asJSON)))
}
