package artifact

import (
	"archive/tar"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// served is an archive on a server.
type served struct {
	api.Artifact
	requests atomic.Int64
	cutOff   atomic.Bool // the next response ends early
}

func serveArchive(t *testing.T, entries ...tar.Header) *served {
	body, err := os.ReadFile(archive(t, entries...).Name())
	require.NoError(t, err)
	return serveFile(t, "a.tar", body)
}

func serveFile(t *testing.T, name string, body []byte) *served {
	s := &served{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.requests.Add(1)
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		if s.cutOff.Swap(false) {
			_, _ = w.Write(body[:len(body)/2])
		} else {
			_, _ = w.Write(body)
		}
	}))
	t.Cleanup(server.Close)
	s.URI, s.SHA256 = server.URL+"/"+name, digestOf(body)
	return s
}

func manyFiles(n int) (entries []tar.Header) {
	for i := range n {
		entries = append(entries, regular(fmt.Sprintf("dir%d/file%d", i%3, i)))
	}
	return entries
}

func fetcherOf(c *Cache) *Fetcher {
	return &Fetcher{Owner: process.CurrentUser(), Cache: c, IdleTimeout: time.Minute, Timeout: time.Minute}
}

func treeOf(c *Cache, a api.Artifact) (*Tree, error) {
	return fetcherOf(c).Tree(context.Background(), a)
}

func mustTree(t *testing.T, c *Cache, s *served) *Tree {
	t.Helper()
	tree, err := treeOf(c, s.Artifact)
	require.NoError(t, err)
	t.Cleanup(tree.Close)
	return tree
}

func requireNoTrees(t *testing.T, c *Cache) {
	t.Helper()
	left, err := os.ReadDir(filepath.Join(c.dir, treesDir))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestTree_IsDownloadedOnce(t *testing.T) {
	t.Parallel()
	c, s := newCache(t, 1), serveArchive(t, manyFiles(20)...)
	var all sync.WaitGroup
	trees, errs := make([]*Tree, 20), make([]error, 20)
	for i := range trees {
		all.Go(func() { trees[i], errs[i] = treeOf(c, s.Artifact) })
	}
	all.Wait()
	for i, tree := range trees {
		require.NoError(t, errs[i])
		require.NoError(t, c.Evict())
		require.FileExists(t, tree.Dir+"/dir1/file19", "it is in use")
		tree.Close()
	}
	require.EqualValues(t, 1, s.requests.Load())
	require.NoError(t, c.Evict())
	requireNoTrees(t, c)
}

func TestTree_LeastRecentlyUsedIsEvicted(t *testing.T) {
	t.Parallel()
	c, a, b := newCache(t, 1<<30), serveArchive(t, regular("a")), serveArchive(t, regular("b"))
	first, second := mustTree(t, c, a), mustTree(t, c, b)
	first.Close()
	second.Close()
	require.NoError(t, os.Chtimes(second.lock.Name(), time.Time{}, time.Now().Add(-time.Hour)))
	c.size = first.diskUsage()
	require.NoError(t, c.Evict())
	require.DirExists(t, first.Dir)
	require.NoDirExists(t, second.Dir)
}

func TestTree_WrongChecksumLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, entry := range []tar.Header{regular("valid"), regular("../invalid")} {
		c, s := newCache(t, 1<<30), serveArchive(t, entry)
		s.SHA256 = digestOf(nil)
		_, err := treeOf(c, s.Artifact)
		require.ErrorAs(t, err, new(*ChecksumError))
		requireNoTrees(t, c)
	}
}

func TestTree_DownloadIsRetried(t *testing.T) {
	t.Parallel()
	s := serveArchive(t, manyFiles(20)...)
	s.cutOff.Store(true)
	require.Equal(t, 23, mustTree(t, newCache(t, 1<<30), s).Entries)
	require.EqualValues(t, 2, s.requests.Load())
}

func TestTree_OutlastsARestartOnlyIfSynced(t *testing.T) {
	t.Parallel()
	c, s := newCache(t, 1<<30), serveArchive(t, regular("a"))
	restart := func(tree *Tree) {
		name := filepath.Join(tree.Dir, "../info")
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		earlier := strings.Replace(string(text), process.BootID(), "earlier", 1)
		require.NoError(t, os.WriteFile(name, []byte(earlier), 0o600))
		tree.Close()
	}
	restart(mustTree(t, c, s))
	tree := mustTree(t, c, s)
	require.EqualValues(t, 2, s.requests.Load())

	tree.Created -= 3600
	require.NoError(t, tree.Sync(context.Background()))
	restart(tree)
	require.False(t, mustTree(t, c, s).NeedsSync())
	require.EqualValues(t, 2, s.requests.Load())
}

func TestTree_PartOfAKilledExecutorIsRemoved(t *testing.T) {
	t.Parallel()
	c := newCache(t, 1<<30)
	require.NoError(t, os.MkdirAll(filepath.Join(c.dir, treesDir, digestOf(nil)+partSuffix, "files"), 0o700))
	require.NoError(t, c.Evict())
	requireNoTrees(t, c)
}

func TestTree_CopyEqualsTheArchive(t *testing.T) {
	t.Parallel()
	closed := folder("closed")
	closed.Mode = 0o700
	entries := append(manyFiles(300), closed, link("l", "dir0/file0"), hard("dir1/h", "dir0/file0"))
	tree := mustTree(t, newCache(t, 1<<30), serveArchive(t, entries...))
	sandbox, dir := newSandbox(t)
	_, err := tree.copyTo(context.Background(), sandbox)
	require.NoError(t, err)
	require.Len(t, describe(t, dir), 307)
	require.Equal(t, describe(t, tree.Dir), describe(t, dir))
	a, _ := os.Stat(dir + "/dir0/file0")
	b, _ := os.Stat(dir + "/dir1/h")
	require.True(t, os.SameFile(a, b))
}

// describe returns the names, modes and contents below a directory.
func describe(t *testing.T, dir string) (lines []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := e.Info()
		text, _ := os.ReadFile(filepath.Join(dir, name))
		lines = append(lines, fmt.Sprint(name, info.Mode(), string(text)))
		return err
	}))
	return lines
}
