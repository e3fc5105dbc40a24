package daemon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// fieldValues has an expensive value for each field of api.Spec, with the other fields that it needs. The cost grows
// with the size, and largestSpec finds the largest size that is valid.
var fieldValues = map[string]func(s size) object{
	"job":           fixed(`{}`), // every spec has these three
	"kind":          fixed(`{}`),
	"resources":     fixed(`{}`),
	"image":         inImage(fixed(`{}`)),
	"containerizer": inImage(fixed(`{"containerizer": "mesos"}`)),
	"artifacts":     func(s size) object { return object{"artifacts": s.list(`{"uri": "file:///~/#"}`)} },
	"files": func(s size) object {
		files := s.table("f#", `{"template": true, "content": "`+placeholders+`~"}`)
		listing := func(format, text string, reload object) object {
			return object{"endpoints": object{"service": "heavy/prod/db", "port": "sql", format: text},
				"on_change": reload}
		}
		files["e1"] = listing("template", "nginx", object{"signal": "SIGHUP"})
		files["e2"] = listing("line", "$(HOST)", object{"command": "./reload"})
		files["e3"] = listing("line", "$(PORT)", object{"args": []string{"./reload"}})
		return object{"files": files}
	},
	"setup":         func(s size) object { return object{"setup": s.list(`"~"`)} },
	"command":       func(s size) object { return object{"command": strings.Repeat("a=b ", 16*s.n)} },
	"args":          inImage(func(s size) object { return object{"command": "", "args": s.list(`"$(A#)~"`)} }),
	"entrypoint":    inImage(func(s size) object { return object{"command": "", "entrypoint": s.list(`"#~"`)} }),
	"workdir":       inImage(fixed(`{"workdir": "/srv"}`)),
	"init":          inImage(fixed(`{"init": true}`)),
	"user":          fixed(`{"user": "nobody"}`),
	"env":           func(s size) object { return object{"env": s.table("A#", `"#"`)} },
	"env_templates": func(s size) object { return object{"env_templates": s.table("A#", `"`+placeholders+`~"`)} },
	"secrets":       func(s size) object { return object{"secrets": s.table("A#", `"db\u0023password"`)} },
	"identity":      func(s size) object { return object{"identity": object{"audiences": s.table("a#", `"#~"`)}} },
	"volumes": func(s size) object {
		if s.task > 0 { // it cannot have persistent ones
			return object{"image": s.image, "volumes": s.list(`{"path": "/v#"}`)}
		}
		return object{"volumes": s.list(`{"name": "v#", "path": "v#", "size": "1MiB"}`)}
	},
	"auto_memory": fixed(`{"auto_memory": {"by": "p"}, "parameters": {"p": {"default": "x"}}}`),
	"ports":       func(s size) object { return object{"ports": s.list(`"p#"`)} },
	"port_mappings": func(s size) object {
		return object{"ports": s.list(`"p#"`), "port_mappings": s.table("p#", `{"host": 310#}`)}
	},
	"network":      inImage(fixed(`{"network": "bridge"}`)),
	"network_name": inImage(fixed(`{"network_name": "backend"}`)),
	"extra_hosts":  inImage(func(s size) object { return object{"extra_hosts": s.table("h#", `"127.0.0.1"`)} }),
	"hostname":     inImage(fixed(`{"hostname": "app"}`)),
	"dns": inImage(func(s size) object {
		return object{"dns": object{"servers": s.list(`"192.0.2.#"`), "search": s.list(`"d#.example.com"`),
			"options": s.list(`"ndots:#"`)}}
	}),
	"drop_capabilities": inImage(fixed(`{"drop_capabilities": ["CHOWN"]}`)),
	"read_only_root":    inImage(fixed(`{"read_only_root": true}`)),
	"shm_size":          inImage(fixed(`{"shm_size": "1MiB"}`)),
	"ulimits":           inImage(fixed(`{"ulimits": {"nofile": 1024, "nproc": 1024}}`)),
	"capabilities":      inImage(fixed(`{"capabilities": ["NET_ADMIN"]}`)),
	"devices":           inImage(fixed(`{"devices": ["/dev/fuse"]}`)),
	"privileged":        inImage(fixed(`{"privileged": true}`)),
	"sidecars":          func(s size) object { return object{"sidecars": s.processes()} },
	"after":             func(s size) object { return object{"after": s.processes()} },
	"instances":         func(s size) object { return object{"instances": s.n} },
	"per_agent":         func(s size) object { return object{"per_agent": true, "constraints": s.conditions()} },
	"autoscale":         func(s size) object { return object{"autoscale": object{"min": s.n, "max": s.n, "cpu": "70%"}} },
	"priority":          fixed(`{"priority": 1000}`),
	"health": withPort(func(s size) object {
		return object{"health": object{"http": object{"port": "http", "headers": s.table("H#", `"~"`),
			"fail_at_once": []int{500}}}}
	}),
	"ready": func(s size) object {
		return object{"ready": object{"after": "100ms", "command": object{"args": s.list(`"#~"`)}}}
	},
	"restart": fixed(`{"restart": {"min": "100ms"}, "retries": 1}`),
	"stop":    withPort(fixed(`{"stop": {"http": {"port": "http", "path": "/quit"}}}`)),
	"update": func(s size) object {
		return object{"instances": 100, "sidecars": size{n: 1, image: s.image}.processes(),
			"update": object{"strategy": "canary", "steps": s.list(`{"instances": #}`), "before": object{
				"entrypoint": s.list(`"#"`), "args": s.list(`"~"`), "env": s.table("A#", `"#"`),
				"secrets": s.table("B#", `"db\u0023password"`), "sidecars": []string{"p1"}},
				"ignore_sidecars": []string{"p1"}}}
	},
	"announce": withPort(fixed(`{"announce": {"serverset": "/heavy/prod/service", "port": "http"}}`)),
	"balancer": withPort(func(s size) object {
		return object{"balancer": object{"groups": []string{"edge"}, "path": "/", "paths": s.list(`"/#~"`),
			"domains": s.list(`"d#.example.com"`), "options": s.table("o#", `[[["~"]]]`)}}
	}),
	"metrics":      withPort(fixed(`{"metrics": {"port": "http"}}`)),
	"availability": fixed(`{"instances": 100, "availability": {"min": "50%"}}`),
	"logs":         fixed(`{"logs": {"keep": 2}}`),
	"outputs":      func(s size) object { return object{"outputs": s.list(`"#/**/{a,b}*"`)} },
	"constraints":  func(s size) object { return object{"constraints": s.conditions()} },
	"dedicated":    fixed(`{"dedicated": true}`),
	"mesos_role":   fixed(`{"mesos_role": "slave_public"}`),
	"prefer":       func(s size) object { return object{"prefer": s.conditions()} },
	"limits":       func(s size) object { return object{"limits": s.table("a#", `1`)} },
	"spread":       fixed(`{"instances": 1000, "spread": "host"}`),
	"min_share": func(s size) object {
		return object{"instances": 1000, "min_share": object{s.conditions()[0]: "50%", s.conditions()[1]: "50%"}}
	},
	"near":        func(s size) object { return object{"near": s.table("heavy/prod/*[#]*@*", `"host"`)} },
	"apart":       func(s size) object { return object{"apart": s.table("heavy/prod/*[#]*@*", `"host"`)} },
	"unreachable": fixed(`{"unreachable": {"never": true}}`),
	"tasks": func(s size) object { // each needs all earlier ones, and each teardown waits for all of them
		const maxTeardowns = 100
		tasks := object{}
		for i := range s.n {
			tasks[fmt.Sprint("t", i+1)] = program(object{"needs": size{n: i}.list(`"t#"`),
				"parameters": object{"p": "x"}, "each": []string{"a"}})
		}
		for i := range min(s.n, maxTeardowns) {
			tasks[fmt.Sprint("undo", i+1)] = program(object{"undoes": []string{"t1"}})
		}
		return object{"tasks": tasks}
	},
	"after_cleanup": func(size) object {
		return object{"after_cleanup": "repeat", "tasks": object{"t1": program(object{})}}
	},
	"dependents": func(s size) object { return object{"dependents": s.list(`"*/*/*#*~"`)} },
	"schedule": func(s size) object {
		return object{"schedule": object{"cron": strings.Repeat("0-59,", s.n) + "0 0 29 2 *", "zone": "Europe/Berlin"}}
	},
	"parameters": func(s size) object {
		return object{"parameters": s.table("p#", `{"default": "#", "values": ["#", "~"]}`)}
	},
	"retries":     fixed(`{"retries": 1000}`),
	"timeout":     fixed(`{"timeout": "1h"}`),
	"max_running": fixed(`{"max_running": 1}`),
	"isolation":   fixed(`{"isolation": "fresh"}`),
	"owners":      func(s size) object { return object{"owners": s.list(`"#"`)} },
	"labels":      func(s size) object { return object{"labels": s.table("l#", `"~"`)} },
}

