package config

import (
	"encoding/json"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// maxJSON is the maximum size of a spec as JSON. It exceeds every valid spec.
const maxJSON = 2 * api.MaxSpec

// JSON converts a document from YAML to JSON. It reads YAML as job files do, but no
// other file, and fills in no variables. name stands for the text in errors, each of which is an *Error.
func JSON(name, text string) (json.RawMessage, error) {
	f := newFile(name, []byte(text))
	tree, err := f.parseOne()
	if err != nil {
		return nil, err
	}
	w := new(jsonWriter)
	w.writeValue(tree)
	if w.Len() > maxJSON {
		return nil, f.fail(tree.At, "has more than %d bytes once aliases are expanded", maxJSON)
	}
	return json.RawMessage(w.String()), nil
}

// jsonWriter writes a tree as JSON. Aliases share nodes, so the text may be much longer than the tree:
// once it has more than maxJSON bytes, the writer adds no more.
type jsonWriter struct{ strings.Builder }

func (w *jsonWriter) writeValue(n *strict.Node) {
	if w.Len() > maxJSON {
		return
	}
	switch {
	case n.Kind == strict.Null:
		w.WriteString("null")
	case n.Kind == strict.Bool:
		w.WriteString(strings.ToLower(n.Text))
	case n.Kind == strict.Number && json.Valid([]byte(n.Text)):
		w.WriteString(n.Text)
	case n.Kind == strict.List:
		w.WriteByte('[')
		for i, item := range n.Items {
			w.writeSeparator(i)
			w.writeValue(item)
		}
		w.WriteByte(']')
	case n.Kind == strict.Map:
		w.WriteByte('{')
		for i, f := range n.Fields {
			w.writeSeparator(i)
			w.writeQuoted(f.Name)
			w.WriteByte(':')
			w.writeValue(f.Value)
		}
		w.WriteByte('}')
	default:
		w.writeQuoted(n.Text)
	}
}

func (w *jsonWriter) writeSeparator(i int) {
	if i > 0 {
		w.WriteByte(',')
	}
}

func (w *jsonWriter) writeQuoted(s string) {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false) // would make commands longer
	_ = e.Encode(s)        // writes to memory
}
