package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestHeaders checks that no header of an if or switch statement changes state, since readers skip to the condition.
func TestHeaders(t *testing.T) {
	t.Parallel()
	fset, files := parseAll(t)
	for _, f := range files {
		for n := range ast.Preorder(f) {
			if changesState(headerOf(n)) {
				t.Errorf("%s: move this statement out of the header", fset.Position(n.Pos()))
			}
		}
	}
}

// parseAll returns all Go files by their paths.
func parseAll(t *testing.T) (*token.FileSet, map[string]*ast.File) {
	fset, files := token.NewFileSet(), map[string]*ast.File{}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (p != "." && strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || p == "build"):
			return filepath.SkipDir
		case !strings.HasSuffix(p, ".go"):
			return nil
		}
		files[p], err = parser.ParseFile(fset, filepath.Join(root, p), nil, parser.SkipObjectResolution)
		return err
	}))
	return fset, files
}

func headerOf(n ast.Node) ast.Stmt {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init
	case *ast.SwitchStmt:
		return n.Init
	}
	return nil
}

// changesState reports whether a statement assigns to a field, or is a call whose result is not used.
func changesState(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(s.Lhs, isField)
	case *ast.IncDecStmt:
		return isField(s.X)
	case *ast.ExprStmt:
		return true
	}
	return false
}

func isField(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return true
	case *ast.IndexExpr:
		return isField(e.X)
	case *ast.StarExpr:
		return isField(e.X)
	}
	return false
}
