package staleness

import (
	"bytes"
	"io"
	"strings"
	"time"
)

// A stream of server-sent events outlasts its header, so comments report changes.
const (
	stalePrefix = ": stale "
	currentLine = ": current"
	// CurrentComment says that the scheduler has found a leader again.
	CurrentComment = currentLine + "\n\n"
	// maxComment is more than the length of these comments.
	maxComment = 32
)

// StaleComment says that the scheduler no longer finds a leader.
func StaleComment(age time.Duration) string { return stalePrefix + formatAge(age) + "\n\n" }

// streamBody passes a stream on unchanged, and reports its comments.
type streamBody struct {
	io.ReadCloser
	transport Transport
	line      []byte // the start of the current line
}

func (b *streamBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	for chunk := range bytes.Lines(p[:n]) {
		b.line = append(b.line, chunk[:min(len(chunk), maxComment-len(b.line))]...)
		if chunk[len(chunk)-1] == '\n' {
			b.report(strings.TrimSpace(string(b.line)))
			b.line = b.line[:0]
		}
	}
	return n, err
}

func (b *streamBody) report(line string) {
	if line == currentLine {
		b.transport.Resolve()
	}
	if age, ok := strings.CutPrefix(line, stalePrefix); ok {
		b.transport.warn(age, "")
	}
}
