package memcg

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocate(t *testing.T) {
	const (
		v1      = "5:cpu,cpuacct:/other\n4:memory:/mesos/c1\n0::/\n"
		cpu     = "30 25 0:27 / /sys/fs/cgroup/cpu rw shared:9 - cgroup cgroup rw,cpu,cpuacct\n"
		unified = "31 25 0:28 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw,memory_recursiveprot\n"
	)
	memory := func(root string) string {
		return cpu + "32 25 0:29 " + root + " /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory\n"
	}
	for name, c := range map[string]struct{ cgroups, mounts, dir string }{
		"on the host":                {v1, memory("/"), "/sys/fs/cgroup/memory/mesos/c1"},
		"in an image":                {v1, memory("/mesos/c1"), "/sys/fs/cgroup/memory"},
		"a sibling with that prefix": {v1, memory("/mesos/c"), ""},
		"not mounted":                {v1, cpu, ""},
		"cgroups v2":                 {"0::/mesos/c1\n", unified, "/sys/fs/cgroup/mesos/c1"},
		"both versions":              {v1, unified + memory("/"), "/sys/fs/cgroup/memory/mesos/c1"},
		"only the other version":     {v1, unified, ""},
	} {
		cgroup, dir, err := locate(c.cgroups, c.mounts)
		require.Equal(t, c.dir, dir, name)
		if c.dir == "" {
			require.ErrorIs(t, err, ErrUnavailable, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, "/mesos/c1", cgroup, name)
	}
}

// Mesos creates an image's cgroup namespace while the process is still in the agent's cgroup.
func TestLocate_InACgroupNamespace(t *testing.T) {
	for _, name := range []string{"/", "/../../c1/leaf"} {
		_, dir, err := locate("0::"+name+"\n", "31 25 0:28 "+name+" /sys/fs/cgroup ro - cgroup2 cgroup rw,nsdelegate\n")
		require.NoError(t, err)
		require.Equal(t, "/sys/fs/cgroup", dir)
	}
}

func TestLocate_WithASpaceInTheName(t *testing.T) {
	_, dir, err := locate("0::/my mesos/c1\n", `31 25 0:28 /my\040mesos/c1 /sys/fs/cgroup ro - cgroup2 cgroup rw`)
	require.NoError(t, err)
	require.Equal(t, "/sys/fs/cgroup", dir)
}
