package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// fieldPath is the path of a value in a job. It is only formatted when needed.
type fieldPath struct {
	parent *fieldPath
	name   string
	item   int // from 1; 0 for a field
}

func (p *fieldPath) field(name string) *fieldPath { return &fieldPath{parent: p, name: name} }

func (p *fieldPath) String() string {
	switch {
	case p == nil:
		return ""
	case p.item > 0:
		return strict.Index(p.parent.String(), p.item-1)
	}
	return strict.Join(p.parent.String(), p.name)
}

// isJob reports whether p holds the fields of a job: at the top level, or in a workflow task.
func (p *fieldPath) isJob() bool {
	return p == nil || p.parent != nil && p.parent.parent == nil && p.parent.name == "tasks" && p.item == 0
}

// isShellCommand reports whether the value is a /bin/sh command line, in which ${PORT_HTTP} belongs to the shell.
func (p *fieldPath) isShellCommand() bool {
	if p == nil {
		return false
	}
	if p.item > 0 {
		return p.parent.name == "setup" && p.parent.parent.isJob()
	}
	top := p
	for !top.parent.isJob() {
		top = top.parent
	}
	return p.name == "command" && top.name != "env" && top.name != "labels" && top.name != "variables" &&
		top.name != "parameters"
}

// isArtifactField reports whether the value is the artifact field called name.
func (p *fieldPath) isArtifactField(name string) bool {
	return p != nil && p.name == name && p.item == 0 && p.parent != nil && p.parent.item > 0 &&
		p.parent.parent.name == "artifacts" && p.parent.parent.parent.isJob()
}

const checksumField = "sha256_from"

// expand returns a copy of n with variables expanded and removed fields left out.
func (b *builder) expand(n *strict.Node, p *fieldPath) *strict.Node {
	b.visited++
	if !b.budget.charge(decodeCost) {
		return n
	}
	switch n.Kind {
	case strict.Map:
		out := &strict.Node{Kind: strict.Map, At: n.At, Fields: make([]strict.Field, 0, len(n.Fields))}
		for _, f := range n.Fields {
			if !f.Removed {
				f.Value = b.expand(f.Value, p.field(f.Name))
			}
			if strings.Contains(f.Name, "${") && variableRef().MatchString(f.Name) {
				b.fail(f.At, p.field(f.Name).String(), "variables are expanded in values, not in names")
				b.reported[f.At] = true
			}
			out.Fields = append(out.Fields, f)
		}
		if p.isConfigFile() && !b.budget.exceeded {
			return b.inlineFile(out, p)
		}
		return out
	case strict.List:
		out := &strict.Node{Kind: strict.List, At: n.At, Items: make([]*strict.Node, len(n.Items))}
		for i, item := range n.Items {
			out.Items[i] = b.expand(item, &fieldPath{parent: p, item: i + 1})
		}
		return out
	case strict.String:
		// Checksum URLs are expanded once the URI is known.
		if p == nil || !p.isArtifactField(p.name) || !isChecksumField(p.name) {
			return b.expandString(n, p)
		}
	case strict.Bool, strict.Null, strict.Number:
	}
	return n
}

var variableRef = lazyregexp.New(`\$\{[a-z][a-z0-9_]{0,62}\}`)

// expandString expands the variables in a string, and makes relative file:// URIs of artifacts absolute.
func (b *builder) expandString(n *strict.Node, p *fieldPath) *strict.Node {
	out, dir := n, filepath.Dir(n.At.File)
	if strings.Contains(n.Text, "${") {
		out, dir = b.interpolate(n, p)
	}
	if out.Kind == strict.String && (p.isArtifactField("uri") || p.isArtifactField(checksumField)) {
		if uri := absoluteURI(out.Text, dir); uri != out.Text {
			if dir == unknownDir {
				b.fail(n.At, p.String(), "is the relative path %s from an earlier deploy, whose directory is unknown: "+
					"give the variable a value with --set", out.Text)
				return out
			}
			b.budget.charge(len(uri))
			clone := *out
			clone.Text, out = uri, &clone
		}
	}
	return out
}

