// Package lazyregexp compiles regular expressions on first use. Globals use it because an executor or a command needs
// almost none of them, and would pay for all in startup time and memory.
package lazyregexp

import (
	"os"
	"regexp"
	"strings"
	"sync"
)

// New returns a function that returns the compiled expression. An invalid expression panics on first use, but
// immediately in a test binary, so that any test of its package finds it.
func New(expression string) func() *regexp.Regexp {
	if len(os.Args) > 0 && strings.HasSuffix(os.Args[0], ".test") { // testing.Testing would link package testing
		regexp.MustCompile(expression)
	}
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
