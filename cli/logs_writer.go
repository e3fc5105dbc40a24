package cli

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
)

var prefixStyles = []textStyle{"36", "35", "33", "32", "34"}

// logWriter formats the log lines of one task for output.
type logWriter struct {
	task   string
	stream string
	job    string
	source string // instance or run
	prefix string // prefix of each line
	// encode formats a line as JSON or YAML. Nil for text output.
	encode func(v any, indent string) ([]byte, error)
	// terminal is set if the output is a terminal, which must only receive colour sequences.
	terminal bool

	pos     string // position of the last printed line
	pending []byte // incomplete line
}

// writer returns the logWriter for a task that executes name, an instance or run. withPrefix is set if the output
// contains other tasks too.
func (r *logReader) writer(task, name string, withPrefix bool) *logWriter {
	cut := strings.LastIndexByte(name, '/')
	w := &logWriter{task: task, job: name[:cut], source: name[cut+1:], terminal: r.terminal}
	if r.isJSON() {
		w.encode = r.marshal
	}
	if r.namesJobs {
		w.prefix = r.linePrefix(name)
	} else if withPrefix {
		w.prefix = r.linePrefix(w.source)
	}
	return w
}

// linePrefix returns the colored prefix that identifies one log among several.
func (r *logReader) linePrefix(name string) string {
	sum := 0
	for _, c := range name {
		sum += int(c)
	}
	return r.paint(prefixStyles[sum%len(prefixStyles)], name) + " │ "
}

// logLine is a line in the output of -o json.
type logLine struct {
	Job      string `json:"job"`
	Instance *int   `json:"instance,omitempty"`
	Run      string `json:"run,omitempty"`
	Task     string `json:"task"`
	Stream   string `json:"stream"`
	Line     string `json:"line"`
	Bytes    []byte `json:"bytes,omitempty"`
	Partial  bool   `json:"partial,omitempty"`
	Missing  int64  `json:"missing,omitempty"`
}

// add appends the output for a line. It joins the chunks of a long line, up to a limit. The text of a single task needs
// no joining.
func (w *logWriter) add(out []byte, l *api.LogLine) []byte {
	if l.Missing > 0 {
		out = w.flush(out)
		if w.encode != nil {
			return w.appendObject(out, &logLine{Missing: l.Missing})
		}
		return fmt.Appendf(out,
			"%s[perigee: %d bytes are missing here: they were rotated away before they could be read]\n",
			w.prefix, l.Missing)
	}
	if w.encode == nil && w.prefix == "" {
		out = append(out, w.sanitize(l.Text())...)
		if !l.Partial {
			out = append(out, '\n')
		}
		return out
	}
	w.pending = append(w.pending, l.Text()...)
	if l.Partial && len(w.pending) < api.MaxLogLine {
		return out
	}
	return w.appendLine(out, l.Partial)
}

// flush appends an incomplete line whose end will not come.
func (w *logWriter) flush(out []byte) []byte {
	if len(w.pending) == 0 {
		return out
	}
	return w.appendLine(out, true)
}

func (w *logWriter) appendLine(out []byte, partial bool) []byte {
	defer func() { w.pending = w.pending[:0] }()
	if w.encode == nil {
		text := w.sanitize(w.pending)
		if w.terminal { // text after a carriage return would overwrite the prefix
			text = bytes.TrimRight(text, "\r")
			text = text[bytes.LastIndexByte(text, '\r')+1:]
		}
		return append(append(append(out, w.prefix...), text...), '\n')
	}
	var text api.LogLine
	text.SetText(w.pending)
	return w.appendObject(out, &logLine{Line: text.Line, Bytes: text.Bytes, Partial: partial})
}

func (w *logWriter) appendObject(out []byte, l *logLine) []byte {
	l.Job, l.Task, l.Stream = w.job, w.task, w.stream
	if n, instance := (target{job: w.job, rest: w.source}).instance(); instance {
		l.Instance = &n
	} else {
		l.Run = w.source
	}
	text, err := w.encode(l, "")
	must(err)
	return append(out, text...)
}

// sanitize makes text safe for a terminal. Other outputs get it unchanged.
func (w *logWriter) sanitize(text []byte) []byte {
	if !w.terminal {
		return text
	}
	return []byte(plain.Output(string(text)))
}
