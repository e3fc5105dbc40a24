package singularity

import (
	"flag"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

var _ = flag.Bool("update", false, "rewrite the tables in the manual")

func TestSchemas_AreInTheManual(t *testing.T) {
	for name, s := range map[string]migrate.Schema{
		"requests": RequestSchema, "deploys": DeploySchema, "runs": RunSchema, "actions": ActionSchema,
	} {
		schematest.InManual(t, "singularity", name, s)
	}
}

// examples gives each field the first value, and all companions, whose pattern matches its path.
func examples(s migrate.Schema, values [][2]string, companions [][3]string) map[string]schematest.Example {
	all := map[string]schematest.Example{}
	for _, f := range s {
		e := schematest.Example{With: map[string]string{}}
		for _, v := range values {
			if e.Value == "" && regexp.MustCompile(v[0]).MatchString(f.Path) {
				e.Value = v[1]
			}
		}
		for _, c := range companions {
			if regexp.MustCompile(c[0]).MatchString(f.Path) {
				e.With[c[1]] = c[2]
			}
		}
		all[f.Path] = e
	}
	return all
}

func TestRequestSchema_EachField(t *testing.T) {
	t.Parallel()
	schematest.EachField(t, RequestSchema, worker, examples(RequestSchema, [][2]string{
		{"requestType", `"RUN_ONCE"`}, {"daemon|loadBalanced", "false"}, {"owners|Affinity", `["x"]`},
		{"^(s|quartzS)chedule$", `"0 1 2 * * ?"`}, {"scheduleType", `"QUARTZ"`}, {"Placement", `"SEPARATE"`},
		{"instances|Retries|Millis|Minimums|Level|maxScale", "7"}, {"Sensitive|skip|bounce", "true"},
	}, [][3]string{{"^schedule|quartz|Retries|TimeLimit", "schedule", `"0 0 9 ? * 2"`}}),
		func(t *testing.T, object []byte) []*migrate.Job {
			return []*migrate.Job{translate(t, string(object), `{"loadBalancerGroups": ["a"]}`)}
		})
}

func TestDeploySchema_EachField(t *testing.T) {
	t.Parallel()
	const base = `{"requestId": "a", "command": "run", "resources": {"numPorts": 3}, "loadBalancerGroups": ["a"]}`
	schematest.EachField(t, DeploySchema, base, examples(DeploySchema, [][2]string{
		{"arguments|LineArgs|BalancerGroups|Domains|Routes", `["x"]`}, {"Codes", "[500]"},
		{"extract|autoAdvance|enableCanary", "false"}, {"shell|executable|privileged|skip", "true"},
		{"runImmediately|BalancerOptions", `{"runId": "x"}`}, {"Info.type", `"MESOS"`}, {"network$", `"BRIDGE"`},
		{"PortType", `"LITERAL"`}, {"Mappings.*protocol", `"udp"`}, {"rotocol", `"HTTPS"`}, {"content", `"eA=="`},
		{"Path$", `"/x"`}, {"mode", `"RW"`}, {"Mode", `"NONE"`}, {"Parameters...key", `"cap-add"`},
		{"resources|Port$|Index|Number|Seconds|Millis|Ms$|Retries|OpenFiles|Count|Size|PerGroup", "2"},
	}, [][3]string{
		{"shell|containerInfo", "containerInfo.docker.image", `"a"`},
		{"mesos.image", "containerInfo.docker.image", `""`},
		{"Mappings", "containerInfo.docker.network", `"BRIDGE"`},
		{"Mappings", "containerInfo.docker.portMappings", `[{"containerPort": 1, "hostPort": 1,
			"containerPortType": "FROM_OFFER", "hostPortType": "FROM_OFFER"}]`},
		{"dockerParameters", "containerInfo.docker.dockerParameters", `[{"key": "user", "value": "a"}]`},
		{"volumes", "containerInfo.volumes", `[{"hostPath": "/a", "containerPath": "/a"}]`},
		{"^uris", "uris[].uri", `"https://example.com/a.zip"`}, {"executorData", "command", `""`},
		{"external", "executorData.externalArtifacts[].filename", `"a"`},
		{"s3Artifacts", "executorData.s3Artifacts[].filename", `"a"`},
		{"embedded", "executorData.embeddedArtifacts[].filename", `"a"`},
		{"^health", "healthcheckUri", `"/"`}, {"^healthcheck[.]", "healthcheck.uri", `"/"`},
		{"StepWait", "deployInstanceCountPerStep", "1"},
		{"^canary", "canaryDeploySettings",
			`{"enableCanaryDeploy": true, "acceptanceMode": "TIMED", "waitMillisBetweenGroups": 5000}`},
	}), func(t *testing.T, object []byte) []*migrate.Job {
		d, err := ParseDeploy(object)
		require.NoError(t, err)
		deploy := strings.Replace(string(object), `"parameters":{"KEY"`, `"parameters":{"user"`, 1)
		return []*migrate.Job{translate(t, `{"instances": 3, "id": "`+d.RequestID+`"}`, deploy)}
	})
}
