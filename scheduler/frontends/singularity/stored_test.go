package singularity

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	report "github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

func storedSpec(t *testing.T, deploy string) (s *api.Spec, fits bool) {
	d, err := migrate.ParseDeploy([]byte(deploy))
	require.NoError(t, err)
	s = &api.Spec{Job: "a/b/c", Kind: api.KindBatch}
	d.Apply(&report.Job{Spec: s}, migrate.Target{Request: new(migrate.Request)})
	fits = storeDeploy(s, d)
	require.Empty(t, s.Validate())
	return s, fits
}

func TestStoreDeploy_ShowsSecretsOnlyToDeployers(t *testing.T) {
	t.Parallel()
	const sent = `{"id": "1", "command": "run it", "arguments": ["--password", "hunter2"], "version": "…",
		"env": {"DB_PASSWORD": "hunter2", "API_KEY": "hunter2${TASK_HOST}"}, "metadata": {"token": "hunter2", "a": "b"},
		"executorData": {"embeddedArtifacts": [{"filename": "f", "content": "cGFzc3dvcmQ9aHVudGVyMg=="}]},
		"containerInfo": {"docker": {"image": "a", "dockerParameters": [{"key": "env", "value": "PASS=a hunter2"}]}}}`
	s, _ := storedSpec(t, sent)
	require.JSONEq(t, sent, string(toJSON(loadDeploy(s))))
	masked := s.WithoutSecrets()
	seen := string(toJSON([]any{masked, loadDeploy(&masked)}))
	require.NotRegexp(t, "hunter2|aHVudGVy", seen)
	require.Contains(t, seen, `"a":"b"`)
	s.Command = "from a job file"
	require.Nil(t, loadDeploy(s))
}

// Singularity's API has no field for resources.max, so a job file sets it.
func TestDeploy_KeepsMaxResources(t *testing.T) {
	t.Parallel()
	s, _ := storedSpec(t, `{"command": "run", "resources": {"cpus": 1, "memoryMb": 64}}`)
	s.Resources.Max = api.MaxResources{CPUs: 4, Memory: api.GiB}
	require.NotNil(t, loadDeploy(s))
	d, err := migrate.ParseDeploy([]byte(`{"command": "run", "resources": {"cpus": 2, "memoryMb": 2048}}`))
	require.NoError(t, err)
	j := &report.Job{Spec: s}
	d.Apply(j, migrate.Target{Request: new(migrate.Request)})
	require.Equal(t, api.Resources{CPUs: 2, Memory: 2 * api.GiB, Max: api.MaxResources{CPUs: 4, Memory: 2 * api.GiB}},
		s.Resources)
	require.Contains(t, fmt.Sprint(j.Notes), "resources.max.memory is raised from 1GiB to 2GiB")
}

func TestNewRun_Resources(t *testing.T) {
	t.Parallel()
	s, _ := storedSpec(t, `{"command": "run", "resources": {"cpus": 4, "memoryMb": 64}}`)
	c := &call{Request: new(http.Request)}
	run, err := c.newRun(s, &runBody{Resources: resources{CPUs: 3.5, Disk: 1024}})
	require.NoError(t, err)
	require.Equal(t, "cpus=3.5", run.Resources.String())
	require.Contains(t, fmt.Sprint(c.notes), "resources.diskMb is ignored")
	require.Equal(t, map[string]string{"DEPLOY_CPUS": "3"},
		RunVariables(map[string]string{migrate.RequestLabel: "R"}, run.Resources))
	require.Nil(t, RunVariables(nil, run.Resources))

	_, err = c.newRun(s, &runBody{Resources: resources{Memory: 1e30}})
	require.ErrorContains(t, err, "resources.memoryMb is 1e+30, which is out of range")
	d, err := migrate.ParseDeploy([]byte(`{"command": "run", "resources": {"cpus": 1, "memoryMb": 1e30}}`))
	require.NoError(t, err)
	j := &report.Job{Spec: s}
	d.Apply(j, migrate.Target{Request: new(migrate.Request)})
	require.ErrorContains(t, c.review(nil, j.Notes...), "resources.memoryMb: is 1e+30, which is out of range")
}

func TestStoreDeploy_Limit(t *testing.T) {
	t.Parallel()
	for kib, want := range map[int]bool{23: true, 24: false} {
		s, fits := storedSpec(t, `{"command": "run", "version": "`+strings.Repeat("é", kib*512)+`"}`)
		require.Equal(t, want, fits)
		require.Equal(t, want, loadDeploy(s) != nil)
	}
}

func TestRunSchema_EachField(t *testing.T) {
	t.Parallel()
	examples := map[string]schematest.Example{"commandLineArgs": {Value: `["x"]`}}
	for _, name := range []string{"cpus", "memoryMb", "diskMb", "numPorts"} {
		examples["resources."+name] = schematest.Example{Value: "2"}
	}
	schematest.EachField(t, migrate.RunSchema, "{}", examples, func(t *testing.T, sent []byte) []*report.Job {
		var body runBody
		doc, err := migrate.Decode(sent, migrate.RunSchema, &body)
		require.NoError(t, err)
		j := &report.Job{Spec: &api.Spec{Command: "run", Ports: []string{"a", "b"},
			Resources: api.Resources{CPUs: 1000, Memory: api.TiB, Disk: api.TiB}}}
		acceptArguments(j.Spec)
		run, err := (&call{Request: new(http.Request)}).newRun(j.Spec, &body)
		require.NoError(t, err)
		j.Spec.Command = string(toJSON(run)) // EachField compares specs
		j.AddFindings(doc.Findings)
		return []*report.Job{j}
	})
}
