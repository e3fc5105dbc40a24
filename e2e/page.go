package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Page is a page of the manual. Tests run its commands with the files shown on the page.
type Page struct {
	*World
	Text string // with the test's own job
	Job  string
	Dir  string
}

// Run runs a command shown on the page, with additional arguments if necessary.
func (p *Page) Run(code int, command string, more ...string) string {
	p.Helper()
	command = strings.ReplaceAll(command, "JOB", p.Job)
	require.Contains(p, p.Text, "\n$ perigee "+command+"\n")
	return p.Try(code, command, more...)
}

// Try runs a command.
func (p *Page) Try(code int, command string, more ...string) string {
	p.Helper()
	var args []string
	for _, word := range regexp.MustCompile(`(?:[^\s']|'[^']*')+`).FindAllString(command, -1) {
		if word = strings.ReplaceAll(word, "'", ""); strings.HasSuffix(word, ".yaml") {
			word = filepath.Join(p.Dir, word)
		}
		args = append(args, word)
	}
	r := p.CLI(append(args, more...)...)
	require.Equal(p, code, r.Code, "perigee %s\n%s%s", command, r.Stdout, r.Stderr)
	return r.Stdout + r.Stderr
}

var varying = regexp.MustCompile(`[0-9][0-9a-z:.-]*`)

// RequireOnPage checks that parts of an output are on the page, ignoring numbers, times and ids.
func (p *Page) RequireOnPage(out string, parts ...string) {
	p.Helper()
	text := varying.ReplaceAllString(p.Text, "0")
	for _, part := range parts {
		i := strings.Index(out, part)
		require.GreaterOrEqual(p, i, 0, "%q is not in\n%s", part, out)
		line, _, _ := strings.Cut(out[i:], "\n")
		require.Contains(p, text, varying.ReplaceAllString(line, "0"))
	}
}

// NamedFile matches a YAML block that begins with its name, and ShownCommand a command in a transcript.
var (
	NamedFile    = regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```")
	ShownCommand = regexp.MustCompile(`(?m)^\$ (perigee .*)$`)
)

// SalesWithHandler returns the guide's first workflow with a handler in place of its teardown, so reruns keep items.
func SalesWithHandler(t *testing.T) string {
	return strings.Replace(GuideFile(t, "sales.yaml"), "undoes: [create]", "needs: [publish]\n    when: ended", 1)
}

// GuideFile returns a job file of docs/users/workflows.md.
func GuideFile(t *testing.T, name string) string {
	page, err := os.ReadFile("../../docs/users/workflows.md")
	require.NoError(t, err)
	_, file, ok := strings.Cut(string(page), "```yaml\n# "+name+"\n")
	require.True(t, ok, "the guide has no %s", name)
	file, _, _ = strings.Cut(file, "```")
	return file
}
