package marathon

import (
	"encoding/json"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

// TestDocs_ExampleIsWhatAnImportWrites imports the app of the guide, and compares the fields that the guide shows.
func TestDocs_ExampleIsWhatAnImportWrites(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/migrating/migrate-marathon.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```(?:json|yaml)\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 2)
	jobs, err := tryImport(blocks[0][1])
	require.NoError(t, err)
	require.Len(t, jobs, 1)
	require.Empty(t, jobs[0].Spec.Validate())
	require.Subset(t, jobs[0].Spec.EnvTemplates, map[string]string{"PORT0": "$(PORT_DEFAULT)"})

	var imported, shown map[string]any
	text, err := json.Marshal(jobs[0].Spec)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &imported))
	text, err = config.JSON("the example", blocks[1][1])
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &shown))
	require.Subset(t, imported, shown)
}
