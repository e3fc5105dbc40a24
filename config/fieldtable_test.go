package config

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

// fieldTable matches the start of a table, which names the top-level fields that it lists.
var fieldTable = regexp.MustCompile(`<!-- generated: (.+) -->`)

// TestJobFileReferenceIsCurrent writes the tables of docs/reference/job-files.md with -update. Their text comes from
// the comments on the fields, like the descriptions in the JSON Schema.
func TestJobFileReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	const path = "../docs/reference/job-files.md"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	w, err := newSchemaWriter()
	require.NoError(t, err)

	fields := listFields()
	var listed []string
	for _, match := range fieldTable.FindAllStringSubmatch(string(page), -1) {
		var rows [][]string
		for _, name := range strings.Fields(match[1]) {
			listed = append(listed, name)
			for _, f := range fields {
				if f.topLevelName() == name {
					rows = append(rows, w.row(t, f))
				}
			}
		}
		generated.Block(t, path, match[1], generated.Table([]string{"Field", "Type", "Default", "Meaning"}, rows))
	}
	topLevel := slices.Concat(strict.Names(reflect.TypeFor[api.Spec](), "json"), jobFileFieldNames)
	require.ElementsMatch(t, topLevel, listed, "name each top-level field above exactly one table of %s", path)
}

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
		for i := range t.NumField() {
			f := documentedField{StructField: t.Field(i), owner: t, inSpec: key == "json"}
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

var (
	// statedDefault matches a default that is the same for all jobs. The table has a column for it.
	statedDefault = regexp.MustCompile(`; (\S+) by default`)
	codeOrMarkup  = regexp.MustCompile("`[^`]*`|[<*]")
)

// row returns a field's row. It fails if the field has no description, or if that disagrees with WithDefaults.
func (w *schemaWriter) row(t *testing.T, f documentedField) []string {
	meaning := w.words.Field(f.owner, f.Name)
	require.NotEmpty(t, meaning, "%s needs a comment on %s.%s", f.path, f.owner.Name(), f.Name)

	defaultValue := ""
	filled, isFilled := w.defaultOf(f.path)
	switch stated := statedDefault.FindStringSubmatch(meaning); {
	case stated != nil:
		if isFilled {
			require.Equal(t, fmt.Sprint(filled), stated[1], "the default of %s", f.path)
		}
		defaultValue, meaning = "`"+stated[1]+"`", strings.Replace(meaning, stated[0], "", 1)
	case isFilled:
		require.Contains(t, meaning, "default", "%s has the default %v", f.path, filled)
	case f.required:
		defaultValue = "required"
	case f.Type.Kind() == reflect.Bool && !strings.Contains(meaning, "By default"):
		defaultValue = "`false`"
	}

	for _, v := range w.words.Values(f.Type) {
		text, isDefault := strings.CutSuffix(v.Meaning, " (the default)")
		if isDefault {
			defaultValue = "`" + v.Text + "`"
		}
		if text != "" {
			meaning += fmt.Sprintf(" `%s`: %s.", v.Text, text)
		}
	}
	if f.Tag.Get("alone") != "" {
		meaning += " As a shorthand, write it in place of the map."
	}
	if f.inSpec {
		meaning += probeLimit(t, f) + probeKinds(f)
	}
	meaning = codeOrMarkup.ReplaceAllStringFunc(meaning, func(s string) string {
		if len(s) == 1 {
			return `\` + s
		}
		return s
	})
	return []string{"`" + f.path + "`", f.typeName(), defaultValue, meaning}
}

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
