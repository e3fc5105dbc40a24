package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSwitches checks that a switch on a kind, state or phase names every value or has a default, so that a new value
// cannot fall through unnoticed. It recognizes the type by the cases, since checking types would take minutes.
func TestSwitches(t *testing.T) {
	t.Parallel()
	fset, files := parseAll(t)
	all := enums{}
	for name, f := range files {
		all.add(scopeOf(name, f), f)
	}
	require.Len(t, all.values("api.Kind"), 4)
	for name, f := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for pos, missing := range all.check(scopeOf(name, f), f) {
			t.Errorf("%s: the switch lacks %s", fset.Position(pos), strings.Join(missing, ", "))
		}
	}
}

func TestSwitches_FindsMissingCases(t *testing.T) {
	t.Parallel()
	f, err := parser.ParseFile(token.NewFileSet(), "", `package p
		const (open doorState = iota; ajar; shut)
		const closed = shut
		func f() {
			switch s { case open, closed: }
			switch s { case open, ajar: case closed: }
			switch s { case open: default: }
		}`, 0)
	require.NoError(t, err)
	all, in := enums{}, scopeOf("p/p.go", f)
	all.add(in, f)
	require.Equal(t, [][]string{{"p.ajar"}}, slices.Collect(maps.Values(all.check(in, f))))
}

var enumName = regexp.MustCompile(`(Kind|State|Phase)$`)

// enums has all constants, as DIRECTORY.NAME.
type enums map[string]constant

// constant has a type, or is an alias of another one.
type constant struct{ typ, aliasOf string }

// scope has the directories of a file's imports by name, and its own under "".
type scope map[string]string

func scopeOf(name string, f *ast.File) scope {
	s := scope{"": path.Dir(name)}
	for _, spec := range f.Imports {
		dir := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), module)
		if spec.Name != nil {
			s[spec.Name.Name] = dir
		} else {
			s[path.Base(dir)] = dir
		}
	}
	return s
}

func (s scope) qualify(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return s[""] + "." + e.Name
	case *ast.SelectorExpr:
		if pkg, ok := e.X.(*ast.Ident); ok {
			return s[pkg.Name] + "." + e.Sel.Name
		}
	}
	return ""
}

func (all enums) add(in scope, f *ast.File) {
	for _, d := range f.Decls {
		block, ok := d.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST {
			continue
		}
		var c constant // a line without a value repeats the last one
		for _, spec := range block.Specs {
			v := spec.(*ast.ValueSpec)
			if v.Type != nil {
				c = constant{typ: in.qualify(v.Type)}
			} else if len(v.Values) > 0 {
				c = constant{aliasOf: in.qualify(v.Values[0])}
			}
			all[in.qualify(v.Names[0])] = c
		}
	}
}

// values leaves out the zero values that Protocol Buffers require.
func (all enums) values(typ string) (names []string) {
	for name, c := range all {
		if c.typ == typ && !strings.HasSuffix(name, "_UNSPECIFIED") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// check returns the missing values of each switch in a file.
func (all enums) check(in scope, f *ast.File) map[token.Pos][]string {
	found := map[token.Pos][]string{}
	for n := range ast.Preorder(f) {
		if s, ok := n.(*ast.SwitchStmt); ok {
			if missing := all.missing(in, s); len(missing) > 0 {
				found[s.Pos()] = missing
			}
		}
	}
	return found
}

func (all enums) missing(in scope, s *ast.SwitchStmt) []string {
	typ, named := "", map[string]bool{}
	for _, clause := range s.Body.List {
		cases := clause.(*ast.CaseClause).List
		if cases == nil {
			return nil
		}
		for _, e := range cases {
			name := in.qualify(e)
			for all[name].aliasOf != "" {
				name = all[name].aliasOf
			}
			named[name] = true
			if enumName.MatchString(all[name].typ) {
				typ = all[name].typ
			}
		}
	}
	if typ == "" {
		return nil
	}
	return slices.DeleteFunc(all.values(typ), func(name string) bool { return named[name] })
}
