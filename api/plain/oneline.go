package plain

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/internal/cut"
)

// OneLine returns the start of a text on one line, without unprintable characters. It truncates the text to limit
// bytes, and then appends an ellipsis.
func OneLine(text string, limit int) string {
	text = text[:min(len(text), 4*limit)]
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case !unicode.IsPrint(r), r == utf8.RuneError:
			return -1
		}
		return r
	}, text)
	return cut.Ellipsis(strings.Join(strings.Fields(text), " "), limit)
}
