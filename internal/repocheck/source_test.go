package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// parseAll returns all Go files by their paths. Tests share them, and must call it in this package's directory.
func parseAll(t *testing.T) (*token.FileSet, map[string]*ast.File) {
	t.Helper()
	files, err := parseOnce()
	require.NoError(t, err)
	return positions, files
}

var positions = token.NewFileSet()

var parseOnce = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	err := fs.WalkDir(os.DirFS(root), ".", func(p string, d fs.DirEntry, err error) error {
		mode := parser.ParseComments
		switch {
		case err != nil:
			return err
		case d.IsDir() && (p != "." && strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || p == "build"):
			return filepath.SkipDir
		case !strings.HasSuffix(p, ".go"):
			return nil
		case strings.HasSuffix(p, "_test.go"):
			mode = parser.SkipObjectResolution
		}
		files[p], err = parser.ParseFile(positions, filepath.Join(root, p), nil, mode)
		return err
	})
	return files, err
})

// source has the files of one package, without tests.
type source struct {
	files   []*ast.File
	imports []string
}

// sources returns all packages by their directories.
func sources(t *testing.T) map[string]*source {
	t.Helper()
	all := map[string]*source{}
	_, files := parseAll(t)
	for name, f := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		dir := path.Dir(name)
		if all[dir] == nil {
			all[dir] = &source{}
		}
		s := all[dir]
		s.files = append(s.files, f)
		for _, i := range f.Imports {
			s.imports = append(s.imports, strings.Trim(i.Path.Value, `"`))
		}
	}
	return all
}
