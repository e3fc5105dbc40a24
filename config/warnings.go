package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// This file finds the likely mistakes of a job file that its spec no longer shows.

const maxWarnings = 10 // of a job

func (b *builder) warn(at strict.Position, p *fieldPath, format string, args ...any) {
	if len(b.warnings) == maxWarnings {
		return
	}
	text := fmt.Sprintf("%s:%d: %s: %s", at.File, at.Line, p, fmt.Sprintf(format, args...))
	if !slices.Contains(b.warnings, text) && b.budget.retain(len(text)) {
		b.warnings = append(b.warnings, text)
	}
}

// warnOfOverrides warns of the values in the job's own file that the stage of a template replaces.
func (b *builder) warnOfOverrides(base, stage *strict.Node, p *fieldPath) {
	index := newFieldIndex(base.Fields, 0)
	for _, over := range stage.Fields {
		i := index.find(base.Fields, over.Name)
		if i < 0 || base.Fields[i].Removed {
			continue
		}
		value := base.Fields[i].Value
		if value.Kind == strict.Map && over.Value.Kind == strict.Map {
			b.warnOfOverrides(value, over.Value, p.field(over.Name))
			continue
		}
		templateWins := value.At.File == b.src.name && over.Value.At.File != b.src.name
		if templateWins && !isSameValue(value, over.Value) {
			b.warn(value.At, p.field(over.Name),
				"has no effect in stage %s, since %s:%d overrides it: set it in this file's stages.%[1]s too",
				b.stage, over.Value.At.File, over.Value.At.Line)
		}
	}
}

func isSameValue(a, b *strict.Node) bool {
	isSameField := func(x, y strict.Field) bool { return x.Name == y.Name && isSameValue(x.Value, y.Value) }
	return a.Text == b.Text && slices.EqualFunc(a.Items, b.Items, isSameValue) &&
		slices.EqualFunc(a.Fields, b.Fields, isSameField)
}

// warnOfShellSyntax warns if the shell would interpret a value that comes from outside of the file, and that no pattern
// has checked. The warning omits the value, which may be a secret.
func (b *builder) warnOfShellSyntax(at strict.Position, p *fieldPath, v *variable, quote shellQuote) {
	_, isGiven := b.overrides.byName[v.name]
	isForShell := p.isShellCommand() || p.isShortBefore()
	if !isGiven || v.Pattern != "" || !isForShell {
		return
	}
	i := strings.IndexAny(v.result.Text, quote.metacharacters())
	if i < 0 && quote == outsideQuotes {
		i = strings.Index(" "+v.result.Text, " #") // only at the start of a word does it begin a comment
	}
	if i < 0 {
		return
	}
	character := strings.ReplaceAll(v.result.Text[i:i+1], "\n", "newline")
	b.warn(at, p, "the shell will interpret the %s in the value of ${%s}: pass the value through env, "+
		"or give the variable a pattern that allows it", character, v.name)
}

// isShortBefore reports whether the value is update.before, which as a text stands for its command.
func (p *fieldPath) isShortBefore() bool {
	return p != nil && p.name == "before" && p.parent != nil && p.parent.name == "update" && p.parent.parent.isJob()
}

// shellQuote is the quotation mark that is open at some point of a shell command.
type shellQuote byte

const (
	outsideQuotes  shellQuote = 0
	inSingleQuotes shellQuote = '\''
	inDoubleQuotes shellQuote = '"'
)

// after returns the mark that is open after more text.
func (q shellQuote) after(text string) shellQuote {
	for i := 0; i < len(text); i++ {
		switch c := shellQuote(text[i]); {
		case c == '\\' && q != inSingleQuotes:
			i++
		case c == q:
			q = outsideQuotes
		case q == outsideQuotes && (c == inSingleQuotes || c == inDoubleQuotes):
			q = c
		}
	}
	return q
}

// metacharacters omits spaces and wildcards, since a variable often holds several arguments.
func (q shellQuote) metacharacters() string {
	switch q {
	case inSingleQuotes:
		return "'"
	case inDoubleQuotes:
		return "\"$`"
	default:
		return "'\"$`\\;&|<>()\n"
	}
}
