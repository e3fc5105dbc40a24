package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Support is what Perigee makes of a field of an old scheduler.
type Support string

// The levels of support, as the manual names them.
const (
	Carried     Support = "carried over"
	Adapted     Support = "changed"
	NoEffect    Support = "without effect"
	Unsupported Support = "unsupported"
)

// Field is a field in the schema of an old scheduler.
type Field struct {
	// Path has [] for the items of a list, and * for the keys of a map: container.volumes[].mode, secrets.*.source. An
	// object needs a row of its own only if it matters while it is empty.
	Path    string
	Support Support
	// Detail is Markdown: the counterpart, how it changes, why it has no effect, or what to do instead.
	Detail string
	// Quiet lists the values, as JSON, that behave in Perigee as before, such as the default. Check omits them, and
	// also null, "", [] and {}.
	Quiet []string
}

// Schema lists every field of an object of an old scheduler, at every depth. Importers, compatibility APIs and the
// manual all read it.
type Schema []Field

// RowsOf returns a function that returns a row for each of the paths, which are separated by spaces.
func RowsOf(support Support) func(paths, detail string, quiet ...string) Schema {
	return func(paths, detail string, quiet ...string) (rows Schema) {
		for path := range strings.FieldsSeq(paths) {
			rows = append(rows, Field{Path: path, Support: support, Detail: detail, Quiet: quiet})
		}
		return rows
	}
}

// Under returns rows as fields of the object at a path.
func Under(path string, parts ...Schema) Schema {
	rows := slices.Concat(parts...)
	for i := range rows {
		rows[i].Path = path + "." + rows[i].Path
	}
	return rows
}

// Finding is a field of an object that is not carried over as it is.
type Finding struct {
	Field
	At      string // like Path, with indexes and keys
	Unknown bool   // the schema lacks it; it counts as Unsupported
}

// Check returns the findings of a JSON object, sorted by path. It returns none for invalid JSON, which the caller
// decodes too.
func (s Schema) Check(object []byte) []Finding {
	w := schemaWalker{fields: map[string]Field{}, parents: map[string]bool{"": true}}
	for _, f := range s {
		w.fields[f.Path] = f
		for i, c := range f.Path {
			if c == '.' || c == '[' {
				w.parents[f.Path[:i]] = true
			}
		}
	}
	var value map[string]any
	if json.Unmarshal(object, &value) == nil {
		w.walk("", "", value)
	}
	return w.findings
}

type schemaWalker struct {
	fields   map[string]Field
	parents  map[string]bool // paths with fields below them
	findings []Finding
}

func (w *schemaWalker) walk(path, at string, value any) {
	f, known := w.fields[path]
	descended := w.parents[path] && w.descend(path, at, value)
	if known && f.Support == Carried || !known && descended {
		return
	}
	if !known {
		f = Field{Path: path, Support: Unsupported, Detail: "Perigee does not know this field"}
	}
	text, _ := json.Marshal(value) // it was decoded
	isEmpty := slices.Contains([]string{"null", `""`, "[]"}, string(text)) || string(text) == "{}" && !descended
	if !isEmpty && !slices.Contains(f.Quiet, string(text)) {
		w.findings = append(w.findings, Finding{f, at, !known})
	}
}

// descend walks the items or fields of a value, and reports whether it is a list or an object.
func (w *schemaWalker) descend(path, at string, value any) bool {
	join := func(parent, name string) string { return strings.TrimPrefix(parent+"."+name, ".") }
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			w.walk(path+"[]", fmt.Sprintf("%s[%d]", at, i), item)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			inner := join(path, name)
			_, known := w.fields[inner]
			if !known && !w.parents[inner] || name == "" || strings.ContainsAny(name, ".[") {
				inner = join(path, "*")
			}
			w.walk(inner, join(at, name), value[name])
		}
	default:
		return false
	}
	return true
}

// Markdown returns the schema as a table for the manual. Consecutive fields with the same text share a row.
func (s Schema) Markdown() string {
	var b strings.Builder
	b.WriteString("| Field | Support | Details |\n| --- | --- | --- |\n")
	var paths []string
	for i, f := range s {
		paths = append(paths, "`"+f.Path+"`")
		if i+1 == len(s) || s[i+1].Support != f.Support || s[i+1].Detail != f.Detail {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", strings.Join(paths, ", "), f.Support,
				strings.ReplaceAll(f.Detail, "|", `\|`))
			paths = nil
		}
	}
	return b.String()
}

// AddFindings adds a note for each finding.
func (j *Job) AddFindings(findings []Finding) {
	urgencies := map[Support]Urgency{Adapted: Changed, NoEffect: Ignored, Unsupported: Missing}
	for _, f := range findings {
		j.AddNote(urgencies[f.Support], f.At, "%s", f.Detail)
	}
}
