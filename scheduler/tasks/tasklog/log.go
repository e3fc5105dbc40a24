package tasklog

import (
	"bytes"
	"context"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/cut"
)

// Log reads one stream of a task's log as lines with cursors (api.LogLine.Place), across all retained files.
type Log struct {
	Stream string // api.LogStdout or api.LogStderr
	Lines  int    // begin with this many last lines; -1 means all
	After  string // or begin after the line with this cursor
	// Snapshot stops the log at the size that it had when it was opened, even if it grows.
	Snapshot bool

	source    source // nil until the log exists
	remaining int64  // bytes left to the end; only with Snapshot
	excess    int    // bytes that the source returned beyond the end
	partial   []byte // an incomplete line
	idle      int    // calls in a row without new data
}

// source provides the bytes of a log.
type source interface {
	// next returns the next data, if any, and the number of bytes before it that were lost to rotation.
	next(ctx context.Context, files Files) (data []byte, missing int64, err error)
	// cursor returns the cursor that is back bytes before the end of the data from next.
	cursor(back int) string
}

// maxIdleCalls is the number of calls without new data after which an incomplete line is returned.
const maxIdleCalls = 3

// Next returns the lines that follow, or nothing if there are none yet. The location of the files may
// change between calls.
func (l *Log) Next(ctx context.Context, files Files) ([]api.LogLine, error) {
	if l.source == nil {
		if err := l.open(ctx, files); err != nil || l.source == nil {
			return nil, err
		}
	}
	for {
		if l.Snapshot && l.remaining <= 0 {
			return nil, nil
		}
		data, missing, err := l.source.next(ctx, files)
		if err != nil {
			return nil, err
		}
		l.remaining -= int64(len(data)) + missing
		if l.Snapshot && l.remaining < 0 {
			l.excess = min(len(data), int(-l.remaining))
			data = data[:len(data)-l.excess]
		}
		var lines []api.LogLine
		if missing > 0 {
			lines = l.flushPartial(lines, len(data), true)
			lines = append(lines, api.LogLine{Place: l.cursor(len(data)), Partial: true, Missing: missing})
		}
		if len(data) == 0 {
			l.idle++
			if l.idle == maxIdleCalls {
				lines = l.flushPartial(lines, 0, false)
			}
			return lines, nil
		}
		l.idle = 0
		if lines = l.split(lines, data); len(lines) > 0 {
			return lines, nil
		}
	}
}

// Exists reports whether Next has found the log: a task may have written nothing yet.
func (l *Log) Exists() bool { return l.source != nil }

// Flush returns the incomplete last line, once nothing can follow.
func (l *Log) Flush() []api.LogLine {
	if l.source == nil {
		return nil
	}
	return l.flushPartial(nil, 0, true)
}

func (l *Log) cursor(back int) string { return l.source.cursor(back + l.excess) }

// split appends the lines that data completes, and buffers the rest.
func (l *Log) split(lines []api.LogLine, data []byte) []api.LogLine {
	for len(data) > 0 {
		i := bytes.IndexByte(data, '\n')
		if i < 0 {
			l.partial = append(l.partial, data...)
			if len(l.partial) >= api.MaxLogLine {
				lines = l.flushPartial(lines, 0, false)
			}
			break
		}
		text := data[:i]
		data = data[i+1:]
		if len(l.partial) > 0 {
			l.partial = append(l.partial, text...)
			text = l.partial
		}
		line := logLine(text)
		line.Place = l.cursor(len(data))
		lines = append(lines, line)
		l.partial = l.partial[:0]
	}
	return lines
}

// flushPartial appends the buffered incomplete line, which ends back bytes before the end of the data read. It holds
// back an incomplete character unless final is set.
func (l *Log) flushPartial(lines []api.LogLine, back int, final bool) []api.LogLine {
	n := len(l.partial)
	if !final {
		n = len(cut.WholeRunes(l.partial))
	}
	if n > 0 {
		chunk := logLine(l.partial[:n])
		chunk.Partial = true
		l.partial = append(l.partial[:0], l.partial[n:]...)
		chunk.Place = l.cursor(back + len(l.partial))
		lines = append(lines, chunk)
	}
	return lines
}

// logLine returns a line without its position.
func logLine(text []byte) (l api.LogLine) {
	l.SetText(text)
	return l
}

// open looks for the log's files; there may be none yet.
func (l *Log) open(ctx context.Context, files Files) error {
	if strings.Contains(l.After, cursorSeparator) {
		m, err := resumeFingerprintLog(ctx, files, l.Stream, l.After)
		if err == nil {
			l.source, l.Snapshot = m, false
		}
		return err
	}
	segments, err := listSegments(ctx, files, l.Stream)
	if err != nil && !isMissing(err) {
		return err
	}
	if len(segments) == 0 {
		m, remaining, err := openFingerprintLog(ctx, files, l.Stream, l.Lines)
		if isMissing(err) {
			return nil
		}
		if err != nil || m == nil {
			return err
		}
		// The log may have been created between the two listings.
		if segments, err = listSegments(ctx, files, l.Stream); err != nil && !isMissing(err) {
			return err
		}
		if len(segments) == 0 {
			l.source, l.remaining = m, remaining
			return nil
		}
	}
	// The whole log begins at 0, not at the oldest file, so that the reader learns what rotation has deleted.
	pos, end := int64(0), segments[len(segments)-1].end()
	switch {
	case l.After != "":
		if pos, err = strconv.ParseInt(l.After, 10, 64); err != nil || pos < 0 {
			return invalidCursorError(l.After)
		}
	case l.Lines >= 0:
		if pos, err = findLastLines(ctx, files, segments, l.Lines); err != nil {
			return err
		}
	}
	l.source, l.remaining = &segmentLog{stream: l.Stream, pos: pos, segments: segments}, end-pos
	return nil
}

func invalidCursorError(cursor string) error {
	e := newError(InvalidCursor, "the request is not valid")
	e.Fields = []api.ProblemField{
		{Location: "query.after", Message: "is not the place of a line of this log", Value: cursor},
	}
	return e
}
