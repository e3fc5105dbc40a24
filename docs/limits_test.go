package docs_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

var _ = flag.Bool("update", false, "rewrite reference/limits.md")

// TestLimits_AreCurrent fills in the page's template, which names each limit as DIRECTORY.CONSTANT. Most of these are
// not exported, so their values are read from the source.
func TestLimits_AreCurrent(t *testing.T) {
	t.Parallel()
	c := constants{t: t, packages: map[string]map[string]ast.Expr{}}
	page, err := template.New("limits.md").Funcs(template.FuncMap{
		"count":  func(name string) string { return formatCount(c.value(name)) },
		"size":   func(name string) string { return formatSize(c.value(name)) },
		"time":   func(name string) string { return formatDuration(time.Duration(c.value(name))) },
		"millis": func(name string) string { return formatDuration(time.Duration(c.value(name)) * time.Millisecond) },
	}).ParseFiles("testdata/limits.md")
	require.NoError(t, err)
	var text strings.Builder
	require.NoError(t, page.Execute(&text, nil))
	generated.File(t, "reference/limits.md", text.String())
}

// constants evaluates the integer constants of the repository's packages.
type constants struct {
	t        *testing.T
	packages map[string]map[string]ast.Expr // by directory, and then by name
}

func (c constants) value(name string) int64 {
	dir, name, _ := strings.Cut(name, ".")
	n, exact := constant.Int64Val(c.evaluate(dir, ast.NewIdent(name)))
	require.True(c.t, exact, "%s.%s is not an integer", dir, name)
	return n
}

// units has the constants that cannot be read from the repository's source as simple expressions.
var units = map[string]int64{
	"time.Second": int64(time.Second), "time.Minute": int64(time.Minute), "time.Hour": int64(time.Hour),
	"api.KiB": int64(api.KiB), "api.MiB": int64(api.MiB), "api.GiB": int64(api.GiB),
}

func (c constants) evaluate(dir string, e ast.Expr) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		if unit, ok := units[dir+"."+e.Name]; ok {
			return constant.MakeInt64(unit)
		}
		definition := c.definitions(dir)[e.Name]
		require.NotNil(c.t, definition, "%s has no constant %s", dir, e.Name)
		return c.evaluate(dir, definition)
	case *ast.SelectorExpr: // of time, or of a package at the root, such as api
		return c.evaluate(e.X.(*ast.Ident).Name, e.Sel)
	case *ast.CallExpr: // a conversion
		return c.evaluate(dir, e.Args[0])
	case *ast.BinaryExpr:
		x, y := c.evaluate(dir, e.X), c.evaluate(dir, e.Y)
		if e.Op == token.SHL {
			bits, _ := constant.Uint64Val(y)
			return constant.Shift(x, e.Op, uint(bits))
		}
		return constant.BinaryOp(x, e.Op, y)
	}
	c.t.Fatalf("a constant in %s has an expression of the unsupported type %T", dir, e)
	return nil
}

// definitions returns the expressions of a package's top-level constants.
func (c constants) definitions(dir string) map[string]ast.Expr {
	if all := c.packages[dir]; all != nil {
		return all
	}
	all := map[string]ast.Expr{}
	names, err := filepath.Glob(path.Join("..", dir, "*.go"))
	require.NoError(c.t, err)
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(c.t, err)
		for _, declaration := range file.Decls {
			if d, ok := declaration.(*ast.GenDecl); ok && d.Tok == token.CONST {
				for _, spec := range d.Specs {
					for i, value := range spec.(*ast.ValueSpec).Values {
						all[spec.(*ast.ValueSpec).Names[i].Name] = value
					}
				}
			}
		}
	}
	c.packages[dir] = all
	return all
}

func formatCount(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", formatCount(n/1000), n%1000)
}

func formatSize(n int64) string {
	names := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	for n%1024 == 0 && len(names) > 1 {
		n, names = n/1024, names[1:]
	}
	return formatCount(n) + " " + names[0]
}

func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d%day == 0 && d > day:
		return fmt.Sprintf("%d days", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%d h", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return fmt.Sprintf("%g s", d.Seconds())
}
