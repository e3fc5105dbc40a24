package mesos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLacksCpuset(t *testing.T) {
	for _, c := range []struct {
		isolation, subsystems string
		want                  bool
	}{
		{"docker/runtime,cgroups/cpu,cgroups/mem", "", true},
		{"cgroups/cpu,cgroups/mem", "memory,cpuacct", true},
		{"cgroups/cpu,cgroups/mem", "cpu,memory", false},
		{"cgroups/cpu,cgroups/cpuset,cgroups/mem", "", false},
		{"cgroups/all", "", false},
		{"posix/cpu,posix/mem", "", false},
	} {
		flags := map[string]string{"isolation": c.isolation, "agent_subsystems": c.subsystems}
		require.Equal(t, c.want, lacksCpuset(flags), flags)
	}
}
