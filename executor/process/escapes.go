package process

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// escapeSequence matches the control sequences (CSI), operating system commands (OSC) and short escape sequences of
// ECMA-48. Package plain has such a pattern too, but its imports would cost every executor memory.
var escapeSequence = lazyregexp.New(`\x1b(\[[0-?]*[ -/]*[@-~]?|\][^\a\x1b\n]*\a?|[ -/]*[0-~])`)

// StripEscapes removes colors and other terminal escape sequences from output that a message quotes.
func StripEscapes(output string) string {
	if !strings.Contains(output, "\x1b") {
		return output
	}
	return escapeSequence().ReplaceAllString(output, "")
}
