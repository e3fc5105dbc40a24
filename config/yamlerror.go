package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/api/strict"
)

// CheckYAML explains a syntax error in the first document of another tool's file. It does not quote the line, which may
// have a password.
func CheckYAML(name string, text []byte) error {
	err := yaml.Unmarshal(text, new(yaml.Node))
	if _, isSyntax := errors.AsType[*yaml.LoadError](err); !isSyntax {
		return nil
	}
	p := newFile(name, text).syntaxError(err).Problems[0]
	return fmt.Errorf("%s: %s", p.Where, p.Message)
}

// syntaxError converts a YAML parser error into one that locates the mistake and explains how to fix it.
func (f file) syntaxError(err error) *Error {
	var loadErr *yaml.LoadError
	if !errors.As(err, &loadErr) {
		return f.fail(strict.Position{}, "is not YAML: %v", err)
	}
	at := strict.Position{Line: loadErr.Mark.Line, Column: loadErr.Mark.Column}
	begin := strict.Position{Line: loadErr.ContextMark.Line, Column: loadErr.ContextMark.Column}
	if begin.Line == 0 {
		begin = at
	}
	pos, blank := f.findInvisible(begin, at)
	if blank == "" && strings.Contains(loadErr.Message, "mapping values are not allowed") {
		pos, blank = f.findInvisibleAfterColon(at)
	}
	if blank != "" {
		return f.fail(pos, "has %s, which is not a space in YAML: write a space", blank)
	}
	var message string
	if strings.HasPrefix(f.line(at), "```") {
		return f.fail(at, "is the fence of a code block, not YAML: remove the lines that begin with ```")
	}
	// For an unclosed list or map, report where it starts, not where the parser noticed.
	unclosed := f.runeAt(at) == ':' || at.Line >= len(f.lines)
	switch m := loadErr.Message; {
	case strings.Contains(m, "max depth"):
		message = fmt.Sprintf("is nested more than %d levels deep", maxDepth)
	case strings.Contains(m, "tab character"), f.runeAt(at) == '\t':
		message = "is indented with a tab: use spaces"
	case strings.Contains(m, "cannot start any token"):
		message = fmt.Sprintf("a value cannot begin with %c: put it in quotes", f.runeAt(at))
	case strings.Contains(m, "mapping values are not allowed"):
		message = "unexpected colon: put text with a colon in quotes, or check the indentation of the line"
	case strings.Contains(m, "sequence entries are not allowed"):
		message = "a list cannot begin here: begin it on a line of its own"
	case strings.Contains(m, "expected ':'"):
		at, message = begin, "is not a field, which is written name: value"
	case strings.Contains(m, "',' or ']'") && unclosed:
		at, message = begin, "the list does not end: ] is missing"
	case strings.Contains(m, "',' or '}'") && unclosed:
		at, message = begin, "the map does not end: } is missing"
	case strings.Contains(m, "',' or ']'"):
		message = fmt.Sprintf("expected , or ] in the list that begins on line %d", begin.Line)
	case strings.Contains(m, "',' or '}'"):
		message = fmt.Sprintf("expected , or } in the map that begins on line %d", begin.Line)
	case strings.Contains(m, "expected '-'"):
		message = fmt.Sprintf("expected another - of the list that begins on line %d", begin.Line)
	case strings.Contains(m, "expected key"):
		message = fmt.Sprintf("expected another field of the map that begins on line %d: "+
			"check the indentation of the line, and that quotes end where the value does", begin.Line)
	case strings.Contains(m, "unexpected end of stream"):
		at, message = begin, "the quoted text does not end"
	case strings.Contains(m, "unknown escape"):
		message = `unknown escape: write \\ for a backslash, or put the text in single quotes`
	case strings.Contains(m, "<document start>"):
		message = "unexpected text after the end of the document: start another one with ---"
	case strings.Contains(m, "comment without"):
		message = "a comment needs a space before its #"
	case strings.HasPrefix(m, "unknown anchor"):
		name, _, _ := strings.Cut(strings.TrimPrefix(m, "unknown anchor '"), "'")
		message = fmt.Sprintf("no anchor &%s before this alias", strict.Shorten(name))
	default:
		message = "is not YAML: " + strict.Shorten(m)
	}
	if line := f.line(at); strings.Contains(line, "${") && strings.ContainsAny(line, "{[") &&
		strings.HasPrefix(message, "expected ,") {
		message += `; inside { } and [ ], write variables in quotes: "${name}"`
	}
	return f.fail(at, "%s", message)
}

func (f file) line(at strict.Position) string {
	if at.Line < 1 || at.Line > len(f.lines) {
		return ""
	}
	return f.lines[at.Line-1]
}

// runeAt returns the character at a position, or 0 at the end of the line.
func (f file) runeAt(at strict.Position) rune {
	if line := []rune(f.line(at)); at.Column >= 1 && at.Column <= len(line) {
		return line[at.Column-1]
	}
	return 0
}

// findInvisible finds a character that looks like a space but is not, near the start of the text that failed to parse.
func (f file) findInvisible(begin, end strict.Position) (at strict.Position, name string) {
	for line := max(begin.Line, 1); line <= min(end.Line, begin.Line+1, len(f.lines)); line++ {
		column := 0
		for _, r := range f.lines[line-1] {
			column++
			if name := strict.DescribeInvisible(r); name != "" {
				return strict.Position{Line: line, Column: column}, name
			}
		}
	}
	return at, ""
}

// findInvisibleAfterColon finds a character that looks like a space after a colon, in the last non-empty line above
// here. Such a line was read as text that continues here.
func (f file) findInvisibleAfterColon(here strict.Position) (at strict.Position, name string) {
	for line := here.Line - 1; line >= 1; line-- {
		text := f.lines[line-1]
		if trimmed := strings.TrimSpace(text); trimmed == "" || trimmed[0] == '#' {
			continue
		}
		field, value, _ := strings.Cut(text, ":")
		r, _ := utf8.DecodeRuneInString(value)
		return strict.Position{Line: line, Column: utf8.RuneCountInString(field) + 2}, strict.DescribeInvisible(r)
	}
	return at, ""
}