var placeholders = strings.Repeat("$(agent.host)", 20)

// size is the input of a generated value.
type size struct {
	n     int
	task  int // number of a workflow's task, 0 for other jobs
	image string
}

// fill replaces # with the number of an entry, @ with that of the task, and ~ with a text that grows with the size.
func (s size) fill(text string, entry int) string {
	text = strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(entry)), "@", fmt.Sprint(s.task))
	return strings.ReplaceAll(text, "~", strings.Repeat("x", 10*s.n))
}

func (s size) list(value string) []json.RawMessage {
	all := make([]json.RawMessage, s.n)
	for i := range all {
		all[i] = json.RawMessage(s.fill(value, i+1))
	}
	return all
}

func (s size) table(key, value string) object {
	all := object{}
	for i, entry := range s.list(value) {
		all[s.fill(key, i+1)] = entry
	}
	return all
}

func (s size) processes() []json.RawMessage {
	return s.list(`{"name": "p#", "image": "` + s.image + `", "entrypoint": ["#"], "args": ["~"]}`)
}

// conditions returns one that is slow to match, and one that is slow to parse. All agents meet both.
func (s size) conditions() []string {
	return []string{fmt.Sprintf(`host !~ "(?:\\S*){%d}!%d"`, s.n, s.task),
		fmt.Sprintf(`host !~ "!%d%s"`, s.task, strings.Repeat(`[^.]\\S`, s.n/10))}
}

