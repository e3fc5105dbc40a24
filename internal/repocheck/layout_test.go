package repocheck

import (
	"go/ast"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	module = "github.com/perigee-sched/perigee/"
	root   = "../.." // of the repository
)

// within reports whether dir is one of roots, or below one.
func within(dir string, roots ...string) bool {
	return slices.ContainsFunc(roots, func(r string) bool { return dir == r || strings.HasPrefix(dir, r+"/") })
}

// TestPure checks that the packages that make decisions use no goroutines, locks, clocks or I/O.
func TestPure(t *testing.T) {
	impure := []string{
		"os", "net", "net/http", "io", "bufio", "sync", "sync/atomic", "context", "log", "log/slog", "math/rand",
		"math/rand/v2", "crypto/rand", "os/exec", "syscall",
	}
	all := sources(t)
	pure := []string{
		"scheduler/core", "scheduler/record", "scheduler/query/plan", "scheduler/query/capacity", "devcluster/model",
		"internal/cut", "internal/english",
	}
	require.Subset(t, slices.Collect(maps.Keys(all)), pure)
	for dir, s := range all {
		if !within(dir, pure...) || dir == "scheduler/record/gen" {
			continue
		}
		for _, f := range s.files {
			if ast.IsGenerated(f) {
				continue
			}
			for _, i := range f.Imports {
				name, err := strconv.Unquote(i.Path.Value)
				require.NoError(t, err)
				require.NotContains(t, impure, name, "%s imports %s", dir, name)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s has a go statement", dir)
				case *ast.SelectorExpr:
					if pkg, ok := n.X.(*ast.Ident); ok && pkg.Name == "time" && pkg.Obj == nil {
						require.NotContains(t, []string{"Now", "Since", "Until", "After", "AfterFunc", "NewTimer",
							"NewTicker", "Tick", "Sleep"}, n.Sel.Name, "%s reads a clock", dir)
					}
				}
				return true
			})
		}
	}
}

// baseName returns the name of a type, or of the type that a pointer points to.
func baseName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return baseName(e.X)
	case *ast.IndexExpr:
		return baseName(e.X)
	case *ast.Ident:
		return e.Name
	}
	return ""
}

// TestPackageComments checks that every package has a comment.
func TestPackageComments(t *testing.T) {
	for dir, s := range sources(t) {
		require.True(t, slices.ContainsFunc(s.files, func(f *ast.File) bool {
			return f.Doc != nil || f.Name.Name == "main"
		}),
			"package %s has no comment", path.Base(dir))
	}
}

// TestDiagram checks that the diagram in docs/architecture.md names every directory of the scheduler.
func TestDiagram(t *testing.T) {
	t.Chdir(root)
	diagram := strings.Split(page(t, "architecture"), "```")[1]
	entries, err := os.ReadDir("scheduler")
	require.NoError(t, err)
	for _, entry := range entries {
		require.Contains(t, diagram, " "+entry.Name()+"/")
	}
}
