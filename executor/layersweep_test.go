package executor

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/lockfile"
)

func TestSweepLayers_KeepsOnlyThoseOfLiveExecutors(t *testing.T) {
	t.Parallel()
	cache := t.TempDir()
	require.NoError(t, sweepLayers(cache), "most caches have no layers")
	dir := filepath.Join(cache, layersDir)
	for _, name := range []string{"live", "killed", "lost-its-lock"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name, "run/upper"), 0o700))
	}
	for _, name := range []string{"killed.lock", "lost-its-directory.lock"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	lock, err := lockfile.Try(filepath.Join(dir, "live.lock"), syscall.LOCK_EX)
	require.NoError(t, err)
	defer lock.Close()

	require.NoError(t, sweepLayers(cache))
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "live"), filepath.Join(dir, "live.lock")}, left)
	require.DirExists(t, filepath.Join(dir, "live/run/upper"))
}
