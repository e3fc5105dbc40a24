// Package schematest checks that a migrate.Schema tells the truth about its importer, and that the manual shows it.
package schematest

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/generated"
	"github.com/perigee-sched/perigee/migrate"
)

// Example sets one field.
type Example struct {
	Value string // JSON
	// With has more fields that it needs, as JSON by path. They are set both with and without it.
	With map[string]string
}

// EachField sets each field of a schema in turn, in the JSON object base. A field that is carried over must change the
// jobs that translate returns, and the notes must name any other. Without an example, a field gets the string "x".
func EachField(
	t *testing.T, s migrate.Schema, base string, examples map[string]Example,
	translate func(t *testing.T, object []byte) []*migrate.Job,
) {
	for _, f := range append(slices.Clone(s), migrate.Field{Path: "notInTheSchema", Support: migrate.Unsupported}) {
		t.Run(f.Path, func(t *testing.T) {
			example, without := examples[f.Path], []byte(base)
			for _, path := range slices.Sorted(maps.Keys(example.With)) {
				without = Set(t, without, path, example.With[path])
			}
			jobs := translate(t, Set(t, without, f.Path, cmp.Or(example.Value, `"x"`)))
			if f.Support == migrate.Carried {
				require.NotEqual(t, specsOf(t, translate(t, without)), specsOf(t, jobs), "it must change the job")
				return
			}
			at := strings.NewReplacer("[]", "[0]", "*", mapKey).Replace(f.Path)
			require.Contains(t, subjectsOf(jobs), at+"\n", "the report must name it")
		})
	}
}

// mapKey is the key that Set uses for *.
const mapKey = "KEY"

// Set returns a JSON object with a value at a path of a schema. In lists, it changes the first item.
func Set(t *testing.T, object []byte, path, value string) []byte {
	t.Helper()
	var root any
	require.NoError(t, json.Unmarshal(object, &root))
	steps := strings.Split(strings.NewReplacer("[]", ".[]", "*", mapKey).Replace(path), ".")
	changed, err := json.Marshal(set(root, steps, json.RawMessage(value)))
	require.NoError(t, err)
	return changed
}

func set(parent any, steps []string, value any) any {
	if len(steps) == 0 {
		return value
	}
	if steps[0] == "[]" {
		list, _ := parent.([]any)
		if len(list) == 0 {
			list = []any{nil}
		}
		list[0] = set(list[0], steps[1:], value)
		return list
	}
	object, ok := parent.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	object[steps[0]] = set(object[steps[0]], steps[1:], value)
	return object
}

func specsOf(t *testing.T, jobs []*migrate.Job) (text string) {
	for _, j := range jobs {
		spec, err := json.Marshal(j.Spec)
		require.NoError(t, err)
		text += string(spec) + "\n"
	}
	return text
}

func subjectsOf(jobs []*migrate.Job) (text string) {
	for _, j := range jobs {
		for _, note := range j.Notes {
			text += note.Subject + "\n"
		}
	}
	return text
}

// InManual requires that the reference of an importer has the table of a schema, in the block "fields of NAME".
func InManual(t *testing.T, importer, name string, s migrate.Schema) {
	t.Helper()
	generated.Block(t, "../../docs/reference/"+importer+"-import.md", "fields of "+name, s.Markdown())
}

// Report writes the jobs to a temporary directory, and returns their report.
func Report(t *testing.T, jobs ...*migrate.Job) string {
	t.Helper()
	dir := t.TempDir()
	_, err := migrate.Write(dir, "a test", jobs)
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(dir, "REPORT.md"))
	require.NoError(t, err)
	return string(text)
}

// Decisions returns a line "SUBJECT: DETAIL" for each note that keeps `import --deploy` from deploying.
func Decisions(jobs ...*migrate.Job) (text string) {
	for _, j := range jobs {
		for _, note := range j.Notes {
			if note.BlocksDeploy() {
				text += note.Subject + ": " + note.Detail + "\n"
			}
		}
	}
	return text
}
