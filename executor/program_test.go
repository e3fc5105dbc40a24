package executor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An agent caches a downloaded executor and starts the next one from its copy.
func TestProgram_IsCached(t *testing.T) {
	t.Parallel()
	program, err := os.ReadFile(binary)
	require.NoError(t, err)
	cache := publicTempDir(t)
	same := option{env: []string{"PERIGEE_CACHE=" + cache, "PERIGEE_PROGRAM=" + digest(program)}}
	first := start(t, definition("true"), same)
	require.Equal(t, 0, first.exit())
	kept := first.await("FINISHED").report.Program
	require.Equal(t, "perigee-executor", filepath.Base(kept))
	require.True(t, strings.HasPrefix(kept, cache), kept)

	second := start(t, definition("true"), same, option{program: kept})
	require.Equal(t, 0, second.exit())
	require.Equal(t, kept, second.await("FINISHED").report.Program)
}

// An executor that differs from the scheduler's is not cached, but the task still runs.
func TestProgram_DigestMismatch(t *testing.T) {
	t.Parallel()
	cache := publicTempDir(t)
	r := start(t, definition("true"), option{
		env: []string{"PERIGEE_CACHE=" + cache, "PERIGEE_PROGRAM=" + strings.Repeat("0", 64)},
	})
	require.Equal(t, 0, r.exit())
	require.Empty(t, r.await("FINISHED").report.Program)
	left, err := filepath.Glob(filepath.Join(cache, "program/*/*"))
	require.NoError(t, err)
	require.Empty(t, left)
}

// The new version stays even if it seems to be the oldest, because the agent's clock was set back.
func TestProgram_EvictsTheOldestOtherVersion(t *testing.T) {
	t.Parallel()
	program, err := os.ReadFile(binary)
	require.NoError(t, err)
	cache := publicTempDir(t)
	dirOf := func(version string) string { return filepath.Join(cache, "program", version) }
	for i, version := range []string{"oldest", "older", "old"} {
		require.NoError(t, os.MkdirAll(dirOf(version), 0o700))
		require.NoError(t, os.Chtimes(dirOf(version), time.Time{}, time.Now().AddDate(0, 0, 1+i)))
	}
	env := []string{"PERIGEE_CACHE=" + cache, "PERIGEE_PROGRAM=" + digest(program)}
	r := start(t, definition("true"), option{env: env})
	require.Equal(t, 0, r.exit())
	require.FileExists(t, r.await("FINISHED").report.Program)
	left, err := filepath.Glob(dirOf("*"))
	require.NoError(t, err)
	require.ElementsMatch(t, []string{dirOf("older"), dirOf("old"), dirOf(digest(program))}, left)
}

// After a copy has failed to start, the scheduler has the executor downloaded again.
func TestProgram_DamagedCopyIsReplaced(t *testing.T) {
	t.Parallel()
	program, err := os.ReadFile(binary)
	require.NoError(t, err)
	same := option{env: []string{"PERIGEE_CACHE=" + publicTempDir(t), "PERIGEE_PROGRAM=" + digest(program)}}
	kept := start(t, definition("true"), same).await("FINISHED").report.Program
	require.NoError(t, os.Truncate(kept, 4096))

	require.Equal(t, kept, start(t, definition("true"), same).await("FINISHED").report.Program)
	copied, err := os.ReadFile(kept)
	require.NoError(t, err)
	require.Equal(t, digest(program), digest(copied))
}
