package api

import (
	"bytes"
	"strings"
	"time"
	"unicode/utf8"
)

// The streams of a task's log.
const (
	LogStdout = "stdout"
	LogStderr = "stderr"
)

// LogLine is a line of a task's log.
type LogLine struct {
	Place string `json:"place"` // position in the log after this line, for `after`
	// The text without its line ending; U+FFFD replaces invalid UTF-8.
	Line  string `json:"line"`
	Bytes []byte `json:"bytes,omitempty"` // the line as it was written, when it is not UTF-8
	// True when the line continues in the next object: it is longer than 256 KiB, or its end
	// has not been written yet. No character is cut.
	Partial bool `json:"partial,omitempty"`
	// How many bytes before this line were rotated away before they could be read.
	Missing int64 `json:"missing,omitempty"`
}

// JobLogLine is a line of a job's log, which merges the logs of all its tasks, or a note about one of them.
type JobLogLine struct {
	// When the line was written, to 0.1 s; absent when the task's executor is too old to record that. Its order among
	// the other lines is then an estimate.
	Time     *time.Time `json:"time,omitempty"`
	Task     string     `json:"task"`               // ID of the task that wrote the line
	Instance *int       `json:"instance,omitempty"` // instance of the task; absent for runs
	Run      string     `json:"run,omitempty"`      // run of the task; absent for services
	Host     string     `json:"host,omitempty"`     // host name of the task's agent
	Stream   string     `json:"stream,omitempty"`   // stdout or stderr; absent in notes
	// What happened to the task's log, for people: the task started or ended, or its agent does not respond. Such an
	// object has no line.
	Note  string `json:"note,omitempty"`
	Ended bool   `json:"ended,omitempty"` // true in the note after the last line of a task that has ended
	// True in a note that only reports the start or the end of the task.
	Lifecycle bool `json:"lifecycle,omitempty"`
	LogLine
}

// Text returns the line as it was written, without its line ending.
func (l *LogLine) Text() []byte {
	if l.Bytes != nil {
		return l.Bytes
	}
	return []byte(l.Line)
}

// SetText sets Line and Bytes from the text of a line.
func (l *LogLine) SetText(text []byte) {
	l.Line, l.Bytes = string(text), nil
	if !utf8.Valid(text) {
		l.Line, l.Bytes = strings.ToValidUTF8(l.Line, "\uFFFD"), bytes.Clone(text)
	}
}

// MaxLogLine is the maximum length in bytes of a line that is returned in one piece.
const MaxLogLine = 256 << 10
