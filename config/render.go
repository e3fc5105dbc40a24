package config

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Render writes j as a self-contained job file that Load reads back as the same spec. Unresolved
// checksums stay as references, with a comment.
func Render(j Job) (string, error) {
	canonical, err := j.Spec.Canonical()
	if err != nil {
		return "", err
	}
	tree, err := strict.ParseJSON(canonical)
	if err != nil {
		return "", fmt.Errorf("render %s: %w", j.Spec.Job, err)
	}
	if j.Spec.Kind == api.KindWorkflow { // JSON has these fields for all jobs
		tree = without(tree, "command", "resources")
	}
	for _, c := range j.Checksums {
		owner := tree
		if c.Task != "" {
			owner = tree.Field("tasks").Field(c.Task)
		}
		a := owner.Field("artifacts").Items[c.Artifact]
		a.Fields = append(a.Fields, strict.Field{
			Name: checksumField, Value: &strict.Node{Kind: strict.String, Text: c.URL},
		})
	}
	if j.ConfirmSet {
		tree.Fields = append(tree.Fields, strict.Field{
			Name: "confirm", Value: &strict.Node{Kind: strict.Bool, Text: strconv.FormatBool(j.Confirm)},
		})
	}
	w := new(yamlWriter)
	w.writeMap(tree, 0, nil)
	return w.String(), nil
}

// RenderTree writes a tree of fields as a job file. Its strings are read back literally, so they cannot refer to
// variables.
func RenderTree(n *strict.Node) string {
	w := new(yamlWriter)
	w.writeMap(n, 0, nil)
	return w.String()
}

// yamlWriter writes a tree as YAML that all parsers read alike.
type yamlWriter struct{ strings.Builder }

func (w *yamlWriter) writeMap(n *strict.Node, depth int, p *fieldPath) {
	for i, f := range n.Fields {
		if i > 0 {
			w.indent(depth)
		}
		w.WriteString(formatKey(f.Name) + ":")
		at := p.field(f.Name)
		switch {
		case f.Value.Kind == strict.Map && len(f.Value.Fields) > 0:
			w.WriteByte('\n')
			w.indent(depth + 1)
			w.writeMap(f.Value, depth+1, at)
			continue
		case f.Value.Kind == strict.List && len(f.Value.Items) > 0:
			w.WriteByte('\n')
			w.writeList(f.Value, depth+1, at)
			continue
		}
		w.WriteByte(' ')
		w.writeScalar(f.Value, depth+1, at)
		if at.isArtifactField(checksumField) {
			w.WriteString(" # read when deploying")
		}
		w.WriteByte('\n')
	}
}

func (w *yamlWriter) writeList(n *strict.Node, depth int, p *fieldPath) {
	for i, item := range n.Items {
		w.indent(depth)
		w.WriteString("- ")
		at := &fieldPath{parent: p, item: i + 1}
		if item.Kind == strict.Map && len(item.Fields) > 0 {
			w.writeMap(item, depth+1, at)
			continue
		}
		w.writeScalar(item, depth+1, at)
		w.WriteByte('\n')
	}
}

func (w *yamlWriter) indent(depth int) { w.WriteString(strings.Repeat("  ", depth)) }

// plainText and amount match text that every version of YAML reads as a string without quotes: text that starts like a
// word, a path or a shell variable, and amounts with a unit. nonString matches words that some versions read as another
// type.
var (
	plainText = lazyregexp.New(`^([A-Za-z/$]|\.+/)[ -~]*$`)
	amount    = lazyregexp.New(`^[0-9]+(\.[0-9]+)?(ms|s|m|h|%|[KMGT]?i?B)([0-9]+(ms|s|m|h))*$`)
	nonString = lazyregexp.New(`(?i)^(y|n|yes|no|on|off|true|false|null)$`)
)

func isPlainScalar(s string) bool {
	if amount().MatchString(s) {
		return true
	}
	isText := plainText().MatchString(s) && !nonString().MatchString(s)
	looksLikeKey := strings.Contains(s, ": ") || strings.HasSuffix(s, ":")
	wouldBeTruncated := strings.Contains(s, " #") || strings.HasSuffix(s, " ")
	return isText && !looksLikeKey && !wouldBeTruncated
}

func formatKey(s string) string {
	if isPlainScalar(s) && !strings.ContainsAny(s, ":#?") {
		return s
	}
	return quote(s)
}

// quote writes s in double quotes, valid in both YAML and JSON.
func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case unicode.IsPrint(r):
			b.WriteRune(r)
		case r <= 0xff:
			fmt.Fprintf(&b, `\x%02x`, r)
		case r <= 0xffff:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\U%08x`, r)
		}
	}
	b.WriteByte('"')
	return b.String()
}

func (w *yamlWriter) writeScalar(n *strict.Node, depth int, p *fieldPath) {
	switch n.Kind {
	case strict.Map:
		w.WriteString("{}")
	case strict.List:
		w.WriteString("[]")
	case strict.String:
		w.writeText(escapeVariables(n.Text, p), depth)
	default:
		w.WriteString(n.Text)
	}
}

// writeText writes a string as plain text, as a block of lines, or in quotes.
func (w *yamlWriter) writeText(s string, depth int) {
	switch {
	case isPlainScalar(s):
		w.WriteString(s)
	case fitsBlockScalar(s):
		lines := strings.Split(strings.TrimSuffix(s, "\n"), "\n")
		w.WriteString("|")
		if !strings.HasSuffix(s, "\n") {
			w.WriteString("-")
		}
		for _, line := range lines {
			w.WriteByte('\n')
			if line != "" {
				w.indent(depth)
			}
			w.WriteString(line)
		}
	default:
		w.WriteString(quote(s))
	}
}

// fitsBlockScalar reports whether a YAML block scalar can represent s exactly.
func fitsBlockScalar(s string) bool {
	body := strings.TrimSuffix(s, "\n")
	if !strings.Contains(body, "\n") || strings.HasSuffix(body, "\n") || strings.HasPrefix(body, " ") ||
		strings.HasPrefix(body, "\n") {
		return false
	}
	for _, line := range strings.Split(body, "\n") {
		if strings.HasSuffix(line, " ") || strings.HasPrefix(line, "\t") ||
			strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) && r != '\t' }) {
			return false
		}
	}
	return true
}

// escapeVariables escapes s so that no variable in it is expanded when it is read back.
func escapeVariables(s string, p *fieldPath) string {
	if !strings.Contains(s, "${") {
		return s
	}
	var b strings.Builder
	for at := 0; at < len(s); {
		r := nextReference(s, at)
		b.WriteString(s[at:r.begin])
		if r.end == r.begin {
			break
		}
		at = r.end
		switch {
		case r.literal: // reads as ${, but must stay $${
			b.WriteString("$$${")
		case p.isShellCommand() && r.name == "" && r.raw == strings.ToUpper(r.raw):
			// Cannot be mistaken for a job file variable.
			b.WriteString(r.raw)
			at = r.begin + len(r.raw)
		default:
			b.WriteString("$${" + s[r.begin+2:r.end])
		}
	}
	return b.String()
}
