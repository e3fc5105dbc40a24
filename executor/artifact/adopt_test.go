package artifact

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTree_AdoptsOnlyIntactTreesOf102349f9(t *testing.T) {
	t.Parallel()
	stamp := func(dir string) {
		text, err := legacyStampOf(dir + "/files")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(dir+"/stamp", []byte(text), 0o600))
	}
	const file = "/files/dir0/file0"
	for name, c := range map[string]struct {
		change    func(dir string) error
		downloads int64
	}{
		"intact":               {func(string) error { return nil }, 0},
		"second name":          {func(dir string) error { return os.Rename(dir, dir+"+") }, 0},
		"modified":             {func(dir string) error { return os.Truncate(dir+file, 999) }, 1},
		"unstamped":            {func(dir string) error { return os.Remove(dir + "/stamp") }, 1},
		"cleaned before stamp": {func(dir string) error { defer stamp(dir); return os.Remove(dir + file) }, 1},
	} {
		cache, s := newCache(t, 1<<30), serveArchive(t, append(manyFiles(5), link("l", "dir0"))...)
		dir := filepath.Dir(mustTree(t, cache, s).Dir)
		legacy := dir[:strings.LastIndex(dir, "-")]
		require.NoError(t, os.Rename(dir, legacy))
		stamp(legacy)
		require.NoError(t, c.change(legacy))
		s.requests.Store(0)

		tree := mustTree(t, cache, s)
		require.Equal(t, c.downloads, s.requests.Load(), name)
		require.NoError(t, tree.CheckFully(), name)
		require.FileExists(t, filepath.Dir(tree.Dir)+file, name)
	}
}
