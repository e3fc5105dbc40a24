package config

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/godoc"
	"github.com/perigee-sched/perigee/api/strict"
)

// object is a JSON object. encoding/json sorts its keys.
type object = map[string]any

// schemaWriter generates the JSON Schema of job files from Go types, their comments and constants, the
// defaults from WithDefaults, and the bounds in schema_test.go.
type schemaWriter struct {
	words    *godoc.Docs
	defaults []object // specs with defaults filled in
	defs     object
}

func newSchemaWriter() (*schemaWriter, error) {
	words, err := godoc.Read(api.Source, os.DirFS("."))
	if err != nil {
		return nil, err
	}
	w := &schemaWriter{words: words, defs: object{}}
	return w, w.fillDefaults()
}

// jobFileSchema returns the schema.
func jobFileSchema() ([]byte, error) {
	w, err := newSchemaWriter()
	if err != nil {
		return nil, err
	}
	spec := w.properties(reflect.TypeFor[api.Spec](), "json", "")
	own := w.properties(reflect.TypeFor[jobFileFields](), "yaml", "")
	all := object{}
	for _, m := range []object{spec, own} {
		maps.Copy(all, m)
	}
	layerWithout := func(description string, names ...string) object {
		m := object{}
		for name := range all {
			if !slices.Contains(names, name) {
				m[name] = object{"$ref": "#/properties/" + name}
			}
		}
		return object{
			"description":          description,
			"type":                 []string{"object", "null"},
			"properties":           m,
			"additionalProperties": false,
		}
	}
	w.defs["jobLayer"] = layerWithout("What differs in this job.", topOnly...)
	w.defs["stageLayer"] = layerWithout("What differs in this stage.", notInStage...)
	w.scalars()
	schema := object{
		"$schema": "https://json-schema.org/draft/2020-12/schema",
		"$id":     "urn:perigee:job-file",
		"title":   "A job file of Perigee",
		"description": "One or more jobs, and how they differ by stage. A template, which other files extend, has " +
			"the same format. See docs/reference/job-files.md.",
		"type": "object", "properties": all, "additionalProperties": false, "$defs": w.defs,
		// A job in a single file must have these fields. The schema cannot see inherited fields.
		"if": object{
			"required": []string{"job"},
			"not": object{
				"anyOf": []object{
					{"required": []string{"extends"}}, {"required": []string{"jobs"}}, {"required": []string{"stages"}},
					{"properties": object{"job": object{"pattern": `\$\{name\}`}}},
				},
			},
		},
		"then": object{
			"required": []string{"kind"},
			"anyOf": []object{
				{"required": []string{"command", "resources"}}, {"required": []string{"image", "resources"}},
				{"required": []string{"tasks"}}, {"required": []string{"entrypoint", "resources"}},
			},
		},
	}
	b, err := json.MarshalIndent(schema, "", "  ")
	return append(b, '\n'), err
}

// variablePattern matches a variable, which can stand for any value.
const variablePattern = `\$\{[a-z][a-z0-9_]*\}`

func (w *schemaWriter) scalars() {
	variable := object{"$ref": "#/$defs/variable"}
	w.defs["variable"] = object{"type": "string", "pattern": variablePattern}
	w.defs["text"] = object{"type": []string{"string", "number", "boolean"}}
	w.defs["flag"] = object{
		"anyOf": []object{
			{"type": "boolean"}, {"type": "string", "pattern": `^([tT]rue|TRUE|[fF]alse|FALSE)$`}, variable,
		},
	}
	w.defs["quoted"] = object{"type": "string", "pattern": `^[-+]?[0-9]*\.?[0-9]+$`}
	w.defs["duration"] = object{
		"anyOf": []object{
			{"type": "number"}, {"type": "string", "pattern": `^[-+]?([0-9.]+\s*(ns|us|µs|ms|s|m|h|d)?\s*)+$`},
			variable,
		},
	}
	w.defs["bytes"] = object{
		"anyOf": []object{
			{"type": "number"}, {"type": "string", "pattern": `^\s*[0-9.eE+]+\s*([KMGT]i?B|B)?\s*$`}, variable,
		},
	}
	w.defs["portion"] = object{
		"anyOf": []object{
			{"type": "number", "minimum": 0}, {"type": "string", "pattern": `^\s*[0-9.]+\s*%?\s*$`}, variable,
		},
	}
	w.defs["paths"] = object{
		"anyOf": []object{{"type": "string"}, {"type": "array", "items": object{"type": "string"}, "maxItems": 100}},
	}
}

