package repocheck

import (
	"cmp"
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// recordEdit says that a subsystem of core creates, changes or deletes records of a kind.
type recordEdit struct{ kind, subsystem string }

func compareEdits(a, b recordEdit) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.subsystem, b.subsystem))
}

// ledgerWrites are the functions through which core writes every record, with the position of the key among their
// arguments.
var ledgerWrites = map[string]int{"ledger.write": 0, "ledger.put": 0, "ledger.delete": 0, "create": 2, "change": 3}

// idIssuer reserves IDs in the cluster's record. That is the ledger's own edit, whoever takes the ID.
const idIssuer = "ledger.nextID"

// coreFunc is a function or method of core.
type coreFunc struct {
	name     string // with its receiver, if any
	receiver string
	decl     *ast.FuncDecl
	callers  []*coreFunc
}

// callGraph has the functions of core. Its imports are not resolved, since that would take minutes.
type callGraph struct {
	info  *types.Info
	funcs []*coreFunc
	byObj map[types.Object]*coreFunc
}

// findEdits returns the edits of each subsystem, each with a chain of calls that makes it. An edit in a helper, such
// as a method of state, belongs to the subsystems that call the helper.
func findEdits(t *testing.T, files []*ast.File, subsystems []string) map[recordEdit]string {
	g := newCallGraph(files)
	edits := map[recordEdit]string{}
	for _, f := range g.funcs {
		for _, key := range g.writtenKeys(f) {
			kinds := g.kindsOf(f, key)
			if len(kinds) == 0 {
				t.Errorf("%s: cannot tell the kind of record from its key", positions.Position(key.Pos()))
			}
			for subsystem, chain := range f.callingSubsystems(subsystems) {
				for _, kind := range kinds {
					edits[recordEdit{kind, subsystem}] = chain
				}
			}
		}
	}
	return edits
}

func newCallGraph(files []*ast.File) *callGraph {
	g := &callGraph{
		info:  &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}},
		byObj: map[types.Object]*coreFunc{},
	}
	config := types.Config{Error: func(error) {}}
	_, _ = config.Check("core", positions, files, g.info) // it fails on the imports
	for _, file := range files {
		for _, d := range file.Decls {
			if decl, ok := d.(*ast.FuncDecl); ok {
				g.add(decl)
			}
		}
	}
	for _, caller := range g.funcs {
		for n := range ast.Preorder(caller.decl.Body) {
			for _, callee := range g.referredBy(n) {
				callee.callers = append(callee.callers, caller)
			}
		}
	}
	return g
}

func (g *callGraph) add(decl *ast.FuncDecl) {
	f := &coreFunc{name: decl.Name.Name, decl: decl}
	if decl.Recv != nil {
		f.receiver = baseName(decl.Recv.List[0].Type)
		f.name = f.receiver + "." + f.name
	}
	g.funcs = append(g.funcs, f)
	g.byObj[g.info.Defs[decl.Name]] = f
}

// referredBy returns the function that a node names. A method of an interface stands for all methods of that name.
func (g *callGraph) referredBy(n ast.Node) []*coreFunc {
	id, _ := n.(*ast.Ident)
	obj, isFunc := g.info.Uses[id].(*types.Func)
	if !isFunc {
		return nil
	}
	if f := g.byObj[obj.Origin()]; f != nil {
		return []*coreFunc{f}
	}
	return slices.DeleteFunc(slices.Clone(g.funcs), func(f *coreFunc) bool {
		return f.receiver == "" || f.decl.Name.Name != id.Name
	})
}

// writtenKeys returns the keys that a function passes to the ledger.
func (g *callGraph) writtenKeys(f *coreFunc) []ast.Expr {
	if _, isLedger := ledgerWrites[f.name]; isLedger {
		return nil
	}
	var keys []ast.Expr
	for n := range ast.Preorder(f.decl.Body) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}
		name := call.Fun
		if method, ok := name.(*ast.SelectorExpr); ok {
			name = method.Sel
		}
		for _, callee := range g.referredBy(name) {
			if i, isWrite := ledgerWrites[callee.name]; isWrite {
				keys = append(keys, call.Args[i])
			}
		}
	}
	return keys
}

// kindsOf returns the kinds of record that a key may name. For a variable, these are the kinds of all keys that its
// function builds.
func (g *callGraph) kindsOf(f *coreFunc, key ast.Expr) []string {
	if kinds := keysIn(key); len(kinds) > 0 {
		return kinds
	}
	if call, ok := key.(*ast.CallExpr); ok {
		for _, helper := range g.referredBy(call.Fun) {
			return keysIn(helper.decl.Body)
		}
	}
	if kinds := keysIn(f.decl.Body); len(kinds) > 0 {
		return kinds
	}
	return kindsByFunc[f.name]
}

// kindsByFunc has the kinds of record for the functions that get their keys from elsewhere.
var kindsByFunc = map[string][]string{
	"loader.linkShared":                 {"Parameters"},
	"quarantines.begin":                 {"Quarantine"},
	"quarantines.lift":                  {"Quarantine"},
	"quarantines.removeJob":             {"Job"}, // with all that belongs to it
	"quarantines.keepForDeregistration": {"Job", "Deploy"},
}

// keyName matches the functions and constants of package record that give the key of a kind of record.
var keyName = regexp.MustCompile(`^(?:(\w+)Key|Key(\w+))$`)

// keysIn returns the kinds of record whose keys a piece of code builds.
func keysIn(code ast.Node) []string {
	var kinds []string
	for n := range ast.Preorder(code) {
		if s, ok := n.(*ast.SelectorExpr); ok && baseName(s.X) == "record" {
			if m := keyName.FindStringSubmatch(s.Sel.Name); m != nil {
				kinds = append(kinds, m[1]+m[2])
			}
		}
	}
	return kinds
}

// callingSubsystems returns the subsystems that reach a function without passing through another subsystem, each with
// a chain of calls. Entry points such as Load count as Core.
func (f *coreFunc) callingSubsystems(subsystems []string) map[string]string {
	found, seen := map[string]string{}, map[*coreFunc]bool{}
	var visit func(f *coreFunc, callees []string)
	visit = func(f *coreFunc, callees []string) {
		if seen[f] || f.name == idIssuer {
			return
		}
		seen[f] = true
		chain := append([]string{f.name}, callees...)
		switch {
		case slices.Contains(subsystems, f.receiver):
			found[f.receiver] = strings.Join(chain, " calls ")
		case len(f.callers) == 0:
			found["Core"] = strings.Join(chain, " calls ")
		default:
			for _, caller := range f.callers {
				visit(caller, chain)
			}
		}
	}
	visit(f, nil)
	return found
}
