package artifact

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/cachedir"
)

// copyOf describes a new sandbox with a copy of an artifact's tree.
func copyOf(t *testing.T, c *Cache, a api.Artifact, tree *Tree) []string {
	t.Helper()
	sandbox, dir := newSandbox(t)
	_, err := fetcherOf(c).Copy(t.Context(), a, tree, sandbox)
	require.NoError(t, err)
	return describe(t, dir)
}

func shell(t *testing.T, dir, script string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

func TestDamage_NoTaskGetsAPartialTree(t *testing.T) {
	t.Parallel()
	for name, cleaner := range map[string]string{
		"old files":          "find . -type f -mtime +7 -delete",
		"all files":          "find . -type f -delete",
		"trees":              "rm -r trees/*/",
		"everything":         `rm -r "$PWD"`,
		"an empty directory": "rmdir trees/*/files/empty",
		"a link":             "rm trees/*/files/link",
		"restored times":     "cd trees/*/files; touch -r dir0 ../then; rm dir0/file0; touch -r ../then dir0",
	} {
		for _, files := range []int{3, maxFullyChecked} {
			t.Run(fmt.Sprint(name, "/", files), func(t *testing.T) {
				t.Parallel()
				c := newCache(t, 1<<30)
				s := serveArchive(t, append(manyFiles(files), folder("empty"), link("link", "x"))...)
				copying, mounted := mustTree(t, c, s), mustTree(t, c, s)
				want := describe(t, mounted.Dir)
				shell(t, c.dir, cleaner)
				for range 2 {
					require.Equal(t, want, describe(t, mustTree(t, c, s).Dir))
				}
				require.EqualValues(t, 2, s.requests.Load())
				require.ErrorIs(t, mounted.Check(), ErrDamaged)
				require.Equal(t, want, copyOf(t, c, s.Artifact, copying))
			})
		}
	}
}

func TestDamage_RandomDeletionsDuringUse(t *testing.T) {
	t.Parallel()
	c, s := newCache(t, 1<<30), serveArchive(t, manyFiles(40)...)
	want := copyOf(t, c, s.Artifact, nil)
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		var cleaner sync.WaitGroup
		cleaner.Go(func() {
			for range seed {
				_ = filepath.WalkDir(c.dir, func(name string, _ fs.DirEntry, _ error) error {
					if random.IntN(50) == 0 {
						_ = os.RemoveAll(name)
					}
					return nil
				})
			}
		})
		tree, err := treeOf(c, s.Artifact)
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, want, copyOf(t, c, s.Artifact, tree), "seed %d", seed)
		cleaner.Wait()
		if tree != nil {
			tree.Close()
		}
	}
}

func TestDamage_DuringTheDownload(t *testing.T) {
	t.Parallel()
	c := newCache(t, 1<<30)
	body, err := os.ReadFile(archive(t, manyFiles(600)...).Name())
	require.NoError(t, err)
	deleteFirstFile := sync.OnceFunc(func() {
		assert.Eventually(t, func() bool {
			later, _ := filepath.Glob(c.dir + "/trees/*/files/dir0/file3")
			return len(later) == 1 && os.Remove(filepath.Dir(later[0])+"/file0") == nil
		}, time.Minute, time.Millisecond)
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(body[:len(body)/2])
		deleteFirstFile()
		_, _ = w.Write(body[len(body)/2:])
	}))
	defer server.Close()
	s := &served{Artifact: api.Artifact{URI: server.URL + "/a.tar", SHA256: digestOf(body)}}
	tree := mustTree(t, c, s)
	require.ErrorIs(t, tree.Check(), ErrDamaged)
	require.Equal(t, copyOf(t, c, s.Artifact, nil), copyOf(t, c, s.Artifact, tree))
}

func TestDamage_ModifiedFileIsNeverCopied(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]*served{
		"dir0/file0": serveArchive(t, manyFiles(maxFullyChecked)...), "app": serveFile(t, "app", []byte("0123456789")),
	} {
		c := newCache(t, 1<<30)
		tree := mustTree(t, c, s)
		want := describe(t, tree.Dir)
		require.NoError(t, os.WriteFile(filepath.Join(tree.Dir, name), []byte("dir0/wrong"), 0o644))
		require.Equal(t, want, copyOf(t, c, s.Artifact, tree))
		require.Equal(t, want, describe(t, mustTree(t, c, s).Dir))
	}
}

func TestDamage_ModifiedFileIsFoundWithinADay(t *testing.T) {
	t.Parallel()
	c, s := newCache(t, 1<<30), serveArchive(t, manyFiles(maxFullyChecked)...)
	tree := mustTree(t, c, s)
	require.NoError(t, tree.Check())
	require.NoError(t, os.Truncate(tree.Dir+"/dir0/file0", 0))
	require.NoError(t, os.Chtimes(tree.path(inventoryFile), time.Time{}, time.Now().Add(-inventoryTTL)))
	require.True(t, mustTree(t, c, s).IsNew())
}

func TestDamage_ReplacedEntriesAreNone(t *testing.T) {
	t.Parallel()
	s := serveArchive(t, regular("a"), hard("h", "a"), link("a", "b"), folder("d"), regular("d"), regular("h"))
	require.NoError(t, mustTree(t, newCache(t, 1<<30), s).Check())
}

func TestDamage_TreeInUseSurvivesItsBookkeeping(t *testing.T) {
	t.Parallel()
	c := newCache(t, 1)
	tree := mustTree(t, c, serveArchive(t, manyFiles(3)...))
	shell(t, c.dir, "rm trees/*.* trees/*/info")
	require.NoError(t, c.Evict())
	require.NoError(t, tree.Check())
	tree.Close()
	require.NoError(t, c.Evict())
	requireNoTrees(t, c)
}

func TestDamage_CleanersSeeThatATreeIsInUse(t *testing.T) {
	t.Parallel()
	tree := mustTree(t, newCache(t, 1<<30), serveArchive(t, regular("a")))
	require.True(t, cachedir.IsLocked(tree.path(".")), "for systemd-tmpfiles")
	requireAccessed := func() {
		var stat syscall.Stat_t
		require.NoError(t, syscall.Stat(tree.Dir+"/a", &stat))
		require.WithinDuration(t, time.Now(), time.Unix(stat.Atim.Unix()), time.Hour, "for tmpreaper")
	}
	requireAccessed()
	require.NoError(t, os.Chtimes(tree.Dir+"/a", time.Now().Add(-20*time.Hour), time.Time{}))
	require.NoError(t, tree.CheckFully())
	requireAccessed()
	require.NoError(t, tree.CheckFully())
}

func TestDamage_UnreadableFileIsDownloadedAgain(t *testing.T) {
	t.Parallel()
	c, body := newCache(t, 1<<30), []byte("app")
	require.True(t, place(t, c, body))
	shell(t, c.dir, "ln -sf /proc/self/mem "+digestOf(body)) // reading its start gives EIO, as a bad sector does
	require.True(t, place(t, c, body))
	require.False(t, place(t, c, body))
}

func TestDamage_UnreadableTreeIsDownloadedAgain(t *testing.T) {
	t.Parallel()
	c, s := newCache(t, 1<<30), serveArchive(t, regular("a"))
	require.ErrorIs(t, mustTree(t, c, s).checkCopy(0, fmt.Errorf("a: %w", syscall.EIO)), ErrDamaged)
	require.True(t, mustTree(t, c, s).IsNew())
}
