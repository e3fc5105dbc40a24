package cli

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

var (
	typed   = regexp.MustCompile(`(?m)^ *\$ (?:runuser -u perigee -- )?(?:bin/)?perigee ((?:[^\n]*\\\n)*[^\n]*)$`)
	scripts = regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```")
	inShell = regexp.MustCompile(`(?m)^ *(?:runuser -u perigee -- )?perigee ((?:[^\n]*\\\n)*[^\n]*)$`)
	named   = regexp.MustCompile("`perigee ([a-z][^`]*)`")
	word    = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^'"\s])+`)
	unquote = strings.NewReplacer("'", "", `"`, "")
)

// TestDocumentedCommands checks that every command in the manual exists, accepts the flags and arguments shown with
// it, and is not hidden.
func TestDocumentedCommands(t *testing.T) {
	t.Parallel()
	pages := docs.Pages()
	require.NotEmpty(t, pages)
	examples, err := filepath.Glob("../examples/*/README.md")
	require.NoError(t, err)
	for _, page := range slices.Concat(pages, examples, []string{"../README.md"}) {
		text, err := os.ReadFile(filepath.Join("../docs", page))
		require.NoError(t, err)
		commands := typed.FindAllStringSubmatch(string(text), -1)
		for _, script := range scripts.FindAllStringSubmatch(string(text), -1) {
			commands = append(commands, inShell.FindAllStringSubmatch(script[1], -1)...)
		}
		for _, m := range commands {
			assert.NoError(t, checkCommandLine(m[1]), "%s: %s", page, m[0])
		}
		for _, m := range named.FindAllStringSubmatch(string(text), -1) {
			assert.NoError(t, checkMention(m[1]), "%s: %s", page, m[0])
		}
	}
}

func TestHelp_ShowsValidCommands(t *testing.T) {
	t.Parallel()
	for path, c := range visibleCommands() {
		for _, m := range inShell.FindAllStringSubmatch(c.Example, -1) {
			assert.NoError(t, checkCommandLine(m[1]), "%s: %s", path, m[0])
		}
		for _, m := range named.FindAllStringSubmatch(c.Long, -1) {
			assert.NoError(t, checkMention(m[1]), "%s: %s", path, m[0])
		}
	}
}

var (
	errHidden = errors.New("help does not show this command or flag")
	errNoVerb = errors.New("the noun has no such verb")
)

// checkCommandLine checks a complete command line, without the word perigee.
func checkCommandLine(line string) error {
	c, rest, err := findCurrent(line)
	if err != nil || slices.Contains(rest, "--help") {
		return err
	}
	if isOnlyNoun(c) {
		return errNoVerb
	}
	return errors.Join(c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args()))
}

// checkMention checks a command that a sentence names, perhaps without its verb or arguments.
func checkMention(line string) error {
	c, rest, err := findCurrent(line)
	if err == nil && isOnlyNoun(c) && len(rest) > 0 && rest[0] != "--help" {
		return errNoVerb
	}
	return err
}

func isOnlyNoun(c *cobra.Command) bool { return hasMark(c, nounMark) && !hasMark(c, verbMark) }

// findCurrent returns the command of a line and its other words, unless the command or one of its flags is hidden.
func findCurrent(line string) (*cobra.Command, []string, error) {
	var words []string
	for _, w := range word.FindAllString(strings.ReplaceAll(line, "\\\n", ""), -1) {
		if strings.ContainsAny(w[:1], "#<>|&") || strings.HasPrefix(w, "$(") {
			break // the rest belongs to the shell
		}
		words = append(words, unquote.Replace(w))
	}
	root := newRoot()
	root.InitDefaultCompletionCmd("completion")
	c, rest, err := root.Find(words)
	if err != nil {
		return nil, nil, err
	}
	isHidden := c.Hidden
	c.VisitParents(func(parent *cobra.Command) { isHidden = isHidden || parent.Hidden })
	c.Flags().VisitAll(func(f *pflag.Flag) { isHidden = isHidden || f.Hidden && slices.Contains(rest, "--"+f.Name) })
	if isHidden {
		return nil, nil, errHidden
	}
	return c, rest, nil
}
