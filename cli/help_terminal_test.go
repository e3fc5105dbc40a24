package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/docs"
)

var (
	yamlFile = regexp.MustCompile("(?s)```yaml\n# ([a-z/.-]+\\.yaml)\n(.*?)```")
	console  = regexp.MustCompile("(?s)```\n(\\$ perigee (?:validate|render) .*?)```")
)

// TestDocumentedTerminal runs the commands in docs/reference/job-files.md and docs/users/templates.md on the files shown
// before them, and compares the output.
func TestDocumentedTerminal(t *testing.T) {
	var text string
	for _, page := range []string{"job-files", "templates"} {
		doc, err := os.ReadFile("../docs/" + docs.Path(page))
		require.NoError(t, err)
		text += string(doc)
	}
	t.Chdir(t.TempDir())
	played := 0
	for {
		file, terminal := yamlFile.FindStringSubmatchIndex(text), console.FindStringSubmatchIndex(text)
		if file == nil && terminal == nil {
			break
		}
		if file != nil && (terminal == nil || file[0] < terminal[0]) {
			path := text[file[2]:file[3]]
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
			require.NoError(t, os.WriteFile(path, []byte("# "+path+"\n"+text[file[4]:file[5]]), 0o600))
			text = text[file[1]:]
			continue
		}
		shown := text[terminal[2]:terminal[3]]
		text = text[terminal[1]:]
		if strings.Contains(shown, "hello.yaml:7:1") {
			continue // a file with mistakes, which package config tests
		}
		var got strings.Builder
		for line := range strings.Lines(shown) {
			if command, ok := strings.CutPrefix(line, "$ perigee "); ok {
				var out bytes.Buffer
				cli.Run(t.Context(), strings.Fields(command),
					cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
				got.WriteString(line + out.String())
				played++
			}
		}
		require.Equal(t, shown, got.String())
	}
	require.GreaterOrEqual(t, played, 8)
}
