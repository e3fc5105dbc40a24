package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestDescribeSharedHost(t *testing.T) {
	for hosts, want := range map[string]string{
		"a":    "",
		"aab":  "",
		"aa":   "2 of its last 2 failures were on a: see `perigee agent show a`.",
		"abbb": "3 of its last 4 failures were on b: see `perigee agent show b`.",
	} {
		tasks := []api.Task{{Host: "c", State: "running"}}
		for _, host := range hosts {
			tasks = append(tasks, api.Task{Host: string(host), State: "failed"})
		}
		require.Equal(t, want, describeSharedHost(tasks), hosts)
	}
}

func TestDescribeSharedHost_DoesNotBlameItForTheJobsLimits(t *testing.T) {
	outOfMemory := api.Task{Host: "a", State: "failed", Reason: "CONTAINER_LIMITATION_MEMORY"}
	require.Empty(t, describeSharedHost([]api.Task{outOfMemory, outOfMemory}))
}
