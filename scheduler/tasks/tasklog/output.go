package tasklog

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// write adds a line to the output.
func (m *merge) write(s *taskStream, l *timedLine) {
	if l.isEnd {
		m.writeEndNote(s.task.record)
		return
	}
	line := newLine(s.task.record)
	line.Stream, line.LogLine = s.log.Stream, l.LogLine
	if !l.writtenAt.IsZero() {
		at := l.writtenAt.UTC()
		line.Time = &at
	}
	m.encode(&line)
}

// writeNote adds a note about a task; at is its time in milliseconds, 0 for now.
func (m *merge) writeNote(t *record.Task, at int64, format string, args ...any) {
	line := newNote(t, at, format, args...)
	m.encode(&line)
}

func (m *merge) writeEndNote(t *record.Task) {
	line := newNote(t, t.EndedAt, "task %s ended: %s", t.Id, formatOutcome(t))
	line.Ended, line.Lifecycle = true, true
	m.encode(&line)
}

func (m *merge) writeNextNote() {
	if m.NextNote == nil {
		return
	}
	if note := m.NextNote(); note != "" {
		m.writeNote(&record.Task{}, 0, "%s", note)
	}
}

// newNote returns a note about a task.
func newNote(t *record.Task, at int64, format string, args ...any) api.JobLogLine {
	line := newLine(t)
	when := time.Now().UTC().Truncate(time.Millisecond)
	if at > 0 {
		when = time.UnixMilli(at).UTC()
	}
	line.Time, line.Note = &when, fmt.Sprintf(format, args...)
	return line
}

func (m *merge) encode(line *api.JobLogLine) {
	if m.encoder == nil {
		m.encoder = json.NewEncoder(&m.out)
		m.encoder.SetEscapeHTML(false)
	}
	if err := m.encoder.Encode(line); err != nil {
		panic(err) // strings and numbers
	}
}

func newLine(t *record.Task) api.JobLogLine {
	line := api.JobLogLine{Task: t.Id, Run: t.Run, Host: t.Host}
	if t.Run == "" && t.Id != "" { // a note about the whole log has no task
		n := int(t.Instance)
		line.Instance = &n
	}
	return line
}
