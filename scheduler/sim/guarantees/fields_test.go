package guarantees

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// irrelevantFields has the fields of a spec that no setting varies, by reason. A section stands for all its fields.
var irrelevantFields = map[string][]string{
	"it identifies the service": {"job", "kind"},
	"it only admits other jobs": {"dependents"},
	"it has no effect":          {"announce.wait"},
	"a service cannot have it": {"auto_memory", "tasks", "schedule", "parameters", "retries", "timeout",
		"max_running", "isolation", "resources.max", "after.job", "after.interval", "after_cleanup"},
	"core only passes it on to the executor": {"setup", "entrypoint", "args", "workdir", "init", "hostname", "dns",
		"extra_hosts", "read_only_root", "shm_size", "ulimits", "drop_capabilities", "logs", "stop.signal",
		"artifacts.sha256", "artifacts.signature", "artifacts.name", "artifacts.unpack", "artifacts.executable",
		"artifacts.copy", "volumes.host", "volumes.read_only", "volumes.same_as", "sidecars.args",
		"sidecars.entrypoint", "after.args", "after.entrypoint", "after.retries"},
	"core sees only the results of checks and sidecars, which the processes vary": {"health.http", "health.grpc",
		"health.command", "health.image", "health.interval", "health.timeout", "health.failures",
		"ready.http", "ready.tcp", "ready.grpc", "ready.command", "ready.image", "ready.interval", "ready.timeout",
		"ready.failures", "sidecars.health.http", "sidecars.health.grpc", "sidecars.health.command",
		"sidecars.health.image", "sidecars.health.interval", "sidecars.health.timeout", "sidecars.health.startup",
		"sidecars.health.failures", "sidecars.restart.max", "sidecars.restart.reset"},
	"it only decides which agents fit, as resources.cpus and constraints do": {"containerizer", "network",
		"network_name", "capabilities", "devices", "privileged", "ports", "resources.memory", "resources.gpus",
		"volumes.disk", "sidecars.image", "sidecars.resources", "after.image", "after.resources", "dedicated",
		"mesos_role"},
	"it only causes deploys and restarts, which are disturbances":    {"identity"},
	"it only makes a stop longer, as stop.grace does":                {"outputs", "after.timeout"},
	"only the autoscaler reads it, whose decisions are disturbances": {"autoscale.query", "autoscale.scale_down_delay"},
	"it only names something for others": {"update.steps.name", "announce.port", "metrics.path", "balancer.service",
		"balancer.port", "balancer.domains", "balancer.paths", "balancer.template", "balancer.upstream_group",
		"balancer.options"},
	"it defines a run, of which a deploy sees only the outcome": {"update.before.entrypoint", "update.before.args",
		"update.before.env", "update.before.secrets", "update.before.sidecars", "update.before.resources",
		"update.before.timeout", "update.before.retries"},
}

func TestSettings_VaryEveryField(t *testing.T) {
	var specs []reflect.Value
	for _, s := range settings() {
		f := jobFile{version: secondVersion, instances: initialInstances, hasMigration: s.phase.hasMigration}
		specs = append(specs, s.decode(f))
	}
	specs = append(specs, settings()[0].decode(jobFile{version: firstVersion, instances: 1, owner: 1}))
	listed := slices.Concat(slices.Collect(maps.Values(irrelevantFields))...)
	require.ElementsMatch(t, listed, constantFields("", specs, listed),
		"add a variation for each new field of api.Spec, or list it in irrelevantFields")
}

func TestSettings_ChangeEveryFieldInPlace(t *testing.T) {
	for field := range reflect.TypeFor[api.Spec]().Fields() {
		changes := func(s setting) bool {
			valueIn := func(d draft) any {
				f := jobFile{version: firstVersion, instances: initialInstances, draft: d}
				return s.decode(f).FieldByIndex(field.Index).Interface()
			}
			return s.draft != final && !reflect.DeepEqual(valueIn(s.draft), valueIn(final))
		}
		if field.Tag.Get("restart") == "no" {
			require.True(t, slices.ContainsFunc(settings(), changes), "no setting changes %s in place", field.Name)
		}
	}
}

func (s setting) decode(f jobFile) reflect.Value {
	return reflect.ValueOf(*must(api.DecodeSpec(must(json.Marshal(s.spec(f))))))
}

// constantFields returns the paths of the fields that are the same in some structs, and the listed ones that exist.
func constantFields(prefix string, structs []reflect.Value, listed []string) (paths []string) {
	for field := range structs[0].Type().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		var values []reflect.Value
		for _, s := range structs {
			values = append(values, section(s.FieldByIndex(field.Index)))
		}
		differs := func(v reflect.Value) bool { return !reflect.DeepEqual(v.Interface(), values[0].Interface()) }
		if path := prefix + name; slices.Contains(listed, path) || !slices.ContainsFunc(values, differs) {
			paths = append(paths, path)
		} else if values[0].Kind() == reflect.Struct {
			paths = append(paths, constantFields(path+".", values, listed)...)
		}
	}
	return paths
}

// section returns the struct that a pointer or list begins with, or its zero value. It leaves other values alone.
func section(v reflect.Value) reflect.Value {
	switch kind := v.Kind(); {
	case kind != reflect.Pointer && kind != reflect.Slice, v.Type().Elem().Kind() != reflect.Struct:
		return v
	case v.IsNil():
		return reflect.Zero(v.Type().Elem())
	case kind == reflect.Slice:
		return v.Index(0)
	}
	return v.Elem()
}
