package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/e2e"
)

// TestDocs_Guides saves the named files of each guide, and compares the output of its commands with the page.
func TestDocs_Guides(t *testing.T) {
	for _, guide := range []string{"logs", "crons", "batch", "placement", "artifacts"} {
		t.Run(guide, func(t *testing.T) {
			w := e2e.StartRacks(t)
			w.Team = "shop"
			text, err := os.ReadFile("../../docs/" + docs.Path(guide))
			require.NoError(t, err)
			dir, transcripts := t.TempDir(), 0
			for _, step := range e2e.TutorialStep.FindAllStringSubmatch(string(text), -1) {
				switch language, body := step[1], step[2]; {
				case language == "console":
					e2e.ReplayConsole(w.Ctx, t, dir, w.URL, body)
					transcripts++
				case strings.HasPrefix(body, "# "):
					require.NoError(t, os.WriteFile(filepath.Join(dir, strings.Fields(body)[1]), []byte(body), 0o644))
				}
			}
			require.NotZero(t, transcripts)
		})
	}
}
