package repocheck

import (
	"go/ast"
	"slices"
	"testing"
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