// properties returns the schemas of a struct's fields.
func (w *schemaWriter) properties(t reflect.Type, key, path string) object {
	out := object{}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get(key), ",")
		if f.Type == reflect.TypeFor[api.Spec]() { // of a workflow's task
			addTaskFields(out)
			continue
		}
		if name == "" {
			continue
		}
		at := strict.Join(path, name)
		s := w.value(f.Type, key, at)
		// Null removes an inherited value.
		alternatives := append(alternatives(s), object{"type": "null"})
		if name == "entrypoint" || at == "health.command" || at == "ready.command" {
			alternatives = append(alternatives, ref("text"))
		}
		if f.Tag.Get("joined") != "" || name == "command" || at == "update.before" {
			alternatives = append(alternatives, object{"type": "array", "items": ref("text")})
		}
		s = object{"anyOf": alternatives}
		if text := w.description(t, f); text != "" {
			s["description"] = text
		}
		if def, ok := w.defaultOf(at); ok {
			s["default"] = def
		}
		out[name] = s
	}
	return out
}

// notInTask lists the fields of a job that the tasks of a workflow do not have.
var notInTask = []string{
	"job", "kind", "tasks", "dependents", "schedule", "instances", "ready", "update", "availability", "announce",
	"balancer", "spread", "min_share",
}

// addTaskFields adds the fields of jobs that tasks of workflows have, too.
func addTaskFields(out object) {
	for _, name := range strict.Names(reflect.TypeFor[api.Spec](), "json") {
		if out[name] == nil && !slices.Contains(notInTask, name) {
			out[name] = object{"$ref": "#/properties/" + name}
		}
	}
}

// alternatives returns the alternatives of a schema.
func alternatives(s object) []object {
	if any, ok := s["anyOf"].([]object); ok && len(s) == 1 {
		return slices.Clone(any)
	}
	return []object{s}
}

func ref(name string) object { return object{"$ref": "#/$defs/" + name} }

var textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()

// value returns the schema for a type at a path in a job file.
func (w *schemaWriter) value(t reflect.Type, key, path string) object {
	if t.Kind() == reflect.Pointer {
		return w.value(t.Elem(), key, path)
	}
	switch t {
	case reflect.TypeFor[api.Duration]():
		return ref("duration")
	case reflect.TypeFor[api.Bytes]():
		if path == "resources.memory" {
			return object{"anyOf": []object{ref("bytes"), {"const": "auto"}}}
		}
		return ref("bytes")
	case reflect.TypeFor[api.Portion]():
		return ref("portion")
	case reflect.TypeFor[filePaths]():
		return ref("paths")
	case reflect.TypeFor[jobLayer]():
		return ref("jobLayer")
	case reflect.TypeFor[stageLayer]():
		return ref("stageLayer")
	case reflect.TypeFor[taskDefaults]():
		return w.structure(reflect.TypeFor[api.WorkflowTask](), "json", "tasks.*")
	case reflect.TypeFor[anyValue]():
		return object{"type": []string{"string", "number", "boolean", "array"}}
	case reflect.TypeFor[declared]():
		return object{
			"anyOf": []object{
				{"type": []string{"string", "number", "boolean", "array", "null"}}, w.structure(t, "yaml", path),
			},
		}
	}
	if reflect.PointerTo(t).Implements(textUnmarshaler) {
		return ref("text")
	}
	switch t.Kind() {
	case reflect.Bool:
		return ref("flag")
	case reflect.Int, reflect.Float64:
		return w.number(t, path)
	case reflect.String:
		return w.string(t, path)
	case reflect.Slice:
		return w.list(t, key, path)
	case reflect.Map:
		return w.mapping(t, key, path)
	case reflect.Struct:
		return w.structure(t, key, path)
	case reflect.Interface:
		return object{} // any value
	}
	panic("no schema of " + t.String())
}

