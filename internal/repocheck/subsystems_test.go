package repocheck

import (
	"go/ast"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const coreDir = "scheduler/core"

// TestSubsystems checks the rules that subsystems.go in core sets out.
func TestSubsystems(t *testing.T) {
	_, files := parseAll(t)
	list := files[coreDir+"/subsystems.go"]
	t.Run("order", func(t *testing.T) { checkOrder(t, list) })
	t.Run("file names", func(t *testing.T) { checkFileNames(t, list) })
	t.Run("owners", func(t *testing.T) { checkOwners(t, list) })
}

// subsystemsOf returns the types of subsystems.go in order, from state to Core.
func subsystemsOf(list *ast.File) []*ast.TypeSpec {
	var all []*ast.TypeSpec
	for _, d := range list.Decls {
		if decl, ok := d.(*ast.GenDecl); ok && decl.Tok == token.TYPE {
			all = append(all, decl.Specs[0].(*ast.TypeSpec))
		}
	}
	return all
}

// checkOrder checks that a subsystem refers only to those before it, so that no call runs back up, except when a task
// ends.
func checkOrder(t *testing.T, list *ast.File) {
	below, up := map[string]bool{}, []string{}
	for _, subsystem := range subsystemsOf(list) {
		for _, field := range subsystem.Type.(*ast.StructType).Fields.List {
			if _, isFunc := field.Type.(*ast.FuncType); isFunc {
				up = append(up, subsystem.Name.Name+"."+field.Names[0].Name)
			}
			name := baseName(field.Type)
			require.True(t, below[name] || list.Scope.Lookup(name) == nil, "%s names %s, which is above it",
				subsystem.Name.Name, name)
		}
		below[subsystem.Name.Name] = true
	}
	require.Equal(t, []string{"tasks.onEnd"}, up, "callbacks into higher layers")
	require.Greater(t, len(below), 10)
}

// checkFileNames checks that each file of core is SUBSYSTEM.go or SUBSYSTEM_topic.go.
func checkFileNames(t *testing.T, list *ast.File) {
	prefixes := []string{"doc", "subsystems"}
	for _, subsystem := range subsystemsOf(list) {
		prefixes = append(prefixes, strings.ToLower(subsystem.Name.Name))
	}
	_, files := parseAll(t)
	for name := range files {
		prefix, _, _ := strings.Cut(strings.TrimSuffix(path.Base(name), ".go"), "_")
		if path.Dir(name) == coreDir && !slices.Contains(prefixes, prefix) {
			t.Errorf("%s is not named for a subsystem", name)
		}
	}
}

// checkOwners checks that the subsystems that edit a kind of record are exactly its owners.
func checkOwners(t *testing.T, list *ast.File) {
	var subsystems []string
	for _, subsystem := range subsystemsOf(list) {
		if name := subsystem.Name.Name; name != "state" {
			subsystems = append(subsystems, name)
		}
	}
	owners := ownersOf(list)
	edits := findEdits(t, sources(t)[coreDir].files, subsystems)
	for _, e := range slices.SortedFunc(maps.Keys(edits), compareEdits) {
		if !owners[e] {
			t.Errorf("%s edits %s records, but is not their owner: %s", e.subsystem, e.kind, edits[e])
		}
	}
	for _, e := range slices.SortedFunc(maps.Keys(owners), compareEdits) {
		if edits[e] == "" {
			t.Errorf("%s is listed as an owner of %s records, but edits none", e.subsystem, e.kind)
		}
	}
}

// ownerRow is a row of the table of owners: a kind of record, and subsystems.
var ownerRow = regexp.MustCompile(`^//\t(\w+) +([\w ]+)$`)

// ownersOf returns the edits that the table of owners allows.
func ownersOf(list *ast.File) map[recordEdit]bool {
	owners := map[recordEdit]bool{}
	for _, group := range list.Comments {
		for _, line := range group.List {
			row := ownerRow.FindStringSubmatch(line.Text)
			if row == nil {
				continue
			}
			for subsystem := range strings.FieldsSeq(row[2]) {
				owners[recordEdit{row[1], subsystem}] = true
			}
		}
	}
	return owners
}
