package process

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuote_HasNoEscapeSequences(t *testing.T) {
	t.Parallel()
	last := Quote{Text: "ERROR no database", IsLast: true, IsError: true}
	for output, want := range map[string]Quote{
		"\x1b[1;31mERROR\x1b[0m no database\n":                          last,
		"\x1b[31mERROR no database\n\x1b(B\x1b[m":                       last,
		"ERROR no \x1b]8;;https://db.example\x1b\\database\x1b]8;;\a\n": last,
		"\x1b[31mpanic: nil map\n\x1b[2m    at main.go:7\x1b[0m\n":      {Text: "panic: nil map", IsError: true},
	} {
		var tail logTail
		tail.write([]byte(output))
		require.Equal(t, want, tail.quote(), "%q", output)
	}
}
