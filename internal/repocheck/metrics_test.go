package repocheck

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

var _ = flag.Bool("update", false, "rewrite stale pages")

// TestMetricsPage_IsCurrent generates the tables of metrics from their declarations. A scrape would lack the metrics of
// features that are off, and those without a series. Package daemon checks the page against a scrape.
func TestMetricsPage_IsCurrent(t *testing.T) {
	t.Chdir(root)
	metrics, rows := declaredMetrics(t), map[string][][]string{}
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		m, labels := metrics[name], ""
		if len(m.labels) > 0 {
			labels = "`" + strings.Join(slices.Sorted(slices.Values(m.labels)), "`, `") + "`"
		}
		rows[m.path] = append(rows[m.path], []string{"`" + name + "`", m.kind, labels, m.help})
	}
	for _, path := range []string{"/metrics", "/metrics/tasks"} {
		generated.Block(t, "docs/reference/metrics.md", path,
			generated.Table([]string{"Metric", "Type", "Labels", "Description"}, rows[path]))
	}
}

type metric struct {
	path, kind, help string
	labels           []string
}

var (
	metricLiteral = regexp.MustCompile(`^"perigee_[a-z_]+"$`)
	printedLabel  = regexp.MustCompile(`(\w+)="%s"`)
)

// declaredMetrics finds every string in the scheduler that is a metric's name, and reads the declaration around it.
func declaredMetrics(t *testing.T) map[string]metric {
	all := map[string]metric{}
	require.NoError(t, filepath.WalkDir("scheduler", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), `"perigee_`) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		source := metricSource{string(text), variablesOf(file)}
		ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && metricLiteral.MatchString(literal.Value) {
				name := strings.Trim(literal.Value, `"`)
				m := source.read(name, parents)
				require.True(t, m.kind != "" && m.help != "", "%s declares %s in a way that this test cannot read",
					path, name)
				all[name] = m
			}
			return true
		})
		return nil
	}))
	return all
}

// metricSource is a file that declares metrics.
type metricSource struct {
	text      string
	variables map[string]ast.Expr
}

func variablesOf(file *ast.File) map[string]ast.Expr {
	all := map[string]ast.Expr{}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.ValueSpec:
			if len(n.Values) == 1 {
				all[n.Names[0].Name] = n.Values[0]
			}
		case *ast.AssignStmt:
			if name, ok := n.Lhs[0].(*ast.Ident); ok && n.Tok == token.DEFINE {
				all[name.Name] = n.Rhs[0]
			}
		}
	}
	return all
}

// read reads a declaration. The parents are the nodes around the metric's name, outermost first.
func (s metricSource) read(name string, parents []ast.Node) metric {
	m := metric{path: "/metrics"}
	switch parent := parents[len(parents)-1].(type) {
	case *ast.CallExpr: // f(name, help, …)
		m.help = strings.Join(s.literals(parent.Args[1]), "")
		switch f := lastName(parent.Fun); f {
		case "gauge", "counter", "histogram":
			m.kind = f
		case "countByResult":
			m.kind, m.labels = "counter", []string{"result"}
			m.help += " Results: " + strings.Join(s.literals(parent.Args[2:]...), ", ") + "."
		case "NewDesc": // has no type, but the names of counters end in _total
			m.kind, m.labels = "gauge", s.literals(parent.Args[2])
			if strings.HasSuffix(name, "_total") {
				m.kind = "counter"
			}
		}
	case *ast.KeyValueExpr: // NewGaugeVec(GaugeOpts{Name: name, …}, labels)
		options, isOptions := parents[len(parents)-2].(*ast.CompositeLit)
		call, isCall := parents[len(parents)-3].(*ast.CallExpr)
		if !isOptions || !isCall {
			break
		}
		m.kind = strings.ToLower(strings.TrimSuffix(lastName(options.Type), "Opts"))
		for _, field := range options.Elts {
			if field, ok := field.(*ast.KeyValueExpr); ok && lastName(field.Key) == "Help" {
				m.help = strings.Join(s.literals(field.Value), "")
			} else if ok && lastName(field.Key) == "ConstLabels" {
				m.labels = s.literals(field.Value)
			}
		}
		if strings.HasSuffix(lastName(call.Fun), "Vec") {
			m.labels = append(m.labels, s.literals(call.Args[1])...)
		}
	case *ast.CompositeLit: // httpapi's taskMetric{name, help, …}, which its handler prints without a registry
		m = metric{path: "/metrics/tasks", kind: "gauge", help: strings.Join(s.literals(parent.Elts[1]), "")}
		for _, label := range printedLabel.FindAllStringSubmatch(s.text, -1) {
			m.labels = append(m.labels, label[1])
		}
	}
	return m
}

// literals returns the strings in expressions, and in the variables that they name.
func (s metricSource) literals(expressions ...ast.Expr) (all []string) {
	for _, e := range expressions {
		for n := range ast.Preorder(e) {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
				all = append(all, text)
			} else if name, ok := n.(*ast.Ident); ok && s.variables[name.Name] != nil {
				all = append(all, s.literals(s.variables[name.Name])...)
			}
		}
	}
	return all
}
