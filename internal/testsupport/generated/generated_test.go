package generated

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite stale pages")

// failures records what would fail a test.
type failures struct{ text string }

func (f *failures) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }
func (f *failures) FailNow()                          {}

func TestBlock_FailsUntilThePageIsUpdated(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(page, []byte("head\n<!-- generated: a -->\nold\n<!-- end -->\ntail\n"), 0o644))
	table := Table([]string{"name", "value"}, [][]string{{"a|b", ""}, {"c", "d\ne"}})

	var stale failures
	*update = false
	Block(&stale, page, "a", table)
	require.Contains(t, stale.text, "page.md is stale")

	*update = true
	Block(t, page, "a", table)
	*update = false
	File(t, page, "head\n<!-- generated: a -->\n\n| name | value |\n| --- | --- |\n| a\\|b | |\n| c | d e |\n\n"+
		"<!-- end -->\ntail\n")
}
