package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRunList_WithoutTheHistory(t *testing.T) { bubble.Run(t, testRunListWithoutTheHistory) }
func testRunListWithoutTheHistory(t *testing.T) {
	damaged := filepath.Join(t.TempDir(), "history.db")
	require.NoError(t, os.WriteFile(damaged, []byte("this is not a database"), 0o600))
	w := begin(t, func(c *config.Server) { c.History.URL = "sqlite://" + damaged })
	const batch = "job: JOB\nkind: batch\ncommand: ./load\nresources: {cpus: 0.1, memory: 64MiB}\n"
	w.must("deploy", w.jobFile("load", batch))
	require.Contains(t, w.run("logs", "shop/test/load").stderr, "the history is unavailable")
	const missing = "unknown, since the history is unavailable"
	for _, command := range []string{"run list", "run list -o json", "status", "explain"} {
		r := w.run(append(strings.Fields(command), "shop/test/load")...)
		require.Zero(t, r.code, r.stderr)
		require.Contains(t, r.stderr, missing, command)
		require.NotContains(t, r.stdout, "No matching", command)
	}
	w.must("run", "shop/test/load", "--group", "first")
	r := w.run("run", "list", "shop/test/load")
	require.Contains(t, r.stdout, "ATTEMPTS")
	require.Contains(t, r.stderr, missing)
}

func TestStateAccept_WithoutARefusal(t *testing.T) { bubble.Run(t, testStateAcceptWithoutARefusal) }
func testStateAcceptWithoutARefusal(t *testing.T) {
	r := begin(t).run("state", "accept", "--yes")
	require.NotZero(t, r.code)
	require.Contains(t, r.stderr, "nothing to accept")
}
