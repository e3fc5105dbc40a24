package compose

import (
	"encoding/json"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

var _ = flag.Bool("update", false, "write the tables of the manual")

// TestSchemas_HaveEveryFieldOfCompose fails if a new version of compose-go knows a field that the tables lack.
func TestSchemas_HaveEveryFieldOfCompose(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(definitionSchema, under("services.*", serviceSchema),
		under("jobs.*", serviceSchema, triggerSchema))
	require.Greater(t, len(schema.AttributePaths()), 300)
	for _, attribute := range schema.AttributePaths() {
		path := strings.ReplaceAll(string(attribute), ".[]", "[]")
		path = strings.Replace(path, "external.name", "name", 1) // compose-go converts this old form
		isBelow := func(inner, outer string) bool {
			return strings.HasPrefix(inner, outer+".") || strings.HasPrefix(inner, outer+"[")
		}
		require.True(t, slices.ContainsFunc(rows, func(f migrate.Field) bool {
			isReportedWhole := f.Support != migrate.Carried && isBelow(path, f.Path)
			return f.Path == path || isBelow(f.Path, path) || f.Path+".*" == path || isReportedWhole
		}), "%s has no row", path)
	}
}

// examples has the values for the paths that end in a pattern, and other fields that they need. The first match counts.
type examples []struct{ pattern, value, with string }

func (all examples) of(t *testing.T, s migrate.Schema) map[string]schematest.Example {
	byPath := map[string]schematest.Example{}
	for _, f := range s {
		for _, e := range slices.Backward(all) {
			if !regexp.MustCompile("(" + e.pattern + ")$").MatchString(f.Path) {
				continue
			}
			var fields map[string]json.RawMessage
			require.NoError(t, json.Unmarshal([]byte("{"+e.with+"}"), &fields))
			example := schematest.Example{Value: e.value, With: map[string]string{}}
			for path, value := range fields {
				example.With[path] = string(value)
			}
			byPath[f.Path] = example
		}
	}
	return byPath
}

const (
	aPort   = `"ports": [{"target": 80}]`
	aVolume = `"volumes": [{"type": "bind", "source": "/srv", "target": "/srv"}]`
	aCheck  = `"healthcheck.test": "true"`
	aDevice = `"devices": [{"source": "/dev/a", "target": "/dev/a"}]`
	aConfig = `"configs": [{"source": "c"}], "secrets": [{"source": "c"}]`
	aNeed   = `"depends_on.KEY.condition": "service_started"`
)

var serviceExamples = examples{
	{`container_name`, `"xx"`, ``}, {`^build`, `"."`, ``}, {`pull_policy`, `"always"`, ``}, {`^profiles`, `["x"]`, ``},
	{`env_file...path`, `"a.env"`, ``}, {`env_file...format`, `"raw"`, `"env_file[].path": "a.env"`},
	{`env_file...required`, `false`, `"env_file[].path": "a.env"`}, {`label_file`, `"a.env"`, ``},
	{`extends.file`, `"base.yaml"`, `"extends.service": "KEY"`}, {`extends.service`, `"KEY"`, ``},
	{`ulimits...(soft|hard)`, `2`, `"ulimits.KEY": {"soft": 1, "hard": 3}`}, {`ulimits..`, `2`, ``},
	{`devices...source`, `"/dev/b"`, aDevice}, {`devices...(target|permissions)`, `"r"`, aDevice},
	{`ports...(target|published)`, `81`, aPort}, {`ports...protocol`, `"udp"`, aPort},
	{`host_ip`, `"127.0.0.1"`, aPort}, {`^ports.*`, `"host"`, aPort}, {`expose`, `[81]`, ``},
	{`alias`, `false`, ``}, {`priority`, `2`, ``}, {`driver_opts`, `{"a": "b"}`, ``},
	{`depends_on...condition`, `"service_healthy"`, ``},
	{`depends_on...restart`, `true`, aNeed}, {`depends_on...required`, `false`, aNeed},
	{`volumes...type`, `"tmpfs"`, aVolume}, {`volumes...(source|target)`, `"/x"`, aVolume},
	{`volumes...read_only`, `true`, aVolume}, {`nocopy|create_host_path`, `false`, aVolume},
	{`volumes.*labels`, `{"a": "b"}`, aVolume}, {`recursive`, `"disabled"`, aVolume}, {`selinux`, `"z"`, aVolume},
	{`volumes...image`, `{"subpath": "a"}`, aVolume}, {`volumes...tmpfs`, `{"size": 1}`, aVolume},
	{`^volumes\[.*`, `"x"`, aVolume}, {`volumes_from|^links`, `["KEY"]`, ``},
	{`(configs|secrets)...source`, `"c"`, ``}, {`(configs|secrets)...target`, `"/x"`, aConfig},
	{`(configs|secrets)\[.*`, `"400"`, aConfig},
	{`healthcheck.disable`, `true`, aCheck}, {`retries`, `7`, aCheck},
	{`healthcheck.(int|time|start).*`, `"7s"`, aCheck},
	{`deploy.mode`, `"global"`, ``}, {`constraints`, `["node.labels.rack == r1"]`, ``},
	{`order`, `"start-first"`, ``}, {`failure_action`, `"pause"`, ``}, {`rollback_config`, `{"parallelism": 1}`, ``},
	{`reservations.devices`, `[{"capabilities": ["gpu"]}]`, ``}, {`gpus`, `"all"`, ``},
	{`generic_resources`, `[{"discrete_resource_spec": {"kind": "a", "value": 1}}]`, ``},
	{`delay|window|monitor|grace_period|pull_refresh_after`, `"7s"`, ``},
	{`memory|mem_limit|mem_reservation|memswap_limit|shm_size`, `"700m"`, ``},
	{`cpus|cpu_\w+|swappiness|scale|replicas\w*|parallelism|ratio|attempts|pids\w*|adj`, `7`, ``},
	{`umask`, `"0022"`, ``},
	{`init|read_only|privileged|tty|stdin_open|attach|disable|use_api_socket`, `true`, ``},
	{`^dns`, `"10.0.0.2"`, ``}, {`extra_hosts`, `["a=10.0.0.2"]`, ``}, {`stop_signal`, `"SIGINT"`, ``},
	{`cap_add|cap_drop`, `["NET_RAW"]`, ``}, {`working_dir|tmpfs`, `"/x"`, ``}, {`cgroup`, `"host"`, ``},
	{`environment|labels|annotations|sysctls|storage_opt`, `{"a": "b"}`, ``},
	{`aliases|ips|links|dns_opt|rules|group_add|security_opt|models`, `["x"]`, ``},
	{`logging`, `{"driver": "x"}`, ``}, {`develop`, `{"watch": [{"path": "a", "action": "rebuild"}]}`, ``},
	{`_start|pre_stop`, `[{"command": "x"}]`, ``}, {`blkio_config`, `{"weight": 10}`, ``},
	{`credential_spec`, `{"file": "x"}`, ``}, {`provider`, `{"type": "x"}`, ``},
}

func TestServiceSchema_EachFieldChangesTheJobOrIsReported(t *testing.T) {
	t.Parallel()
	all := serviceExamples.of(t, serviceSchema)
	schematest.EachField(t, serviceSchema, `{"image": "i"}`, all, func(t *testing.T, service []byte) []*migrate.Job {
		text := strings.Replace(string(service), `"ulimits":{"KEY"`, `"ulimits":{"nofile"`, 1)
		jobs, err := importFiles(t, Options{}, map[string]string{
			"a.env": `A="b"`, "base.yaml": `services: {KEY: {user: base}}`,
			"compose.yaml": `{"services": {"a": ` + text + `, "KEY": {"image": "k", "user": "key"},
				"caller": {"image": "c", "depends_on": {"a": {"condition": "service_started", "required": false}}}},
				"networks": {"KEY": {}}, "models": {"x": {"model": "m"}},
				"configs": {"c": {"content": "c"}}, "secrets": {"c": {"external": true}}}`,
		})
		if strings.Contains(text, "notInTheSchema") { // Compose's own validation rejects it
			require.ErrorContains(t, err, "notInTheSchema is not a field of Compose")
			return []*migrate.Job{{Notes: []migrate.Note{{Subject: "notInTheSchema"}}}}
		}
		require.NoError(t, err)
		return jobs
	})
}

var mesosExamples = examples{
	{`container_type`, `"mesos"`, ``}, {`shell`, `true`, `"command": "a"`}, {`privileged`, `true`, ``},
	{`arguments|aliases|depends_on`, `["x"]`, ``}, {`environment|labels|gpus|executor`, `{"a": "b"}`, ``},
	{`cap_add|cap_drop`, `["NET_RAW"]`, ``}, {`volumes`, `["a:/a"]`, ``}, {`ports`, `["1:2/http"]`, ``},
	{`soft`, `1`, `"ulimits": {"memlock": {"hard": 5}, "nofile": {"hard": 5}}`}, {`network_mode`, `"HOST"`, ``},
	{`hard|port|replicas|cpus|memory`, `7`, ``}, {`seconds|failures`, `70`, `"healthcheck.tcp.port": 1`},
	{`path`, `"/x"`, `"healthcheck.http.port": 1`}, {`scheme`, `"https"`, `"healthcheck.http.port": 1`},
	{`statuses`, `[200]`, ``}, {`constraints`, `["unique"]`, ``}, {`attributes`, `["gpu: True"]`, ``},
	{`fetch...value`, `"https://example.com/a"`, ``},
	{`executable|cache`, `true`, `"mesos.fetch[].value": "https://example.com/a"`},
	{`extract`, `false`, `"mesos.fetch[].value": "https://example.com/a.tgz"`},
}

func TestMesosSchema_EachFieldChangesTheJobOrIsReported(t *testing.T) {
	t.Parallel()
	schematest.EachField(t, mesosServiceSchema, `{"image": "i"}`, mesosExamples.of(t, mesosServiceSchema),
		func(t *testing.T, service []byte) []*migrate.Job {
			jobs, err := importFiles(t, Options{MesosCompose: true},
				map[string]string{"compose.yaml": `{"services": {"a": ` + string(service) + `}}`})
			require.NoError(t, err)
			return jobs
		})
}

func TestSchemas_AreInTheManual(t *testing.T) {
	t.Parallel()
	schematest.InManual(t, "compose", "services", slices.Concat(serviceSchema, triggerSchema))
	schematest.InManual(t, "compose", "projects", definitionSchema)
	schematest.InManual(t, "compose", "mesos-compose",
		slices.Concat(under("services.*", mesosServiceSchema), mesosDefinitionSchema))
}
