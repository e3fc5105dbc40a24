package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

func TestScheduler_PrintConfig(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "perigee.yaml")
	require.NoError(t, os.WriteFile(file, []byte("mesos:\n  role: web\n"), 0o644))
	c := e2e.BoundedCommand(t, e2e.Built.Perigee, "scheduler", "--config", file,
		"--api-listen", "127.0.0.1:1234", "--print-config")
	c.Env = append(program.Environment(""), "PERIGEE_CLUSTER=north")
	out, err := c.Output()
	require.NoError(t, err)
	require.Regexp(t, `cluster: north +# environment PERIGEE_CLUSTER`, string(out))
	require.Regexp(t, `listen: 127.0.0.1:1234 +# flag --api-listen`, string(out))
	require.Regexp(t, `role: web +# .*perigee.yaml:2`, string(out))

	c = e2e.BoundedCommand(t, e2e.Built.Perigee, "scheduler", "--config", file, "--mesos-role", "*")
	c.Env = program.Environment("")
	output, err := c.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 3, c.ProcessState.ExitCode())
	require.Contains(t, string(output), "mesos.role")
}
