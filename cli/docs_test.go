package cli_test

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
)

var (
	commandRow = regexp.MustCompile("(?m)^\\| (`[a-z].*?) \\| (.*) \\|$")
	quoted     = regexp.MustCompile("`([^`]+)`")
	flagName   = regexp.MustCompile("(?:^|[ `(])(--?[a-z][a-z-]*)")
)

// help returns the output of `perigee COMMAND --help`. It also checks the command's flags.
func help(t *testing.T, command []string) string {
	t.Helper()
	var out bytes.Buffer
	code := cli.Run(t.Context(), append(command, "--help"),
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	require.Zero(t, code, "perigee %s\n%s", strings.Join(command, " "), &out)
	return out.String()
}

// TestCommandReference checks that the commands in docs/reference/cli.md exist and have the flags that the tables
// mention.
func TestCommandReference(t *testing.T) {
	doc, err := os.ReadFile("../docs/reference/cli.md")
	require.NoError(t, err)
	rows := 0
	for _, part := range strings.Split(string(doc), "\n| command | |\n")[1:] {
		table, _, _ := strings.Cut(part, "\n\n")
		for _, row := range commandRow.FindAllStringSubmatch(table, -1) {
			shown := ""
			for _, command := range quoted.FindAllStringSubmatch(row[1], -1) {
				var words []string
				for _, word := range strings.Fields(command[1]) {
					if strings.ToLower(word) != word || strings.HasPrefix(word, "[") || strings.HasPrefix(word, "-") {
						break // arguments
					}
					words = append(words, word)
				}
				if words[0] == "devcluster" {
					continue // main adds it
				}
				page := help(t, words)
				require.Contains(t, page, "\n  perigee "+strings.Join(words, " "), "the command of %s", command[1])
				shown += page
			}
			for _, name := range flagName.FindAllStringSubmatch(row[1]+" "+row[2], -1) {
				require.Regexp(t, `(?m)^ +(-\w, )?`+name[1]+`\b`, shown, "%s has no flag %s", row[1], name[1])
			}
			rows++
		}
	}
	require.Greater(t, rows, 40)
}
