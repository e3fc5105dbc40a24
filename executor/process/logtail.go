package process

import (
	"slices"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

const (
	// tailSize is how many bytes of a stream are searched for the error above a stack trace.
	tailSize = 8 << 10
	// maxQuote limits a quoted line, in bytes.
	maxQuote = 200
	// cutMark precedes text whose beginning is missing. Masking looks for the end of a secret after it.
	cutMark = "…"
)

var (
	// traceLine matches a frame of a stack trace, or what runtimes and launchers print after one.
	traceLine = lazyregexp.New(`^(\s|[\]})]+$|[\w./*()\[\]-]+\([^:]*\)$|created by |Node\.js v\d|exit status \d+$|` +
		`note: .*RUST_BACKTRACE|npm (error|ERR!)( *$| A complete log| +/))`)
	errorLine = lazyregexp.New(`(?i)(error|exception)\b|\b(fatal|panic(ked)?|failed|failure|cannot|can't|could not|` +
		`unable to|not found|no such|denied|refused)\b`)
)

// logTail keeps the end of a stream. It is safe for concurrent use.
type logTail struct {
	mu    sync.Mutex
	data  []byte
	isCut bool
}

func (t *logTail) write(b []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.data)+len(b) > 2*tailSize { // not at each write, which would copy the whole tail
		b = b[max(0, len(b)-tailSize):]
		t.data = slices.Delete(t.data, 0, len(t.data)+len(b)-tailSize)
		t.isCut = true
	}
	t.data = append(t.data, b...)
}

// Quote is the line of a stream that most likely says why a process failed.
type Quote struct {
	Text    string // shortened for messages; "" if the stream is blank
	IsLast  bool   // otherwise, it is the error above a stack trace
	IsError bool   // it has a word that error messages use
}

func (t *logTail) quote() Quote {
	t.mu.Lock()
	text := strings.TrimSpace(StripEscapes(strings.ToValidUTF8(string(t.data), "?")))
	if t.isCut && text != "" {
		text = cutMark + text
	}
	t.mu.Unlock()
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	last := lines[len(lines)-1]
	if traceLine().MatchString(last) {
		for _, line := range slices.Backward(lines[:len(lines)-1]) {
			if !traceLine().MatchString(line) && errorLine().MatchString(line) {
				return Quote{Text: shortenLine(line), IsError: true}
			}
		}
	}
	return Quote{Text: shortenLine(last), IsLast: true, IsError: errorLine().MatchString(last)}
}

func shortenLine(line string) string {
	if extra := len(line) - maxQuote; extra > 0 {
		return cutMark + strings.ToValidUTF8(line[extra:], "")
	}
	return line
}
