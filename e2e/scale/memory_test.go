package scale

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/memcg"
)

// limitMemory returns a command that runs command in a new cgroup with a memory limit and without swap, so that the
// kernel kills it if it needs more.
func (c *cluster) limitMemory(limit api.Bytes, command []string) []string {
	c.Helper()
	const advice = "-scale.memory needs root and a memory cgroup"
	_, parent, err := memcg.Current()
	require.NoError(c, err, advice)
	if devcluster.HasCgroupsV2() {
		parent = "/sys/fs/cgroup" // any other cgroup has either processes or children
	}
	dir, err := os.MkdirTemp(parent, fmt.Sprintf("perigee-test-%d-", os.Getpid()))
	require.NoError(c, err, advice)
	c.Cleanup(func() { require.NoError(c, os.Remove(dir)) })
	group, err := memcg.Open(dir)
	require.NoError(c, err, advice)
	defer group.Close()
	require.NoError(c, group.SetLimit(uint64(limit)))
	require.NoError(c, group.DisableSwap())
	return append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs")}, command...)
}
