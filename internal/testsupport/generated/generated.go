// Package generated keeps the generated pages of the manual up to date. A test passes the text that a page must have,
// and fails if the page is stale. With -update, which the test's package must define, it rewrites the page instead.
package generated

import (
	"flag"
	"os"
	"strings"

	"github.com/stretchr/testify/require"
)

// File requires that a file has exactly the given text.
func File(t require.TestingT, path, text string) {
	if update := flag.Lookup("update"); update != nil && update.Value.String() == "true" {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		return
	}
	current, err := os.ReadFile(path)
	require.NoError(t, err, "run this test with -update")
	require.Equal(t, text, string(current), "%s is stale: run this test with -update", path)
}

// Block requires that a page has the given text between the lines <!-- generated: NAME --> and <!-- end -->. It
// rewrites the whole page, so tests of one page must not run in parallel.
func Block(t require.TestingT, path, name, text string) {
	const end = "<!-- end -->\n"
	begin := "<!-- generated: " + name + " -->\n"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, _ := strings.Cut(string(page), begin)
	old, after, found := strings.Cut(rest, end)
	require.True(t, found && !strings.Contains(old, "<!-- generated: "), "%s needs the lines %q and %q", path, begin, end)
	File(t, path, before+begin+"\n"+strings.Trim(text, "\n")+"\n\n"+end+after)
}

// Table returns a Markdown table. It escapes the cells' vertical bars, and joins their lines.
func Table(header []string, rows [][]string) string {
	var b strings.Builder
	escape := strings.NewReplacer("|", `\|`, "\n", " ")
	writeRow := func(cells []string) {
		for _, cell := range cells {
			b.WriteString(strings.TrimRight("| "+escape.Replace(cell), " ") + " ")
		}
		b.WriteString("|\n")
	}
	writeRow(header)
	b.WriteString(strings.Repeat("| --- ", len(header)) + "|\n")
	for _, row := range rows {
		writeRow(row)
	}
	return b.String()
}