func (w *schemaWriter) number(t reflect.Type, path string) object {
	s := object{"type": "integer"}
	if t.Kind() == reflect.Float64 {
		s["type"] = "number"
	}
	if b, ok := bounds[path]; ok {
		s["minimum"], s["maximum"] = b.min, b.max
	}
	return object{"anyOf": []object{s, ref("quoted"), ref("variable")}}
}

func (w *schemaWriter) string(t reflect.Type, path string) object {
	var values []string
	for _, v := range w.words.Values(t) {
		values = append(values, v.Text)
	}
	if len(values) == 0 {
		values = enumValues[path]
	}
	if len(values) > 0 {
		return object{"anyOf": []object{{"enum": values}, ref("variable")}}
	}
	if p := patterns[path]; p != "" {
		forms := []object{{"type": []string{"string", "number", "boolean"}, "pattern": p}, ref("variable")}
		if more := morePatterns[path]; more != "" {
			forms = append(forms, object{"type": "string", "pattern": more})
		}
		return object{"anyOf": forms}
	}
	return ref("text")
}

func (w *schemaWriter) list(t reflect.Type, key, path string) object {
	item := w.value(t.Elem(), key, path+"[]")
	s := object{"type": "array", "items": item}
	if limit, ok := maxEntries[path]; ok {
		s["maxItems"] = limit
	}
	forms := []object{s}
	if path != "jobs" {
		forms = append(forms, ref("variable"))
	}
	if path == "ports" {
		forms = append(forms, object{"type": "object", "additionalProperties": object{"anyOf": []object{
			{"type": []string{"integer", "string", "null"}, "pattern": `^[0-9]+(/(tcp|udp|tcp\+udp))?$`},
			w.structure(reflect.TypeFor[api.PortMapping](), key, "port_mappings.*"), ref("variable"),
		}}})
	}
	if t.Implements(reflect.TypeFor[interface{ OneForList() }]()) {
		forms = append(forms, item)
	}
	return object{"anyOf": forms}
}

func (w *schemaWriter) mapping(t reflect.Type, key, path string) object {
	s := object{
		"type":                 "object",
		"additionalProperties": object{"anyOf": []object{w.value(t.Elem(), key, path+".*"), {"type": "null"}}},
	}
	if p := keyPatterns[path]; p != "" {
		s["propertyNames"] = object{"pattern": p}
		if more := morePatterns[path]; more != "" {
			s["propertyNames"] = object{"anyOf": []object{{"pattern": p}, {"pattern": more}}}
		}
	}
	if limit, ok := maxEntries[path]; ok {
		s["maxProperties"] = limit
	}
	return s
}

// homePath returns where the job itself has a struct. Defaults and bounds are known there, and are the same elsewhere,
// such as for the health check of a sidecar.
func homePath(t reflect.Type, path string) string {
	spec := reflect.TypeFor[api.Spec]()
	for f := range spec.Fields() {
		if f.Type == t || f.Type == reflect.PointerTo(t) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return name
		}
	}
	return path
}

