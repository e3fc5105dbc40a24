package singularity

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/migrate"
)

// InvalidError is an error in the input of a Singularity client.
type InvalidError string

func (i InvalidError) Error() string { return string(i) }

func invalidf(format string, args ...any) error { return InvalidError(fmt.Sprintf(format, args...)) }

// Document is a JSON object as Singularity would store it.
type Document struct {
	Fields   map[string]any // without nulls and unknown fields
	Findings []migrate.Finding
}

// Decode checks a JSON object against a schema, and decodes it into the struct that out points to. Like Singularity, it
// converts between strings, numbers and booleans. It returns an InvalidError for other mismatches.
func Decode(object []byte, schema migrate.Schema, out any) (Document, error) {
	var fields map[string]any
	if err := json.Unmarshal(object, &fields); err != nil {
		return Document{}, invalidf("this is not a JSON object: %v", err)
	}
	coerce(fields, reflect.TypeOf(out))
	findings := schema.Check(encode(fields))
	unknown := map[string]bool{}
	for _, f := range findings {
		unknown["."+f.At] = f.Unknown
	}
	prune(fields, "", unknown)
	err := json.Unmarshal(encode(fields), out)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return Document{}, invalidf("%s wants %s, not a %s", mismatch.Field, mismatch.Type.Kind(), mismatch.Value)
	}
	return Document{fields, findings}, err
}

func encode(decoded any) []byte {
	text, _ := json.Marshal(decoded) // it was JSON
	return text
}

func prune(value any, at string, unknown map[string]bool) {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			prune(item, fmt.Sprintf("%s[%d]", at, i), unknown)
		}
	case map[string]any:
		for name, field := range value {
			prune(field, at+"."+name, unknown)
			if field == nil || unknown[at+"."+name] {
				delete(value, name)
			}
		}
	}
}

// coerce converts the scalars in a decoded value to the types that typ has for them. It changes maps and lists in
// place.
func coerce(value any, typ reflect.Type) any {
	object, _ := value.(map[string]any)
	switch typ.Kind() {
	case reflect.Pointer:
		return coerce(value, typ.Elem())
	case reflect.Slice:
		list, _ := value.([]any)
		for i := range list {
			list[i] = coerce(list[i], typ.Elem())
		}
	case reflect.Map:
		for name := range object {
			object[name] = coerce(object[name], typ.Elem())
		}
	case reflect.Struct:
		if text, ok := value.(string); ok && typ == reflect.TypeFor[uri]() {
			return map[string]any{"uri": text}
		}
		for f := range typ.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); object[name] != nil {
				object[name] = coerce(object[name], f.Type)
			}
		}
	default:
		return coerceScalar(value, typ.Kind())
	}
	return value
}

func coerceScalar(value any, kind reflect.Kind) any {
	switch v := value.(type) {
	case string:
		var parsed any
		if kind != reflect.String && kind != reflect.Interface &&
			(v == "" || json.Unmarshal([]byte(v), &parsed) == nil) {
			return parsed
		}
	case float64:
		if kind == reflect.Bool {
			return v != 0
		} else if kind == reflect.String {
			return strconv.FormatFloat(v, 'f', -1, 64)
		}
	case bool:
		if kind == reflect.String {
			return strconv.FormatBool(v)
		}
	}
	return value
}

// IsZero reports whether a decoded value is null, false, 0 or empty.
func IsZero(value any) bool {
	return slices.Contains([]string{"null", "false", "0", `""`, "[]", "{}"}, string(encode(value)))
}

// ignore adds a note for each of the fields, separated by spaces, that is set although it does not apply to a job.
func (d Document) ignore(j *migrate.Job, fields, reason string) {
	for name := range strings.FieldsSeq(fields) {
		if !IsZero(d.Fields[name]) {
			j.AddNote(migrate.Ignored, name, "%s", reason)
		}
	}
}

// checkEnum adds a note if a field has an unknown value.
func checkEnum(j *migrate.Job, at, value string, known ...string) {
	if value != "" && !slices.Contains(known, value) {
		j.AddNote(migrate.Missing, at, "is %q: use one of %s", value, strings.Join(known, ", "))
	}
}
