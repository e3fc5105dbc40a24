package marathon

import (
	"flag"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

var _ = flag.Bool("update", false, "write the tables of the manual")

var options = Options{Scope: "shop/prod", Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}

func tryImport(text string) ([]*migrate.Job, error) {
	doc, err := parse("app.json", []byte(text))
	if err != nil {
		return nil, err
	}
	jobs, _, err := Translate([]Document{doc}, options)
	return jobs, err
}

const (
	someSecrets = `"secrets": {"KEY": {"source": "a"}, "x": {"source": "b"}}`
	someVolumes = `"volumes": [{"containerPath": "/a", "hostPath": "/b"}]`
	someDocker  = `"image": "i", "parameters": [{"key": "user", "value": "u"}]`
	someFiles   = `[{"uri": "https://example.com/a.tgz"}]`
	someEnv     = `{"S": {"secret": "KEY"}}`
)

var formats = []struct {
	name         string
	schema       migrate.Schema
	base, parent string
}{
	{"apps", appSchema, `{"id": "a", "instances": 4, "env": ` + someEnv + `, "fetch": ` + someFiles + `, ` +
		someSecrets + `, "container": {"docker": {` + someDocker + `}, ` + someVolumes + `}}`, "[]"},
	{"groups", groupSchema, `{"id": "g", "apps": [{"id": "a", "cmd": "c"}]}`, "[]"},
	{"pods", podSchema, `{"id": "p", "environment": ` + someEnv + `, ` + someSecrets + `,
		"volumes": [{"name": "v", "host": "/h"}], "networks": [{"mode": "host"}],
		"scheduling": {"placement": {"constraints": [{"fieldName": "f", "operator": "IS", "value": "v"}]}},
		"containers": [{"name": "c", "image": {"id": "i"}, "endpoints": [{"name": "e"}, {"name": "x"}],
		"artifacts": ` + someFiles + `, "volumeMounts": [{"name": "v", "mountPath": "/m"}]}]}`, "[]"},
	{"Chronos jobs", chronosSchema, `{"name": "a", "command": "c", "schedule": "R/2020-01-01T02:00:00Z/P1D",
		"environmentVariables": [{"name": "A", "value": "a"}], "fetch": ` + someFiles + `,
		"container": {` + someDocker + `, ` + someVolumes + `}}`, `{"name": "x", "command": "c"}`},
	{"Metronome jobs", metronomeSchema, `{"id": "a", "schedules": [{"cron": "0 2 * * *"}], "run": {
		"placement": {"constraints": [{"attribute": "f", "operator": "IS", "value": "v"}]}, "env": ` + someEnv + `,
		"artifacts": ` + someFiles + `, "docker": {` + someDocker + `}, ` + someVolumes + `, ` + someSecrets + `}}`,
		`{"id": "x", "run": {"cmd": "c"}}`},
}

// exampleValues has a value for the paths that end in a pattern. The first match counts.
var exampleValues = [][2]string{
	{`portIndex`, `1`}, {`Capacity`, `0.5`}, {`delaySeconds`, `500`},
	{`persistent.type`, `"mount"`}, {`persistent.size`, `7`},
	{`Seconds|cpus|mem|disk|gpus|instances|[pP]ort|number|Size|Failures|Factor|backoff|Delay|retries|Time`, `7`},
	{`extract|^shell|enabled`, `false`},
	{`ResourceRoles`, `["x"]`}, {`enforceRole`, `true`},
	{`executable|privileged|requirePorts|Entrypoint|readOnly|concurrent|softError|disabled|highPriority`, `true`},
	{`labels`, `{"a": "b"}`}, {`args|argv|arguments|uris|parents`, `["x"]`}, {`^ports`, `[7]`},
	{`networks...mode`, `"container/bridge"`}, {`mode`, `"RO"`}, {`network`, `"BRIDGE"`}, {`type`, `"MESOS"`},
	{`Checks...protocol|scheme`, `"HTTPS"`}, {`protocol`, `"udp"`}, {`operator`, `"LIKE"`},
	{`constraints`, `[["a", "LIKE", "b"]]`}, {`unreachableStrategy`, `"disabled"`}, {`Path|host`, `"/x"`},
	{`apps`, `[{"id": "b", "cmd": "c"}]`}, {`pods`, `[{"id": "p", "containers": [{"name": "c"}]}]`},
	{`^groups`, `[{"id": "h", "apps": [{"id": "b", "cmd": "c"}]}]`}, {`schedule`, `"R//PT1H"`}, {`epsilon`, `"PT5M"`},
	{`[zZ]one`, `"Asia/Tokyo"`}, {`cron`, `"0 3 * * *"`}, {`Policy`, `"FORBID"`}, {`policy`, `"ON_FAILURE"`},
}

// exampleContexts has the fields that a path needs, by a pattern for "format:path".
var exampleContexts = [][3]string{
	{`apps:user|:runAsUser`, "container.type", `"MESOS"`},
	{`:run.(user|ucr)`, "run.docker", `null`},
	{`apps:.*portMappings|endpoints`, "networks", `[{"mode": "container/bridge"}]`},
	{`:container.portMappings`, "container.portMappings", `[{}]`},
	{`docker.portMappings`, "container.docker.portMappings", `[{}]`},
	{`apps:.*persistent`, "container.volumes[].persistent", `{"size": 1}`},
	{`pods:.*persistent`, "volumes[].persistent", `{"size": 1}`},
	{`:networks...name`, "networks", `[{"mode": "container"}]`},
	{`run.networks...name`, "run.networks", `[{"mode": "container"}]`},
	{`Chronos jobs:.*(networkName|Infos...name)`, "container.network", `"USER"`},
	{`discovery`, "ipAddress.discovery.ports", `[{}]`},
	{`Checks|requirePorts|portDefinitions`, "portDefinitions", `[{"name": "http-api", "port": 80}, {"name": "x"}]`},
	{`healthChecks`, "healthChecks", `[{"protocol": "MESOS_HTTP"}]`},
	{`command.value`, "healthChecks", `[{"protocol": "COMMAND"}]`},
	{`readinessChecks`, "readinessChecks", `[{}]`},
	{`healthCheck\.`, "containers[].healthCheck", `{"http": {"endpoint": "e"}}`},
	{`healthCheck.tcp`, "containers[].healthCheck", `{"tcp": {"endpoint": "e"}}`},
	{`overrideEntrypoint`, "containers[].exec.command.argv", `["a"]`},
}

func exampleOf(format, path string) schematest.Example {
	e := schematest.Example{With: map[string]string{}}
	for _, v := range exampleValues {
		if e.Value == "" && regexp.MustCompile("("+v[0]+")$").MatchString(path) {
			e.Value = v[1]
		}
	}
	for _, c := range exampleContexts {
		if regexp.MustCompile(c[0]).MatchString(format + ":" + path) {
			e.With[c[1]] = c[2]
		}
	}
	return e
}

func TestSchemas_EachFieldChangesTheJobOrIsReported(t *testing.T) {
	t.Parallel()
	for _, format := range formats {
		t.Run(format.name, func(t *testing.T) {
			examples := map[string]schematest.Example{}
			for _, f := range format.schema {
				examples[f.Path] = exampleOf(format.name, f.Path)
			}
			schematest.EachField(t, format.schema, format.base, examples, func(t *testing.T, v []byte) []*migrate.Job {
				jobs, err := tryImport("[" + strings.Join([]string{string(v), format.parent}, ",") + "]")
				require.NoError(t, err)
				return jobs
			})
		})
	}
}

func TestSchemas_AreInTheManual(t *testing.T) {
	t.Parallel()
	for _, format := range formats {
		schematest.InManual(t, "marathon", format.name, format.schema)
	}
}
