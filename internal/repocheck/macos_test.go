package repocheck

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// TestOtherSystems checks that the command line compiles for macOS, and that it is only a client there.
func TestOtherSystems(t *testing.T) {
	t.Chdir(root)
	run := func(t *testing.T, args ...string) string {
		c := exec.CommandContext(t.Context(), "go", args...)
		// As `make release` builds it.
		c.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0", "GOFLAGS=-trimpath")
		out, err := c.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	shared := []string{
		"scheduler/discovery", "scheduler/discovery/render", "scheduler/store/backup", "scheduler/verify/registry",
	}
	var servers []string
	for _, name := range strings.Fields(run(t, "list", "-deps", ".")) {
		dir, ours := strings.CutPrefix(name, module)
		if ours && within(dir, "scheduler", "executor", "devcluster", "ui") && !slices.Contains(shared, dir) {
			servers = append(servers, dir)
		}
	}
	require.Empty(t, servers, "the client for macOS contains parts of servers: import them in files named *_linux.go")
	t.Run("Compiles", func(t *testing.T) {
		testtier.Require(t, testtier.All)
		run(t, "vet", ".")
	})
}
