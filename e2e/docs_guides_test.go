package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/docs"
)

// TestDocs_Guides saves the named files of each guide, and compares the output of its commands with the page.
func TestDocs_Guides(t *testing.T) {
	for _, guide := range []string{"logs", "crons", "batch", "placement", "artifacts"} {
		t.Run(guide, func(t *testing.T) {
			w := startRacks(t)
			w.team = "shop"
			text, err := os.ReadFile("../docs/" + docs.Path(guide))
			require.NoError(t, err)
			dir, transcripts := t.TempDir(), 0
			for _, step := range tutorialStep.FindAllStringSubmatch(string(text), -1) {
				switch language, body := step[1], step[2]; {
				case language == "console":
					replayConsole(w.ctx, t, dir, w.url, body)
					transcripts++
				case strings.HasPrefix(body, "# "):
					require.NoError(t, os.WriteFile(filepath.Join(dir, strings.Fields(body)[1]), []byte(body), 0o644))
				}
			}
			require.NotZero(t, transcripts)
		})
	}
}