// interpolate expands the variables in n. It also returns the base directory for a relative path.
func (b *builder) interpolate(n *strict.Node, p *fieldPath) (*strict.Node, string) {
	dir := filepath.Dir(n.At.File)
	var text strings.Builder
	defer func() { b.budget.charge(text.Cap()) }()
	quote := outsideQuotes
	for at := 0; at < len(n.Text) && b.budget.charge(0); {
		r := nextReference(n.Text, at)
		text.WriteString(n.Text[at:r.begin])
		quote = quote.after(n.Text[at:r.begin])
		at = r.end
		switch {
		case r.end == r.begin: // no more references
			text.WriteString(n.Text[r.begin:])
			at = len(n.Text)
		case r.literal:
			text.WriteString("${")
		case r.name == "" || !r.closed:
			if !p.isShellCommand() && !p.isFileContent() || b.looksLikeVariable(r) {
				b.failMalformed(n, p, r)
				continue
			}
			text.WriteString(n.Text[r.begin:r.end])
		default:
			v := b.lookup(n, p, r)
			if v == nil {
				continue
			}
			b.recordOrigin(n.At, v)
			if r.begin == 0 && r.end == len(n.Text) {
				if !b.budget.charge(decodeCost * len(v.result.Items)) {
					return n, dir
				}
				return copyAt(v.result, n.At), v.dir
			}
			if v.result.Kind == strict.List {
				b.failReference(n, p, r,
					"%s is a list, so it cannot be a part of a text: use it as the whole value", r.raw)
				continue
			}
			b.warnOfShellSyntax(n.At, p, v, quote)
			text.WriteString(v.result.Text)
			b.expandedBytes += len(v.result.Text)
		}
		if b.expandedBytes > 4*api.MaxSpec {
			b.failReference(n, p, r, "is too long: all expanded values together may have %d bytes", 4*api.MaxSpec)
			break
		}
	}
	return &strict.Node{Kind: strict.String, Text: text.String(), At: n.At}, dir
}

// copyAt returns a copy of a variable's value, positioned where the variable is used.
func copyAt(n *strict.Node, at strict.Position) *strict.Node {
	out := *n
	out.At, out.Items = at, nil
	for _, item := range n.Items {
		out.Items = append(out.Items, copyAt(item, at))
	}
	return &out
}

// reference is a ${…} in a string.
type reference struct {
	begin, end int
	raw        string
	name       string // "" if it is not a valid variable name
	closed     bool   // whether } follows the name
	literal    bool   // whether it is the escape $${
}

// nextReference returns the first reference at or after an offset, or an empty one at the end of the
// text.
func nextReference(text string, at int) reference {
	i := strings.Index(text[at:], "${")
	if i < 0 {
		return reference{begin: len(text), end: len(text)}
	}
	i += at
	if i > at && text[i-1] == '$' {
		return reference{begin: i - 1, end: i + 2, literal: true}
	}
	r := reference{begin: i, end: i + 2}
	word := i + 2
	for word < len(text) && word < i+66 &&
		(text[word] == '_' || text[word] >= '0' && text[word] <= '9' ||
			text[word]|0x20 >= 'a' && text[word]|0x20 <= 'z') {
		word++
	}
	if name := text[i+2 : word]; variableName().MatchString(name) {
		r.name, r.end = name, word
	}
	if word < len(text) && text[word] == '}' && word > i+2 {
		r.closed, r.end = true, word+1
	}
	r.raw = text[i:max(r.end, word)]
	return r
}

// looksLikeVariable reports whether something that looks like a shell variable was probably meant as a job file
// variable.
func (b *builder) looksLikeVariable(r reference) bool {
	word := strings.Trim(r.raw, "${}")
	return r.name != "" || word != strings.ToUpper(word) && b.vars[strings.ToLower(word)] != nil
}

