package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
)

const imageJob = "job: a/b/c\nkind: service\nimage: app:1\nresources: {cpus: 1, memory: 1GiB}\n"

// loadWith loads a job file next to other files.
func loadWith(t *testing.T, job string, others map[string]string) (api.Spec, error) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "job.yaml"), []byte(job), 0o600))
	for name, text := range others {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	jobs, err := config.Load(filepath.Join(dir, "job.yaml"), config.Options{})
	if err != nil {
		return api.Spec{}, err
	}
	return jobs[0].Spec, nil
}

func TestFiles_KeepTheirBytes(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "a\r\nb\r\n", "\ufeffa", "caf\xe9\n", "\xff\xfea\x00", "${stage} ${HOME} $$ $(PORT) $${x}\n", " \ta\n\n\n",
		strings.Repeat("x", api.MaxConfigFile),
	} {
		spec, err := loadWith(t, imageJob+"extends: lib/base.yaml",
			map[string]string{"lib/base.yaml": "files: {/etc/a.conf: {from: a.conf}}", "lib/a.conf": text})
		require.NoError(t, err)
		require.Equal(t, text, string(spec.Files["/etc/a.conf"].Render(nil)))

		rendered, err := config.Render(config.Job{Spec: spec})
		require.NoError(t, err)
		again, err := loadWith(t, rendered, nil)
		require.NoError(t, err)
		require.Equal(t, spec, again)
	}
}

func TestFiles_FillInOnlyPerigeesVariables(t *testing.T) {
	t.Parallel()
	spec, err := loadWith(t, imageJob+`ports: {http: 80, dns: 53/udp, admin: {}}
files:
  a:
    template: true
    mode: 0755
    content: ${name} $(PORT) $(PERIGEE_HOST_PORT_HTTP) $(PORT_ADMIN) $(PERIGEE_INSTANCE) $(date) ${HOME} $$`, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"http", "dns", "admin"}, spec.Ports)
	require.Equal(t, api.PortMapping{Container: 53, Protocol: api.ProtocolUDP}, spec.PortMappings["dns"])
	d := api.Definition{Spec: spec, Instance: 3, Ports: map[string]uint32{"http": 31000, "dns": 31001, "admin": 31002}}
	require.Equal(t, "c 80 31000 31002 3 $(date) ${HOME} $$", string(spec.Files["a"].Render(d.Variables("/"))))
	require.EqualValues(t, 0o755, spec.Files["a"].Perm())
}

func TestFiles_StayInsideARepository(t *testing.T) {
	t.Parallel()
	root, outside := t.TempDir(), filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(outside, []byte("private"), 0o600))
	require.NoError(t, os.Symlink(outside, filepath.Join(root, "link")))
	for _, from := range []string{outside, "link", "../002/key"} {
		job := imageJob + "files: {a: {from: " + from + "}}"
		require.NoError(t, os.WriteFile(filepath.Join(root, "job.yaml"), []byte(job), 0o600))
		_, err := config.Checkout{Root: root}.Read(t.Context())
		require.ErrorContains(t, err, "is outside of the repository")
	}
}

