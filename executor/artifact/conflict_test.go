package artifact

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// archiveTree returns the tree of an archive with empty files.
func archiveTree(t testing.TB, files ...string) *Tree {
	tree := &Tree{Dir: t.TempDir()}
	tree.Entries = len(files)
	for _, file := range files {
		name := filepath.Join(tree.Dir, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, nil, 0o644))
	}
	return tree
}

// fileTree returns the tree of an artifact that is not an archive.
func fileTree(t testing.TB, file string) *Tree {
	tree := archiveTree(t, file)
	tree.file = file
	return tree
}

func TestLayers_Conflict(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		layers Layers
		want   string
	}{
		"directories merge":          {Layers{archiveTree(t, "lib/a"), archiveTree(t, "lib/b", "logs/b")}, ""},
		"an archive replaces a file": {Layers{fileTree(t, "a"), archiveTree(t, "a", "b")}, ""},
		"a file replaces a file":     {Layers{archiveTree(t, "lib/a", "b"), fileTree(t, "lib/a")}, "lib/a"},
		"a file and a directory":     {Layers{archiveTree(t, "d"), archiveTree(t, "d/a", "b")}, "d"},
		"a file of the sandbox":      {Layers{archiveTree(t, "logs/stdout")}, "logs/stdout"},
		"two small layers":           {Layers{fileTree(t, "a"), archiveTree(t, "b", "c"), fileTree(t, "a")}, "a"},
	} {
		sandbox := archiveTree(t, "logs/stdout")
		require.Equal(t, test.want, test.layers.Conflict(sandbox.Dir), name)
	}
}

// BenchmarkLayers_Conflict shows that the time is linear in the number of artifacts.
func BenchmarkLayers_Conflict(b *testing.B) {
	for _, count := range []int{30, 300} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			sandbox := b.TempDir()
			var layers Layers
			for i := range count {
				layers = append(layers, fileTree(b, fmt.Sprint("n", i)))
			}
			for b.Loop() {
				require.Empty(b, layers.Conflict(sandbox))
			}
		})
	}
}
