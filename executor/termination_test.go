package executor_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A service manager freezes a cgroup, signals all its processes, and thaws it.
func TestTermination_WithTheCommandIsNoResult(t *testing.T) {
	t.Parallel()
	for i := range 40 {
		trap := []string{"trap 'exit 0' TERM", "true"}[i/2%2]
		d := definition(trap + "; sleep 999 & echo $$ > pid; wait")
		d.Run = "run-1"
		r := start(t, d)
		r.eventually("the command runs", func() bool { return strings.HasSuffix(r.file("pid"), "\n") })
		command, err := strconv.Atoi(strings.TrimSpace(r.file("pid")))
		require.NoError(t, err)
		pids := []int{r.cmd.Process.Pid, command}
		for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGTERM, syscall.SIGCONT} {
			_ = syscall.Kill(pids[i%2], signal)
			_ = syscall.Kill(pids[1-i%2], signal) // the command may have exited
		}
		require.Equal(t, 0, r.exit())
		require.True(t, strings.HasSuffix(r.updates(), "KILLED/end"), "trial %d: %s", i, r.updates())
	}
}
