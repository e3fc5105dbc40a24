package aurora

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate/aurora/auroratest"
)

// taskOf returns the spec of a task with processes in an order.
func taskOf(t *testing.T, kind api.Kind, order [][]string, processes ...auroratest.Object) (*api.Spec, []string) {
	t.Helper()
	constraints := []auroratest.Object{}
	for _, names := range order {
		constraints = append(constraints, auroratest.Object{"order": names})
	}
	text, err := json.Marshal(auroratest.Object{"processes": processes, "constraints": constraints})
	require.NoError(t, err)
	var k task
	require.NoError(t, json.Unmarshal(text, &k))
	tr := newTestTranslator(kind)
	tr.task.MaxFailures = 1
	tr.setProcesses(k)
	tr.Spec.Job, tr.Spec.Resources = "a/b/c", api.Resources{CPUs: 1, Memory: api.MiB}
	for i := range tr.Spec.Artifacts {
		tr.Spec.Artifacts[i].SHA256 = api.Digest(nil)
	}
	require.Empty(t, tr.Spec.Validate())
	var notes []string
	for _, n := range tr.Notes {
		notes = append(notes, n.Subject)
	}
	return tr.Spec, notes
}

func TestProcesses_BecomeSetupSidecarsAndHooks(t *testing.T) {
	t.Parallel()
	process := auroratest.Process
	s, notes := taskOf(t, api.KindBatch, [][]string{{"fetch", "train"}, {"save", "mail"}},
		process("mail", "./mail", "final", true, "max_failures", 3), process("save", "./save", "final", true),
		process("fetch", "./fetch", "max_failures", 5, "min_duration", 10),
		process("proxy", "./proxy", "daemon", true, "ephemeral", true, "max_failures", 0),
		process("Watch_It", "./watch", "daemon", true, "max_failures", 3), process("warm", "./warm", "ephemeral", true),
		process("train", "./train {{thermos.ports[http]}}", "max_failures", 2))
	require.Equal(t, []string{"process Watch_It", "process train"}, notes,
		"the daemon no longer keeps the task alive, and a retry repeats all processes")
	require.Equal(t, []api.Sidecar{
		{Name: "proxy", Command: "./proxy"},
		{Name: "watch-it", Command: "./watch", Retries: new(2)},
		{Name: "warm", Command: "./warm", OnExit: api.ExitLeaves},
		{
			Name:    "fetch",
			Command: "./fetch",
			OnExit:  api.ExitNext,
			Retries: new(4),
			Restart: &api.Restart{Min: seconds(10)},
		},
	}, s.Sidecars)
	require.Equal(t, "./train $PORT_HTTP", s.Command)
	require.Equal(t, 1, s.Retries, "of the run")
	require.Equal(t, []api.Hook{{Name: "save", Command: "./save", Timeout: seconds(30)},
		{Name: "mail", Command: "./mail", Timeout: seconds(30), Retries: 2}}, s.After)
}

func TestProcesses_KeepTheirOrder(t *testing.T) {
	t.Parallel()
	process := auroratest.Process
	s, notes := taskOf(t, api.KindService, [][]string{{"get", "unpack", "migrate", "serve"}},
		process("serve", "./serve {{thermos.ports[http]}}"), process("migrate", "./migrate"),
		process("get", "curl -O https://b.example.com/a.pex"), process("unpack", "./unpack"))
	require.Equal(t, []string{"process get"}, notes)
	require.Equal(t, "https://b.example.com/a.pex", s.Artifacts[0].URI)
	require.Equal(t, []string{"./unpack", "./migrate"}, s.Setup)
	require.Equal(t, "./serve $PORT_HTTP", s.Command)

	s, notes = taskOf(t, api.KindService, [][]string{{"write", "daemon"}},
		process("api", "./api {{thermos.ports[http]}}"), process("write", "./write"), process("daemon", "./daemon"))
	require.Equal(t, []string{"process write", "processes"}, notes, "api now waits for write")
	require.Equal(t, "./api $PORT_HTTP", s.Command, "the one with a port")
	require.Equal(t, []string{"./write"}, s.Setup)
	require.Equal(t, []api.Sidecar{{Name: "daemon", Command: "./daemon", OnExit: api.ExitJoins}}, s.Sidecars)

	s, notes = taskOf(t, api.KindBatch, [][]string{{"a", "b"}, {"b", "a"}, {"warm", "run"}}, process("a", "./a"),
		process("b", "./b"), process("warm", "./w", "ephemeral", true), process("run", "./run"))
	require.Equal(t, []string{"order", "order", "order"}, notes,
		"a and b wait for each other, and nothing can wait for an ephemeral process")
	require.Equal(t, "./run", s.Command)
}

func TestProcesses_ReadTheProfileOfThermos(t *testing.T) {
	t.Parallel()
	s, notes := taskOf(t, api.KindService, [][]string{{"env", "run"}},
		auroratest.Process("env", "echo export A=1 > .thermos_profile"), auroratest.Process("run", "./run $A"))
	require.Equal(t, []string{".thermos_profile"}, notes)
	require.Equal(t, []string{"echo export A=1 > .thermos_profile"}, s.Setup)
	require.Equal(t, "test ! -e .thermos_profile || . ./.thermos_profile\n./run $A", s.Command)
}
