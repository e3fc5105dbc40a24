package upload

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// uploadOf returns the upload of a sandbox with sparse files of these sizes.
func uploadOf(t *testing.T, sizes map[string]api.Bytes) *Upload {
	t.Helper()
	dir := t.TempDir()
	for name, size := range sizes {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		require.NoError(t, os.Truncate(filepath.Join(dir, name), int64(size)))
	}
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	return &Upload{Upload: api.Upload{Size: api.MaxOutputSize + 10}, Patterns: []string{"*"}, Sandbox: root,
		SandboxPath: root.Name()}
}

func TestFind_LimitsSizes(t *testing.T) {
	t.Parallel()
	sizes := map[string]api.Bytes{"a": api.MaxOutputSize + 1, "b": api.MaxOutputSize, "c": 11, "d": 10}
	found, more := uploadOf(t, sizes).findOutputs()
	require.False(t, more)
	errs := map[string]string{}
	for _, f := range found {
		errs[f.Path] = f.Error
	}
	require.Equal(t, "it is larger than 5GiB", errs["a"])
	require.Contains(t, errs["c"], "(outputs.size)")
	require.Empty(t, errs["b"]+errs["d"])
}

func TestFind_LimitsFiles(t *testing.T) {
	t.Parallel()
	sizes := map[string]api.Bytes{}
	for i := range api.MaxOutputs + 1 {
		sizes[fmt.Sprint(i)] = 0
	}
	found, more := uploadOf(t, sizes).findOutputs()
	require.True(t, more)
	require.Len(t, found, api.MaxOutputs)
}

func TestFind_ReportsUnreadableDirectories(t *testing.T) {
	t.Parallel()
	u := uploadOf(t, nil)
	u.Patterns = []string{"**/*.csv"}
	require.NoError(t, u.Sandbox.Mkdir("closed", 0))
	require.NoError(t, u.Sandbox.Chmod(".", 0o755))
	runtime.LockOSThread() // root could read it, so this thread accesses files as nobody
	defer runtime.UnlockOSThread()
	require.NoError(t, syscall.Setfsuid(65534))
	found, _ := u.findOutputs()
	require.NoError(t, syscall.Setfsuid(os.Getuid()))
	require.Len(t, found, 1)
	require.Equal(t, "closed: permission denied", found[0].Path+": "+found[0].Error)
}

func TestFind_AbsoluteLinks(t *testing.T) {
	t.Parallel()
	u, other := uploadOf(t, map[string]api.Bytes{"real": 3}), uploadOf(t, map[string]api.Bytes{"real": 4})
	u.Owner, u.Patterns = process.CurrentUser(), []string{"inside", "latest/report.xml", "outside"}
	require.NoError(t, u.Sandbox.Mkdir("dir", 0o700))
	require.NoError(t, u.Sandbox.Symlink(u.Sandbox.Name()+"/real", "inside"))
	require.NoError(t, u.Sandbox.Symlink(u.Sandbox.Name()+"/dir", "latest"))
	require.NoError(t, u.Sandbox.Symlink(other.Sandbox.Name()+"/real", "outside"))
	found, _ := u.findOutputs()
	require.Len(t, found, 3)
	require.Empty(t, found[0].Error)
	require.EqualValues(t, 3, found[0].Size)
	src, err := found[0].open()
	require.NoError(t, err)
	require.NoError(t, src.Close())
	require.Equal(t, "it is a link to a directory", found[1].Error)
	require.Contains(t, found[2].Error, "escapes")
}

func TestFind_ReportsLinksThatHideOutputs(t *testing.T) {
	t.Parallel()
	u := uploadOf(t, nil)
	u.Owner = process.CurrentUser()
	require.NoError(t, u.Sandbox.Mkdir("build-7", 0o700))
	require.NoError(t, u.Sandbox.Symlink("build-7", "latest"))
	require.NoError(t, u.Sandbox.Symlink(t.TempDir(), "volume"))
	require.NoError(t, u.Sandbox.Symlink("/bin/sh", "python"))
	for pattern, want := range map[string]struct {
		link      string
		inMessage bool
	}{
		"latest/*.xml": {"latest", true},
		"volume/*.xml": {"volume", true},
		"lat*/*.xml":   {"latest", false},
		"**/test.xml":  {"volume", false}, // it searches build-7 itself
	} {
		u.Patterns = []string{pattern}
		found, _ := u.findOutputs()
		require.Len(t, found, 1, pattern)
		require.Equal(t, want.link+": it is a link to a directory", found[0].Path+": "+found[0].Error, pattern)
		require.Equal(t, want.inMessage, found[0].hasFailed(), pattern)
	}
}
