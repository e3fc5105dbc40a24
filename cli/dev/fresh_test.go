package dev

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// startFresh runs with Fresh in a directory that has some files. The repository does not exist, so Run returns right
// after it has deleted the state.
func startFresh(t *testing.T, files []string) (dir string, err error) {
	dir, err = os.MkdirTemp("", "perigee-fresh") // unlike t.TempDir, with parents that the tasks' user may enter
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))
	for _, name := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	o := Options{Dir: dir, Fresh: true, Repository: filepath.Join(dir, "missing"), Print: func(string) {}}
	return dir, Run(t.Context(), o)
}

func TestFresh_DeletesNothingInADirectoryWithOtherFiles(t *testing.T) {
	for name, files := range map[string][]string{
		"a project":                        {".git/HEAD", "main.go"},
		"a project that also has state":    {"lock", "log", "journal/1", "main.go"},
		"a project with the state's names": {"examples/job.yaml", "outputs/result"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := startFresh(t, files)
			for _, file := range files {
				require.FileExists(t, filepath.Join(dir, file))
			}
			require.ErrorContains(t, err, "nothing was deleted")
		})
	}
}

func TestFresh_DeletesTheState(t *testing.T) {
	dir, _ := startFresh(t, []string{"lock", "log", "cache/a", "examples/a", "journal/1", "journal-history.db-wal",
		"outputs/a", "outputs-key", "repositories.json", "secrets.key", "hello.pex"})
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, lockFile)}, left)
}
