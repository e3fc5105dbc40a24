package attention

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestEveryReasonHasADiagnosis checks the source, since some problems take a restore or an outage to occur. The API's
// tests check the sentences.
func TestEveryReasonHasADiagnosis(t *testing.T) {
	t.Parallel()
	fset, diagnosed := token.NewFileSet(), map[string]bool{}
	parse := func(path string) *ast.File {
		f, err := parser.ParseFile(fset, path, nil, 0)
		require.NoError(t, err)
		return f
	}
	paths, err := filepath.Glob("problems*.go")
	require.NoError(t, err)
	for _, path := range append(paths, "../../verify/sources/attention.go", "../../exposure/exposure.go") {
		for n := range ast.Preorder(parse(path)) {
			fields := fieldsSetBy(n)
			if reason, ok := fields["Reason"].(*ast.SelectorExpr); ok {
				isExposure := fields["Problem"] != nil && fields["Choices"] != nil // Exposure.Attention makes one of these
				require.True(t, isExposure || fields["Diagnosis"] != nil, "%s lacks a diagnosis", fset.Position(n.Pos()))
				diagnosed[reason.Sel.Name] = true
			}
		}
	}
	require.NotEmpty(t, diagnosed)
	for n := range ast.Preorder(parse("../../../api/attention.go")) {
		if constant, ok := n.(*ast.ValueSpec); ok && strings.HasPrefix(constant.Names[0].Name, "Attention") {
			require.Contains(t, diagnosed, constant.Names[0].Name)
		}
	}
}

// fieldsSetBy returns the values that a struct literal or the assignments of a case give to fields.
func fieldsSetBy(n ast.Node) map[string]ast.Expr {
	fields := map[string]ast.Expr{}
	switch n := n.(type) {
	case *ast.CompositeLit:
		for _, element := range n.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				if key, ok := pair.Key.(*ast.Ident); ok {
					fields[key.Name] = pair.Value
				}
			}
		}
	case *ast.CaseClause:
		for _, statement := range n.Body {
			if assignment, ok := statement.(*ast.AssignStmt); ok {
				if field, ok := assignment.Lhs[0].(*ast.SelectorExpr); ok {
					fields[field.Sel.Name] = assignment.Rhs[0]
				}
			}
		}
	}
	return fields
}
