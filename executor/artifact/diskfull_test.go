package artifact

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// smallDiskCache returns a cache of 1 GiB on a disk of 1000 KiB.
func smallDiskCache(t *testing.T) *Cache {
	testenv.RequireMounts(t)
	disk := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=1000k"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	c, err := OpenCache(filepath.Join(disk, "cache"), 1<<30)
	require.NoError(t, err)
	return c
}

func contentOf(version byte, kib int) []byte { return bytes.Repeat([]byte{'a' + version}, kib<<10) }

func TestDiskFull_UnusedArtifactsMakeRoom(t *testing.T) {
	t.Parallel()
	c := smallDiskCache(t)
	inUse := mustTree(t, c, serveFile(t, "service", contentOf(0, 200)))
	for version := range byte(5) {
		s := serveFile(t, "app", contentOf(version, 300))
		mustTree(t, c, s).Close()
		again := mustTree(t, c, s)
		require.False(t, again.IsNew())
		again.Close()
	}
	for version := range byte(5) {
		require.True(t, place(t, c, contentOf(version, 300)))
		require.False(t, place(t, c, contentOf(version, 300)))
	}
	require.NoError(t, inUse.Check())
}

func TestDiskFull_OversizedArtifactBypassesTheCache(t *testing.T) {
	t.Parallel()
	c, s := smallDiskCache(t), serveFile(t, "app", contentOf(0, 2000))
	want := copyOf(t, c, s.Artifact, nil)
	for range 2 {
		s.requests.Store(0)
		tree, err := treeOf(c, s.Artifact)
		require.NoError(t, err)
		require.Equal(t, want, copyOf(t, c, s.Artifact, tree))
	}
	require.EqualValues(t, 1, s.requests.Load(), "only the first task tries the cache")
}

func TestDiskFull_CacheYieldsToASandboxOnItsDisk(t *testing.T) {
	t.Parallel()
	c, s := smallDiskCache(t), serveFile(t, "app", contentOf(0, 400))
	mustTree(t, c, serveFile(t, "app", contentOf(1, 400))).Close()
	root, err := os.OpenRoot(filepath.Dir(c.dir))
	require.NoError(t, err)
	defer root.Close()
	f := fetcherOf(c)
	_, err = f.Copy(t.Context(), s.Artifact, mustTree(t, c, s), Sandbox{Root: root, Owner: f.Owner})
	require.NoError(t, err)
	got, err := root.ReadFile("app")
	require.NoError(t, err)
	require.Equal(t, contentOf(0, 400), got)
}

func TestDiskFull_IdleArtifactsLeaveAReserve(t *testing.T) {
	t.Parallel()
	c := smallDiskCache(t)
	tree := mustTree(t, c, serveFile(t, "app", contentOf(0, 950)))
	tree.Close()
	require.NoError(t, c.Evict())
	require.DirExists(t, tree.Dir, "it was just used")
	require.NoError(t, os.Chtimes(tree.lock.Name(), time.Time{}, time.Now().Add(-time.Hour)))
	require.NoError(t, c.Evict())
	requireNoTrees(t, c)
}