// failMalformed reports a reference that is not a valid variable.
func (b *builder) failMalformed(n *strict.Node, p *fieldPath, r reference) {
	lower := strings.ToLower(strings.Trim(r.raw, "${}"))
	raw := r.raw
	if end := strings.IndexAny(n.Text[r.begin:], "}\n"); end > 0 && end < 40 && n.Text[r.begin+end] == '}' {
		raw = n.Text[r.begin : r.begin+end+1]
	}
	switch {
	case b.vars[lower] != nil:
		b.failReference(n, p, r, "%s is not a variable: did you mean ${%s}? Or %s", raw, lower, escapeHint(p, raw))
	case r.closed:
		b.failReference(n, p, r, "%s is not a variable name, which has lower-case letters, digits and _; %s",
			raw, escapeHint(p, raw))
	default:
		b.failReference(n, p, r, "%s is not a variable, which is written ${name}; %s", raw, escapeHint(p, raw))
	}
}

// escapeHint returns advice on how to write the text literally.
func escapeHint(p *fieldPath, raw string) string {
	if p.isShellCommand() {
		return fmt.Sprintf("write $%s for a shell variable", raw)
	}
	return fmt.Sprintf("write $%s for that literal text", raw)
}

// lookup returns the variable of a reference. If the variable has no value, lookup returns nil after
// reporting the problem.
func (b *builder) lookup(n *strict.Node, p *fieldPath, r reference) *variable {
	if v := b.resolveVariable(r.name); v != nil {
		if v.result == nil {
			b.reported[n.At] = true
			return nil
		}
		return v
	}
	switch {
	case r.name == "uri":
		b.failReference(n, p, r, "%s is only known in sha256_from", r.raw)
	case (r.name == "team" || r.name == "stage" || r.name == "name") && b.inJob:
		b.failReference(n, p, r, "%s", missingBuiltIn(r.name))
	case r.name == "team" || r.name == "stage" || r.name == "name":
		b.reported[n.At] = true // the problem with job is reported elsewhere
	default:
		known := append(append([]string{}, b.names...), "team", "stage", "name")
		if b.vars["uri"] != nil {
			known = append(known, "uri")
		}
		if near := strict.Nearest(r.name, known); near != "" {
			b.failReference(n, p, r, "%s is not a variable: did you mean ${%s}? Or %s",
				r.raw, near, escapeHint(p, r.raw))
			break
		}
		b.failReference(n, p, r, "%s is not a variable; known: %s; %s",
			r.raw, strings.Join(known, ", "), escapeHint(p, r.raw))
	}
	return nil
}

func missingBuiltIn(name string) string {
	switch name {
	case "stage":
		return "${stage} has no value, because there are no stages: add stages, or write the stage itself"
	case "name":
		return "${name} has no value: add the field name next to the field job"
	}
	return "${" + name + "} takes its value from the field job, so that field cannot use it"
}

// failReference reports a problem at a reference and suppresses other problems with the same value.
func (b *builder) failReference(n *strict.Node, p *fieldPath, r reference, format string, args ...any) {
	b.reported[n.At] = true
	nth := strings.Count(n.Text[:min(r.begin, len(n.Text))], r.raw)
	b.fail(b.files[n.At.File].locate(n.At, r.raw, nth), p.String(), format, args...)
}

// recordOrigin records the origin of a variable's value, to show with problems of the value at this position.
func (b *builder) recordOrigin(at strict.Position, v *variable) {
	if v.origin == "" {
		return
	}
	text := fmt.Sprintf("${%s} is %s, from %s", v.name, v.result.Describe(), v.origin)
	if !slices.Contains(b.notes[at], text) {
		b.budget.charge(nodeCost + len(text))
		b.notes[at] = append(b.notes[at], text)
	}
}

// locate returns the position of the nth occurrence of text, counted from 0, at or after a position. It
// returns that position if there is none.
func (f file) locate(at strict.Position, text string, nth int) strict.Position {
	lines := f.lines
	for i := max(at.Line-1, 0); i < len(lines) && text != ""; i++ {
		from := 0
		if i == at.Line-1 {
			for range max(at.Column-1, 0) {
				_, size := utf8.DecodeRuneInString(lines[i][from:])
				from += size
			}
		}
		for {
			j := strings.Index(lines[i][from:], text)
			if j < 0 {
				break
			}
			from += j
			if nth == 0 {
				return strict.Position{Line: i + 1, Column: utf8.RuneCountInString(lines[i][:from]) + 1, File: at.File}
			}
			nth, from = nth-1, from+len(text)
		}
	}
	return at
}
