package aurora

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

// importWith imports baseJob with one more field. It returns the subjects of the notes that need attention, including
// those on an invalid job file.
func importWith(t *testing.T, path, value string) (s *api.Spec, open []string) {
	t.Helper()
	jobs := translateClientJob(t, schematest.Set(t, []byte(baseJob), path, value))
	_, err := migrate.Write(t.TempDir(), "Aurora", jobs)
	require.NoError(t, err)
	for _, n := range jobs[0].Notes {
		if n.Urgency <= migrate.Decide {
			open = append(open, n.Subject)
		}
	}
	return jobs[0].Spec, open
}

func TestTranslate_Ports(t *testing.T) {
	t.Parallel()
	s, open := importWith(t, "health_check_config.health_checker.shell.shell_command", `"ask {{thermos.ports[ui]}}"`)
	require.Equal(t, "ask $PORT_UI", s.Health.Command.Command)
	require.Contains(t, s.Ports, "ui")
	require.Equal(t, []string{"{{thermos.ports[ui]}}"}, open)

	s, open = importWith(t, "announce.portmap", `{"aurora": "http", "http": "8080", "health": "http"}`)
	require.Equal(t, "./run 8080 8080", s.Command)
	require.Equal(t, map[string]api.PortMapping{"http": {Host: 8080}}, s.PortMappings)
	require.Equal(t, "http", s.Health.HTTP.Port)
	require.Equal(t, []string{"port http", "announce", "portmap"}, open)
}

func TestTranslate_ReportsTemplatesOutsideCommands(t *testing.T) {
	t.Parallel()
	_, open := importWith(t, "health_check_config.health_checker.http.endpoint", `"/{{mesos.instance}}"`)
	require.Contains(t, open, "{{mesos.instance}}")
}

func TestTranslate_KeepsTheTimeToShutDown(t *testing.T) {
	t.Parallel()
	s, open := importWith(t, "lifecycle.http", `{"graceful_shutdown_wait_secs": 60, "shutdown_wait_secs": 20}`)
	require.Equal(t, seconds(110), *s.Stop.Grace)
	require.Equal(t, []string{"lifecycle"}, open)
}

func TestTranslate_ImageWithoutExecutor(t *testing.T) {
	t.Parallel()
	j := translateConfiguration(t, schematest.Set(t, []byte(baseConfiguration), "taskConfig", `{"isService": true,
		"container": {"docker": {"image": "a"}}, "numCpus": 1, "resources": [{"numCpus": 1}, {"ramMb": 64}]}`))[0]
	require.Empty(t, j.Spec.Validate())
	require.Empty(t, j.Spec.User)
	require.Equal(t, api.Resources{CPUs: 1, Memory: 64 * api.MiB}, j.Spec.Resources)
	for _, n := range j.Notes {
		require.Greater(t, n.Urgency, migrate.Decide, n)
	}
}

func importDocker(t *testing.T, parameters string) (*api.Spec, []string) {
	t.Helper()
	var all []string
	for p := range strings.FieldsSeq("user=app " + parameters) {
		name, value, _ := strings.Cut(p, "=")
		all = append(all, fmt.Sprintf(`{"name": %q, "value": %q}`, name, value))
	}
	return importWith(t, "container", `{"image": "a:1", "parameters": [`+strings.Join(all, ",")+`]}`)
}

func TestDockerParameters(t *testing.T) {
	t.Parallel()
	s, open := importDocker(t, `publish=31080:80 publish=53 publish=53/udp net=bridge env=A=b=c label=a=b shm-size=1g
		add-host=db:10.0.0.1 cap-add=NET_RAW device=/dev/fuse privileged=true read-only=true ulimit=nofile=1024:2048`)
	require.Equal(t, []string{"docker parameter publish", "privileges"}, open)
	want, _ := importDocker(t, "")
	want.Network, want.Ports = api.NetworkBridge, append(want.Ports, "port-80", "port-53")
	want.PortMappings = map[string]api.PortMapping{
		"port-80": {Container: 80, Host: 31080}, "port-53": {Container: 53, Protocol: api.ProtocolBoth},
	}
	want.Env, want.Labels = map[string]string{"A": "b=c"}, map[string]string{"a": "b"}
	want.ShmSize, want.ExtraHosts = 1<<30, map[string]string{"db": "10.0.0.1"}
	want.Capabilities, want.Devices = []string{"NET_RAW"}, []string{"/dev/fuse"}
	want.Privileged, want.ReadOnlyRoot = true, true
	want.Ulimits = map[string]api.Ulimit{"nofile": {Soft: new(1024), Hard: new(2048)}}
	require.Equal(t, want, s)

	s, _ = importDocker(t, "net=none h=db")
	require.Equal(t, "db", s.Hostname)
	require.Equal(t, ".", s.Workdir)
	require.Equal(t, api.NetworkNone, s.Network)

	s, _ = importDocker(t, "net=backend")
	require.Equal(t, "backend", s.NetworkName)
}

func TestTranslate_RoleRootNeedsADecision(t *testing.T) {
	t.Parallel()
	s, open := importWith(t, "role", `"root"`)
	require.Equal(t, "root", s.User)
	require.Contains(t, open, "user")
}

func TestDockerParameters_AreReportedIfLeftOut(t *testing.T) {
	t.Parallel()
	want, _ := importDocker(t, "net=bridge")
	for p := range strings.FieldsSeq(`net=container:a publish=127.0.0.1:80:80 publish=80-90 env=A volume=data:/data
		pid=host device=/dev/a:/dev/b ulimit=nofile shm-size=big privileged=maybe`) {
		s, open := importDocker(t, "net=bridge "+p)
		name, _, _ := strings.Cut(p, "=")
		require.Equal(t, []string{"docker parameter " + name}, open)
		require.Equal(t, want, s, p)
	}
}