func TestContainerFields_Errors(t *testing.T) {
	t.Parallel()
	others := map[string]string{"large": strings.Repeat("x", api.MaxConfigFile+1), "binary": "\xff"}
	for _, c := range [][2]string{
		{"ports: {http: 65536}", "ports.http.container: is 65536"},
		{"ports: {http: '8080:80'}", "ports.http.container: wants a whole number"},
		{"ports: {http: 80/sctp}", "it must be tcp, udp or tcp+udp"},
		{"ports: {http: 80}\nnetwork: host", "write {host: 80} for a fixed port"},
		{"ports: {a: {host: 80}, b: {host: 80}}", "80 is the fixed port of a too"},
		{"ports: {a: 53/udp}\nhealth: {tcp: {port: a}}", "needs a TCP port"},
		{"network: backend", "to join a Docker or CNI network, set network_name"},
		{"network_name: host", "is a network mode"},
		{"network_name: 'container:db'", "is not the name of a network"},
		{"network_name: backend\nnetwork: host", "it implies network: bridge"},
		{"ports: [a]\nnetwork: none", "nothing outside the task can reach it"},
		{"network: none\ncapabilities: [sys_admin]", "could leave network: none"},
		{"ports: [a]\nhealth: {http: {port: a, headers: {X: \"a\\r\\nb\"}}}", "must not have line breaks"},
		{"files: {a: {from: large}}", "is larger than 96KiB"},
		{"files: {a: {from: missing}}", "missing cannot be read"},
		{"files: {a: {from: binary, content: x}}", "leave out one of them"},
		{"files: {a: {from: binary, template: true}}", "needs UTF-8 text"},
		{"files: {a: {content: $(PORT_HTTP), template: true}}", "have no such variable"},
		{"files: {../a: x}", "is not the path of a file"},
		{"files: {a: x, a/b: x}", "is inside a, which is a file"},
		{"files: {logs/stdout: x}", "is reserved"},
		{"files: {/srv/a: x}\nvolumes: [{host: /srv, path: /srv}]", "is in a directory of the agent"},
		{"ulimits: {nofile: {soft: 2, hard: 1}}", "is more than the hard limit"},
		{"env_templates: {A: $(PERIGEE_INSTANCE+2)}", "have no such variable"},
		{"env_templates: {PERIGEE_JOB: x}", "is reserved"},
		{"env_templates: {A: x}\nenv: {A: y}", "is set by env or secrets too"},
		{"env_templates: {A: " + strings.Repeat("$(agent.a)", 2001) + "}", "has too many placeholders"},
		{`constraints: ['host =~ "(?!a)"']`, "unsupported Perl syntax"},
		{`constraints: ['host =~ "(ab{30}c{30}){30}"']`, "has more than 1000 characters and operators"},
		{`constraints: ['host =~ "a{501}"', 'host !~ "b{500}"']`, "more than 1000 characters and operators together"},
		{"variables: {v: {default: a, pattern: '" + strings.Repeat("a{1000}", 21) + "'}}", "more than 20000 characters and operators"},
		{"variables: {v: {pattern: 'a{1000}', default: " + strings.Repeat("a", 100_001) + "}}", "can check 100000"},
		{"ulimits: {rtprio: 99}", "is not known"},
		{"extra_hosts: {db: somewhere}", "is not an IP address"},
		{"devices: ['/dev/a:/b']", "is not the path of a device"},
	} {
		_, err := loadWith(t, imageJob+c[0], others)
		require.ErrorContains(t, err, c[1], c[0])
	}
}

func TestFiles_HideSecrets(t *testing.T) {
	t.Parallel()
	spec, err := loadWith(t, imageJob+"files: {a: 'password=hunter22', b: {base64: aHVudGVyMjI=}}", nil)
	require.NoError(t, err)
	require.NotRegexp(t, "hunter22|aHVudGVyMjI", fmt.Sprint(spec.WithoutSecrets().Files, api.Diff(api.Spec{}, spec)))
	require.Len(t, spec.WithoutSecrets().Validate(), 2, "a masked spec cannot be deployed")
}

func TestUnknownKind_IsTheOnlyError(t *testing.T) {
	t.Parallel()
	_, err := loadWith(t, "job: a/b/c\nkind: Workflow\ntasks: {a: {run: a/b/d}}", nil)
	var invalid *config.Error
	require.ErrorAs(t, err, &invalid)
	require.Len(t, invalid.Problems, 1)
	require.Equal(t, "kind", invalid.Problems[0].Path)
}

func TestVariablesThatStayText_GetWarnings(t *testing.T) {
	t.Parallel()
	spec, err := loadWith(t, imageJob+"ports: [http]\nenv: {A: $(PORT)}\n"+
		"args: [--port=$PORT_HTTP, $(PORT_HTTP), $$PORT, 'serve $PORT']", nil)
	require.NoError(t, err)
	require.Equal(t, []string{"args[0] has $PORT_HTTP, but no shell expands args: write $(PORT_HTTP)",
		"env.A has $(PORT), which stays as it is: move it to env_templates"}, spec.Warnings())
}

func TestFiles_KeepTheExecutableBit(t *testing.T) {
	t.Parallel()
	script := filepath.Join(t.TempDir(), "init.sh")
	require.NoError(t, os.WriteFile(script, []byte("true"), 0o700))
	spec, err := loadWith(t, imageJob+fmt.Sprintf("files: {a: {from: %q}, b: {from: %[1]q, mode: 600}}", script), nil)
	require.NoError(t, err)
	require.EqualValues(t, 0o755, spec.Files["a"].Perm())
	require.EqualValues(t, 0o600, spec.Files["b"].Perm())
}