// structure returns a reference to a struct's definition.
func (w *schemaWriter) structure(t reflect.Type, key, path string) object {
	if w.defs[t.Name()] != nil {
		return ref(t.Name())
	}
	path = homePath(t, path)
	w.defs[t.Name()] = object{} // a placeholder for recursive types
	s := object{"type": "object", "properties": w.properties(t, key, path), "additionalProperties": false}
	if text := w.words.Type(t); text != "" {
		s["description"] = text
	}
	if t == reflect.TypeFor[api.Artifact]() {
		maps.Copy(s["properties"].(object), w.properties(reflect.TypeFor[jobFileArtifactFields](), "yaml", path))
		s["required"] = []string{"uri"}
	}
	for f := range t.Fields() {
		if f.Tag.Get("alone") != "" {
			s = object{"anyOf": []object{s, w.value(f.Type, key, path+".alone")}}
		}
	}
	w.defs[t.Name()] = s
	return ref(t.Name())
}

// fillDefaults builds specs that together show every default.
func (w *schemaWriter) fillDefaults() error {
	for _, text := range []string{
		`{"job":"a/b/c","kind":"service","command":"x","ports":["p"],"resources":{"cpus":1,"memory":"1GiB"},"health":{"http":{"port":"p"}}}`,
		`{"job":"a/b/c","kind":"cron","command":"x","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{},"schedule":{"cron":"@daily"}}`,
		`{"job":"a/b/c","kind":"service","command":"x","resources":{"cpus":1,"memory":"1GiB"},"update":{"strategy":"blue-green"}}`,
		`{"job":"a/b/c","kind":"service","command":"x","ports":["p"],"resources":{"cpus":1,"memory":"1GiB"},
			"ready":{"tcp":{"port":"p"}},"metrics":{"port":"p"},"balancer":{"groups":["g"],"path":"/","service":"s"}}`,
		`{"job":"a/b/c","kind":"service","command":"x","resources":{"cpus":1,"memory":"1GiB"},
			"update":{"strategy":"canary","steps":[{"name":"a","instances":1,"checks":{"gate":{"url":"http://gate"}}}]}}`,
		`{"job":"a/b/c","kind":"batch","command":"x","resources":{"cpus":1,"memory":"1GiB"},"parameters":{"x":{}},
			"sidecars":[{"name":"a","command":"x"}],"after":[{"name":"b","command":"x"}]}`,
	} {
		s, err := api.DecodeSpec([]byte(text))
		if err != nil {
			return err
		}
		given, filled := object{}, object{}
		b, err := json.Marshal(s.WithDefaults())
		if err != nil {
			return err
		}
		if err := json.Unmarshal(b, &filled); err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(text), &given); err != nil {
			return err
		}
		withoutGiven(filled, given)
		w.defaults = append(w.defaults, filled)
	}
	return nil
}

// withoutGiven removes the given fields from a spec with defaults, which leaves the defaults. Those of a
// list's only entry move to the key NAME[].
func withoutGiven(filled, given object) {
	for name, v := range given {
		inner, isObject := v.(object)
		if f, both := filled[name].(object); both && isObject {
			withoutGiven(f, inner)
			continue
		}
		if list, isList := v.([]any); isList && len(list) == 1 {
			if entry, isObject := list[0].(object); isObject {
				withoutGiven(filled[name].([]any)[0].(object), entry)
				filled[name+"[]"] = filled[name].([]any)[0]
			}
		}
		delete(filled, name)
	}
}

func (w *schemaWriter) defaultOf(path string) (any, bool) {
	for _, d := range w.defaults {
		var v any = d
		for name := range strings.SplitSeq(strings.ReplaceAll(path, "*", "x"), ".") {
			outer, _ := v.(object)
			v = outer[name]
		}
		if _, inner := v.(object); v != nil && !inner {
			return v, true
		}
	}
	return nil, false
}

// description returns the comment on a field, or else on its type.
func (w *schemaWriter) description(t reflect.Type, f reflect.StructField) string {
	fieldType := f.Type
	if fieldType.Kind() == reflect.Pointer {
		fieldType = fieldType.Elem()
	}
	return cmp.Or(w.words.Field(t, f.Name), w.words.Type(fieldType))
}
