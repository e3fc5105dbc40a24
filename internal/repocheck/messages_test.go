package repocheck

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

var (
	messageField = regexp.MustCompile(`^(Reason|Message|Detail|Waits|Note|Summary|Cause|Check|Error|warning)$`)
	textMatcher  = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index)$`)
)

// TestMessages checks that clients do not search for literals in the scheduler's messages, whose wording may change.
func TestMessages(t *testing.T) {
	t.Parallel()
	fset, files := parseAll(t)
	for name, f := range files {
		if !within(name, "cli", "ui", "api/client", "scheduler/frontends", "scheduler/query") ||
			strings.HasSuffix(name, "_test.go") ||
			within(name, "api/client/version.go") || // messages of a released scheduler, which cannot change
			within(name, "cli/doctor", "cli/endpoints/template.go") { // messages of Mesos and of text/template
			continue
		}
		for n := range ast.Preorder(f) {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 2 && textMatcher.MatchString(lastName(call)) &&
				messageField.MatchString(lastName(call.Args[0])) && hasLiteral(call.Args[1]) {
				t.Errorf("%s: decide by a field, not by the text of a message", fset.Position(n.Pos()))
			}
		}
	}
}

// lastName returns the name of a variable, a field or a called function.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.CallExpr:
		return lastName(e.Fun)
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.Ident:
		return e.Name
	}
	return ""
}

func hasLiteral(e ast.Expr) bool {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		return hasLiteral(sum.X) || hasLiteral(sum.Y)
	}
	_, ok := e.(*ast.BasicLit)
	return ok
}
