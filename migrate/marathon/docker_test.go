package marathon

import (
	"fmt"
	"strings"
	"testing"
)

// dockerWith returns the fields of a Docker container with parameters such as "init=true w=/srv".
func dockerWith(parameters string) string {
	var all []string
	for p := range strings.FieldsSeq(parameters) {
		key, text, _ := strings.Cut(p, "=")
		all = append(all, fmt.Sprintf(`{"key": %q, "value": %q}`, key, text))
	}
	return `{"image": "i", "parameters": [` + strings.Join(all, ",") + `]}`
}

func TestDockerParameters(t *testing.T) {
	t.Parallel()
	for parameters, want := range map[string][]string{
		"":                      {"workdir:image"},
		"w=/srv/ init=true":     {"workdir:/srv,", "init:true"},
		"entrypoint=/tini":      {"entrypoint:[/tini],args:[run]"},
		"stop-signal=3":         {"signal:SIGQUIT"},
		"stop-signal=RTMIN+3":   {"missing ", "parameters[0]"},
		"entrypoint=":           {"entrypoint:[run],workdir"},
		"hostname=db label=a=b": {"hostname:db", "a:b"},
		"cap-drop=all e=a.b=c":  {"drop_capabilities:[ALL]", "a.b:c"},
		"dns=10.0.0.2 dns-search=corp dns-opt=ndots:2": {"dns:{servers:[10.0.0.2],search:[corp],options:[ndots:2]}"},
	} {
		docker := dockerWith(parameters)
		requireImport(t, `{"id": "a", "args": ["run"], "container": {"docker": `+docker+`}}`, want...)
		requireImport(t, `{"id": "a", "run": {"args": ["run"], "docker": `+docker+`}}`, want...)
		requireImport(t, `{"name": "a", "command": "run", "shell": false, "container": `+docker+`}`, want...)
	}
}

func TestDockerHealthCheck(t *testing.T) {
	t.Parallel()
	for _, c := range [][]string{
		{"health-cmd=up health-interval=10s health-start-period=1m", "", "{command:up}", "startup:1m30s"},
		{"health-retries=5", "", "health:{image:true,failures:5}"}, // the rest is the image's
		{"health-cmd=up", `{"protocol": "TCP"}`, "health:{tcp:"},
		{"health-timeout=soon", "", "missing container.docker.parameters[0]"},
	} {
		requireImport(t, `{"id": "a", "healthChecks": [`+c[1]+`], "container": {"docker": `+dockerWith(c[0])+`}}`,
			c[2:]...)
	}
}

func TestPod_NeedsNoShell(t *testing.T) {
	t.Parallel()
	const exec = `"image": {"id": "i"}, "exec": {"overrideEntrypoint": true, "command": {"argv": ["/a", "$(B)"]}}`
	requireImport(t, `{"id": "/p", "environment": {"A": "1"}, "containers": [
		{"name": "a", `+exec+`, "healthCheck": {"exec": {"command": {"argv": ["/up"]}}}},
		{"name": "b", `+exec+`, "environment": {"A": "2", "b.c": "3"}}]}`,
		"entrypoint:[/a,$$(B)]", "args:[/up]", "command:export A=2; exec /a '$(B)'", "b.c:3")
}

func TestPod_SharesAVolumeAtTwoPaths(t *testing.T) {
	t.Parallel()
	const container = `{"name": "c", "image": {"id": "i"}, "volumeMounts": [{"name": "v", "mountPath": %q}]}`
	for _, c := range [][]string{
		{"", "/in", "/out", "volumes:[{path:/in},{path:/out,same_as:/in}]"},
		{`, "persistent": {"size": 5}`, "/in", "/out", "size:5MiB},{path:/out,same_as:/in}]"},
		{"", "in", "/out", "volumes:[{path:/out}]", "ln -s /out in"},
		{"", "in", "a/out", "mkdir -p a ", "ln -s ../in a/out"},
	} {
		requireImport(t, fmt.Sprintf(`{"id": "/p", "volumes": [{"name": "v"%s}], "containers": [`+
			container+","+container+"]}", c[0], c[1], c[2]), c[3:]...)
	}
}

func TestPortVariable_KeepsItsHyphen(t *testing.T) {
	t.Parallel()
	requireImport(t, `{"id": "a", "container": {"docker": {"image": "i"}}, "portDefinitions": [{"name": "a-b"}]}`,
		"PORT_A-B:$(PORT_A_B)")
}
