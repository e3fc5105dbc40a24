package plain

import (
	"reflect"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Values applies rewrite to each string reachable from v, a pointer, including map keys. It leaves specs
// and the paths of outputs alone, because callers may send them back, and changes to files, whose lines matter.
func Values(v any, rewrite func(string) string) { rewriteValue(reflect.ValueOf(v), rewrite) }

var specType, outputType = reflect.TypeFor[api.Spec](), reflect.TypeFor[api.Output]()

func rewriteValue(v reflect.Value, rewrite func(string) string) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			rewriteValue(v.Elem(), rewrite)
		}
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(rewriteCopy(v.Elem(), rewrite))
		}
	case reflect.String:
		if s := v.String(); s != "" {
			v.SetString(rewrite(s))
		}
	case reflect.Struct:
		if v.Type() == specType || isFileChange(v) {
			return
		}
		for i := range v.NumField() {
			switch f := v.Type().Field(i); {
			case v.Type() == reflect.TypeFor[api.BeforeRun]() && f.Name == "Log":
				v.Field(i).SetString(rewriteLines(v.Field(i).String(), rewrite))
			case f.IsExported() && (v.Type() != outputType || f.Name != "Path"):
				rewriteValue(v.Field(i), rewrite)
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return // bytes, or raw JSON
		}
		for i := range v.Len() {
			rewriteValue(v.Index(i), rewrite)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			k, value := rewriteCopy(key, rewrite), rewriteCopy(v.MapIndex(key), rewrite)
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(k, value)
		}
	}
}

func rewriteLines(text string, rewrite func(string) string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = rewrite(line)
	}
	return strings.Join(lines, "\n")
}

// rewriteCopy returns a rewritten copy of a value that cannot be set in place.
func rewriteCopy(v reflect.Value, rewrite func(string) string) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	rewriteValue(c, rewrite)
	return c
}

func isFileChange(v reflect.Value) bool {
	change, ok := reflect.TypeAssert[api.SpecChange](v)
	return ok && change.IsFile()
}
