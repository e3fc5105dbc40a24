package layout_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/layout"
)

func TestTable_CutsTheLastColumn(t *testing.T) {
	t.Parallel()
	table := layout.Table{CutWidth: 50}
	table.Add("longer/b/c", "in progress", "what is longer than the terminal has room for")
	require.Contains(t, table.String(), "what is longer than the …\n")

	table.CutWidth = 30
	table.Add("a/b/c", "running", "64608f5c-59d7-4b06-bb65-9e1bd025a476-S0-and-more-of-it")
	require.Contains(t, table.String(), "what is longer than the terminal h…\n",
		"with hardly any room left, the next line is used")
	require.Contains(t, table.String(), "-S0-and-more-of-it\n", "an id is whole")
}

func TestClip(t *testing.T) {
	t.Parallel()
	require.Equal(t, "ab…", layout.Clip("abcd", 3))
	require.Equal(t, "abcd", layout.Clip("abcd", 4))
	require.Equal(t, "\x1b[31mab…\x1b[0m", layout.Clip("\x1b[31mabcd\x1b[0m", 3))
	require.Equal(t, "日…", layout.Clip("日本語", 4))
	require.Equal(t, 6, layout.Width("日本語"))
	require.Equal(t, "a\ufffd…", layout.Clip("a\xffbcd", 3))
	require.Equal(t, []string{"waits: one two three", "  four five six seven"},
		layout.Wrap("waits: one two three four five six seven", 24, 3))
	require.Equal(t, []string{strings.Repeat("x", 50)}, layout.Wrap(strings.Repeat("x", 50), 30, 3))
}