func fixed(fields string) func(size) object {
	return func(size) (value object) {
		if err := json.Unmarshal([]byte(fields), &value); err != nil {
			panic(err)
		}
		return value
	}
}

func inImage(value func(size) object) func(size) object {
	return func(s size) object { return mergeFields(value(s), object{"image": s.image}) }
}

func withPort(value func(size) object) func(size) object {
	return func(s size) object { return mergeFields(value(s), object{"ports": []string{"http"}}) }
}

func mergeFields(a, b object) object {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

// specKinds are the kinds of jobs in which each field is tried.
var specKinds = []api.Kind{api.KindService, api.KindBatch, api.KindCron, api.KindWorkflow}

// specWith returns a job with a field. A workflow has it in each of 200 tasks.
func specWith(field string, kind api.Kind, s size) object {
	job := object{"job": "heavy/prod/" + kind, "kind": kind}
	switch {
	case field == "tasks", field == "after_cleanup": // only a workflow as a whole has them
		return mergeFields(job, fieldValues[field](s))
	case kind != api.KindWorkflow:
		return mergeFields(job, program(fieldValues[field](s)))
	}
	tasks := object{}
	for s.task = 1; s.task <= 200; s.task++ {
		tasks[fmt.Sprint("t", s.task)] = program(fieldValues[field](s))
	}
	return mergeFields(job, object{"tasks": tasks})
}

// largestSpec returns the largest valid job with a field, or nil if that kind cannot have it. It leaves room for the
// digests of images.
func largestSpec(field string, kind api.Kind, image string) object {
	const maxSize = 1024
	isInvalid := func(n int) bool {
		_, err := decodeObject(specWith(field, kind, size{n: n, image: image + strings.Repeat("x", 80)}))
		return err != nil
	}
	if isInvalid(1) {
		return nil
	}
	n := 1
	for n < maxSize && !isInvalid(2*n) {
		n *= 2
	}
	n += sort.Search(min(n, maxSize-n), func(i int) bool { return isInvalid(n + i + 1) })
	return specWith(field, kind, size{n: n, image: image})
}

func decodeObject(spec object) (*api.Spec, error) {
	text, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	return api.DecodeSpec(text)
}

// specFields returns the JSON names of the fields of api.Spec, in order.
func specFields() (names []string) {
	for f := range reflect.TypeFor[api.Spec]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

func TestIsolationBenchmark_HasEveryFieldOfSpec(t *testing.T) {
	t.Parallel()
	require.ElementsMatch(t, specFields(), slices.Collect(maps.Keys(fieldValues)),
		"give each field of api.Spec its most expensive value in fieldValues")
	nested := map[string]bool{}
	for i, field := range specFields() {
		var errs []error
		isSet := slices.ContainsFunc(specKinds, func(kind api.Kind) bool {
			spec, err := decodeObject(specWith(field, kind, size{n: 2, image: "app:1"}))
			nestedFields(reflect.ValueOf(spec), nested)
			errs = append(errs, err)
			return err == nil && !reflect.ValueOf(*spec).Field(i).IsZero()
		})
		assert.True(t, isSet, "no valid spec has %s: %.200v", field, errs)
	}
	maps.DeleteFunc(nested, func(_ string, isSet bool) bool { return isSet })
	require.Equal(t, cheapFields, slices.Sorted(maps.Keys(nested)), "use each new nested field in fieldValues")
}

// cheapFields are the nested texts and lists that fieldValues leaves out, because they hold only a keyword, a name or
// a path, or because core only stores them.
var cheapFields = strings.Fields(`
	Artifact.Name Artifact.SHA256 Artifact.Signature AutoMemory.Margin AutoscaleQuery.PromQL Balancer.Port
	Balancer.Service Balancer.Template Balancer.UpstreamGroup Before.Command Checks.Failures CommandCheck.Command
	ConfigFile.Base64 ConfigFile.From ConfigFile.Mode ConfigFile.Owner Each.From GRPCCheck.Port GRPCCheck.Service
	Gate.URL HTTPCheck.Path HTTPCheck.Scheme Hook.Command Hook.Interval Hook.Job Identity.AWSRole Identity.Audience
	Input.From Metrics.Path Parameter.Description Parameter.Type PortMapping.Protocol Schedule.Missed
	Schedule.Overlap Secret.Mode Secret.OnChange Secret.Owner Sidecar.Command Sidecar.OnExit Step.Name Stop.Signal
	TCPCheck.Port Update.Batch Update.Failures Update.MaxUnavailable Update.OnFailure Update.Surge Volume.Disk
	Volume.Host Volume.SameAs WorkflowTask.Pool WorkflowTask.Run WorkflowTask.When`)

// nestedFields records for each text, list and map below v whether it is set, by the names of its type and field.
func nestedFields(v reflect.Value, isSet map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		if _, isKnown := isSet[v.Type().String()]; !isKnown {
			isSet[v.Type().String()] = true
			nestedFields(reflect.Zero(v.Type().Elem()), isSet)
		}
		if v.Kind() == reflect.Pointer {
			nestedFields(v.Elem(), isSet)
			return
		}
		for _, item := range v.Seq2() {
			nestedFields(item, isSet)
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if kind := value.Kind(); kind == reflect.String || kind == reflect.Slice || kind == reflect.Map {
				name := v.Type().Name() + "." + f.Name
				isSet[name] = isSet[name] || !value.IsZero()
			}
			nestedFields(value, isSet)
		}
	}
}
