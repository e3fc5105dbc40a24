package ui

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
)

// pagedReads returns the names of the client's methods that read one page of a list.
func pagedReads() (names []string) {
	for m := range reflect.TypeFor[*client.Client]().Methods() {
		isWrite := m.Type.In(m.Type.NumIn()-1) == reflect.TypeFor[client.WriteOptions]()
		if isWrite || m.Type.NumOut() == 0 || m.Type.Out(0).Kind() != reflect.Pointer {
			continue
		}
		if result := m.Type.Out(0).Elem(); result.Kind() == reflect.Struct {
			if next, ok := result.FieldByName("Next"); ok && next.Type.Kind() == reflect.String {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// isPageReader reports whether a function returns an *api.Page, which leaves its end to the caller.
func isPageReader(f *ast.FuncType) bool {
	if f.Results == nil {
		return false
	}
	star, ok := f.Results.List[0].Type.(*ast.StarExpr)
	if !ok {
		return false
	}
	generic, ok := star.X.(*ast.IndexExpr)
	if !ok {
		return false
	}
	name, ok := generic.X.(*ast.SelectorExpr)
	return ok && name.Sel.Name == "Page"
}

func isPackage(file *ast.File, e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool {
		return strings.HasSuffix(i.Path.Value, "/"+name.Name+`"`)
	})
}

func TestLists_AreReadAndEndedInOneWay(t *testing.T) {
	t.Parallel()
	reads := pagedReads()
	require.Subset(t, reads, []string{"Tokens", "PastTasks", "RunsAndPast"})
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	positions := token.NewFileSet()
	for _, name := range files {
		if isPage := !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "action"); !isPage {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, 0)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return !isPageReader(n.Type)
			case *ast.FuncLit:
				return !isPageReader(n.Type)
			case *ast.CallExpr:
				callee := n.Fun
				if f, ok := callee.(*ast.Ident); ok && f.Name == "optional" {
					callee = n.Args[1]
				}
				method, ok := callee.(*ast.SelectorExpr)
				if ok && slices.Contains(reads, method.Sel.Name) && !isPackage(file, method.X) {
					t.Errorf("%s: %s returns only a page: call it in a pageReader; see list.go",
						positions.Position(n.Pos()), method.Sel.Name)
				}
			}
			return true
		})
	}

	listed := regexp.MustCompile(`([$\w.]*)\.Listed\b`)
	templates, err := fs.Glob(templateFiles, "templates/*.html")
	require.NoError(t, err)
	for _, name := range templates {
		text, err := templateFiles.ReadFile(name)
		require.NoError(t, err)
		for _, use := range listed.FindAllStringSubmatch(string(text), -1) {
			end := `template "list-end" ` + use[1]
			hasEnd := strings.Contains(string(text), end+"}}") || strings.Contains(string(text), end+".}}")
			assert.True(t, hasEnd, "%s shows %s, but lacks {{%s}}", name, use[0], end)
		}
	}
}
