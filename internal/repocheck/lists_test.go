package repocheck

import (
	"go/ast"
	"path"
	"strings"
	"testing"
)

// TestLists_ArePagedInOnePlace checks that no command follows cursors itself, and so forgets to say what it leaves out.
func TestLists_ArePagedInOnePlace(t *testing.T) {
	t.Parallel()
	fset, files := parseAll(t)
	for name, f := range files {
		if path.Dir(name) != "cli" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		for n := range ast.Preorder(f) {
			if followsCursor(n) {
				t.Errorf("%s: read the list with package cli/paging", fset.Position(n.Pos()))
			}
		}
	}
}

func followsCursor(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return lastName(n.X) == "client" && n.Sel.Name == "All"
	case *ast.AssignStmt:
		field, ok := n.Rhs[0].(*ast.SelectorExpr)
		return ok && field.Sel.Name == "Next"
	}
	return false
}
