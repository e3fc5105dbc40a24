package config

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

// fieldTable matches the start of a table, which names the top-level fields that it lists.
var fieldTable = regexp.MustCompile(`<!-- generated: (.+) -->`)

// TestJobFileReferenceIsCurrent writes the tables of docs/reference/job-files.md with -update. Their text comes from
// the comments on the fields, like the descriptions in the JSON Schema.
func TestJobFileReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	const path = "../docs/reference/job-files.md"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	w, err := newSchemaWriter()
	require.NoError(t, err)

	fields := listFields()
	var listed []string
	for _, match := range fieldTable.FindAllStringSubmatch(string(page), -1) {
		var rows [][]string
		for _, name := range strings.Fields(match[1]) {
			listed = append(listed, name)
			for _, f := range fields {
				if f.topLevelName() == name {
					rows = append(rows, w.row(t, f))
				}
			}
		}
		generated.Block(t, path, match[1], generated.Table([]string{"Field", "Type", "Default", "Meaning"}, rows))
	}
	topLevel := slices.Concat(strict.Names(reflect.TypeFor[api.Spec](), "json"), jobFileFieldNames)
	require.ElementsMatch(t, topLevel, listed, "name each top-level field above exactly one table of %s", path)
}
