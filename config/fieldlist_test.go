package config

import (
	"reflect"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// documentedField is a row of the reference.
type documentedField struct {
	reflect.StructField
	owner    reflect.Type
	path     string // such as sidecars[].name
	inSpec   bool   // false if only job files have it
	required bool
	like     string // the path at which the fields of its type are listed, if that is another one
}

func (f documentedField) topLevelName() string {
	return f.path[:strings.IndexAny(f.path+".", ".[")]
}

// listFields returns all fields of job files, each followed by those nested in it. A type that several fields share is
// expanded once: at the top level if it occurs there, and otherwise where it occurs first.
func listFields() []documentedField {
	homes := map[reflect.Type]string{}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[api.Spec]()) {
		inner, _ := innerType(f.Type)
		homes[inner], _, _ = strings.Cut(f.Tag.Get("json"), ",")
	}
	var all []documentedField
	var walk func(t reflect.Type, key, parent string)
	walk = func(t reflect.Type, key, parent string) {
		for field := range t.Fields() {
			f := documentedField{StructField: field, owner: t, inSpec: key == "json"}
			name, options, _ := strings.Cut(f.Tag.Get(key), ",")
			if name == "" {
				continue
			}
			f.path = strict.Join(parent, name)
			f.required = f.inSpec && options == "" && name != "command" // which has alternatives
			inner, suffix := innerType(f.Type)
			if !hasFields(inner) {
				all = append(all, f)
				continue
			}
			if homes[inner] == "" {
				homes[inner] = f.path
			}
			if homes[inner] != f.path {
				f.like = homes[inner]
			}
			if all = append(all, f); f.like == "" {
				walk(inner, key, f.path+suffix)
			}
			if inner == reflect.TypeFor[api.Artifact]() {
				walk(reflect.TypeFor[jobFileArtifactFields](), "yaml", f.path+suffix)
			}
		}
	}
	walk(reflect.TypeFor[api.Spec](), "json", "")
	walk(reflect.TypeFor[jobFileFields](), "yaml", "")
	return all
}

// innerType returns the type within pointers, lists and maps, and how a path continues to reach it.
func innerType(t reflect.Type) (_ reflect.Type, suffix string) {
	step, wraps := map[reflect.Kind]string{reflect.Pointer: "", reflect.Slice: "[]", reflect.Map: ".*"}[t.Kind()]
	if !wraps {
		return t, ""
	}
	t, suffix = innerType(t.Elem())
	return t, step + suffix
}

func hasFields(t reflect.Type) bool { return t.Kind() == reflect.Struct && t.NumField() > 0 }

func (f documentedField) typeName() string {
	if f.like != "" {
		return "like `" + f.like + "`"
	}
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch t {
	case reflect.TypeFor[api.Duration]():
		return "duration"
	case reflect.TypeFor[api.Bytes]():
		return "bytes"
	case reflect.TypeFor[api.Portion]():
		return "number or percentage"
	case reflect.TypeFor[anyValue]():
		return "any"
	}
	return map[reflect.Kind]string{
		reflect.Bool: "bool", reflect.Int: "integer", reflect.Float64: "number", reflect.String: "string",
		reflect.Slice: "list", reflect.Map: "map", reflect.Struct: "map",
	}[t.Kind()]
}
