package short

import (
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// buildPrograms builds perigee and its executor, and returns the path of perigee. It skips the benchmark if there is no
// Mesos to run them on.
func buildPrograms(b *testing.B) string {
	b.Helper()
	if !mesostest.Enabled() {
		b.Skip("needs real Mesos: set " + mesostest.Variable)
	}
	perigee, err := program.Perigee("../..", publicTempDir(b))
	require.NoError(b, err)
	return perigee
}

// publicTempDir returns a directory that tasks of any user can access.
func publicTempDir(b *testing.B) string {
	b.Helper()
	dir, err := os.MkdirTemp("", "perigee-short-")
	require.NoError(b, err)
	b.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(b, os.Chmod(dir, 0o755))
	return dir
}

// startMesos starts a cluster with Mesos's default allocation interval. It ends with the benchmark, or when stop is
// called.
func startMesos(b *testing.B, agents ...mesostest.AgentOptions) (c *mesostest.Cluster, stop func()) {
	b.Helper()
	c, err := mesostest.Start(mesostest.Options{
		Dir: publicTempDir(b), Agents: agents, MasterFlags: []string{"--allocation_interval=1secs"},
	})
	require.NoError(b, err)
	stop = sync.OnceFunc(func() { require.NoError(b, c.Close()) })
	b.Cleanup(stop)
	return c, stop
}
