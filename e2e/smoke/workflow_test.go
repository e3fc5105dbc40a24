package smoke

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// The example's workflow fails in the middle, is fixed by a commit, and continues from there. Another team's waits for
// it.
func TestWorkflows_TheExample(t *testing.T) {
	testenv.Program(t, "git")
	w := e2e.Begin(t)
	c := exec.CommandContext(w.Ctx, "../../examples/workflows/demo")
	c.Env = append(os.Environ(), "PERIGEE_API="+w.URL, "PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"),
		"TZ=UTC")
	out, err := c.CombinedOutput()
	t.Cleanup(func() {
		require.NoError(t, os.RemoveAll("/tmp/perigee-warehouse"))
	})
	require.NoError(t, err, "%s", out)
	output := string(out)
	require.Regexp(t, `load +failed .*1 of 3 items failed.*row 1001: n/a is not a number`, output)
	require.Regexp(t, `state +waiting: waits for the run of data/devel/events`, output)
	require.Regexp(t, `\S+ +\S+ +load +extract, 2 items of load +-\n`, output, "only what failed runs again")
	require.Regexp(t, `\n1501500 events on \d{4}-\d\d-\d\d\n$`, output)
}
