package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Error lists all problems of a file or a configuration.
type Error struct{ Problems []Problem }

// Problem is one error in a file or a configuration.
type Problem struct {
	// Where the value is: "hello.yaml:7:3", "environment PERIGEE_MESOS_ROLE",
	// "flag --mesos-role".
	Where string
	// Path of the value, such as health.http.port. Empty if the problem concerns the whole file.
	Path    string
	Message string
	// Source is the line with a caret below it, as two lines, or "".
	Source string
	// File, Line and Column are the parts of Where if it is in a file. Both count from 1.
	File         string
	Line, Column int
	// Context explains how the value got there: which file extends this one, where a variable got its
	// value, which jobs are affected.
	Context []string

	jobs []string // affected jobs
	err  error
}

// Jobs returns the names of the jobs that have the problem, as far as they are known.
func (p Problem) Jobs() []string { return p.jobs }

// Unwrap returns the underlying errors, such as fs.ErrNotExist.
func (e *Error) Unwrap() []error {
	var errs []error
	for _, p := range e.Problems {
		if p.err != nil {
			errs = append(errs, p.err)
		}
	}
	return errs
}

func (e *Error) Error() string {
	var b strings.Builder
	for i, p := range mergeRepeated(e.Problems) {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(p.String())
		if p.Source != "" {
			b.WriteString("\n" + p.Source)
		}
		for _, c := range p.Context {
			b.WriteString("\n    " + c)
		}
	}
	return b.String()
}

// String returns p on one line: hello.yaml:7:3: health.http.port: message.
func (p Problem) String() string {
	s := p.Message
	if p.Path != "" {
		s = p.Path + ": " + s
	}
	if p.Where != "" {
		s = p.Where + ": " + s
	}
	return s
}

// addAffectedJobs adds to Context which of total jobs are affected.
func (p *Problem) addAffectedJobs(total int) {
	jobs := slices.Compact(slices.DeleteFunc(p.jobs, func(j string) bool { return j == "" }))
	p.jobs = jobs
	switch n := len(jobs); {
	case n == 0 || total < 2:
	case n == total && n == 2:
		p.Context = append(p.Context, "in both jobs")
	case n == total:
		p.Context = append(p.Context, fmt.Sprintf("in all %d jobs", n))
	case n == 1:
		p.Context = append(p.Context, "in "+jobs[0])
	default:
		p.Context = append(p.Context, fmt.Sprintf("in %s and %d more of %d jobs", jobs[0], n-1, total))
	}
}

// file is a source file that problems refer to.
type file struct {
	name        string
	data        []byte              // UTF-8 with \n line endings
	lines       []string            // data split into lines
	encodingErr *strict.SyntaxError // set if the file is not valid text
}

func (f file) problem(p strict.Problem) Problem {
	out := Problem{
		Where: f.name, File: f.name, Path: strict.ShortenMessage(p.Path), Message: strict.ShortenMessage(p.Message),
	}
	if p.At.Line > 0 {
		out.Line, out.Column = p.At.Line, p.At.Column
		out.Where = fmt.Sprintf("%s:%d:%d", f.name, p.At.Line, p.At.Column)
		out.Source = f.excerpt(p.Path, p.At)
	}
	return out
}

func (f file) fail(at strict.Position, format string, args ...any) *Error {
	return &Error{[]Problem{f.problem(strict.Problem{Message: fmt.Sprintf(format, args...), At: at})}}
}

// excerpt returns the line at a position with a caret below its column, or "". path is the path of the value there, and
// decides how secrets are masked.
func (f file) excerpt(path string, at strict.Position) string {
	const before, width = 60, 100 // limits for showing a long line, in characters
	if at.Line > len(f.lines) {
		return ""
	}
	line, caret := maskLine(path, f.lines[at.Line-1], at.Column)
	from := 0
	if len(line) > width && caret > before {
		from = caret - before
	}
	line, caret = line[from:min(len(line), from+width)], caret-from
	pad := make([]rune, caret)
	for i := range pad {
		pad[i] = ' '
		if line[i] == '\t' {
			pad[i] = '\t'
		}
	}
	return "    " + string(line) + "\n    " + string(pad) + "^"
}

var (
	// fieldKey matches the name of a field in a line of YAML or JSON.
	fieldKey = lazyregexp.New(`([A-Za-z_][A-Za-z0-9_.-]*)["']?\s*:\s+`)
	// secretPath matches the path of a job's secret, or of a field that may have its value by mistake.
	secretPath       = lazyregexp.New(`(^|\.)secrets[.\[]`)
	secretOptionPath = lazyregexp.New(`\.(file|mode|on_change)$`)
	fieldName        = lazyregexp.New(`^["']?[A-Za-z0-9_. -]+["']?:( |$)`)
)

// maskLine returns a line with its secrets masked, and the new position of column in it, from 0. Errors end up in build
// logs, and a common mistake is to write a password in place of its name.
func maskLine(path, line string, column int) ([]rune, int) {
	runes := []rune(line)
	at := min(max(column-1, 0), len(runes))
	before, after := maskFields(string(runes[:at])), maskFields(string(runes))
	if value := string(runes[at:]); secretPath().MatchString(path) && !secretOptionPath().MatchString(path) &&
		!strings.ContainsAny(value, "#/") {
		after = before + fieldName().FindString(value) + secret.Hidden
	}
	masked := []rune(after)
	return masked, min(len([]rune(before)), len(masked))
}

// maskFields masks the values of fields whose names suggest a secret, and anything else that looks like one.
func maskFields(line string) string {
	var b strings.Builder
	done := 0
	for _, m := range fieldKey().FindAllStringSubmatchIndex(line, -1) {
		if value := m[1]; value >= done && value < len(line) && secret.IsSensitive(line[m[2]:m[3]]) {
			b.WriteString(secret.MaskText(line[done:value]) + secret.Hidden)
			done = value + valueLength(line[value:], strings.Contains(line[:value], "{"))
		}
	}
	return b.String() + secret.MaskText(line[done:])
}

// valueLength returns the length of the value that a text begins with. In braces, other fields may follow it.
func valueLength(text string, braces bool) int {
	if !braces {
		return len(text)
	}
	if quote := text[:1]; quote == `"` || quote == "'" {
		if i := strings.Index(text[1:], quote); i >= 0 {
			return i + 2
		}
	} else if i := strings.IndexAny(text, ",}"); i >= 0 {
		return i
	}
	return len(text)
}
