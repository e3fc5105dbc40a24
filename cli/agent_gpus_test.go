package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestAgents_GPUs checks that the list of agents has a column for GPUs if any agent has some.
func TestAgents_GPUs(t *testing.T) {
	t.Parallel()
	agents := []api.Agent{
		{ID: "a-1", Host: "host-1", Total: api.Resources{CPUs: 4}},
		{ID: "a-2", Host: "host-2", Total: api.Resources{CPUs: 8, GPUs: 2}},
	}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/agents": api.Page[api.Agent]{Items: agents}, "GET /v1/tasks": api.Page[api.Task]{},
	})
	code, out, errs := r.run("agent", "list")
	require.Zero(t, code, errs)
	require.Regexp(t, `DISK +GPUS +TASKS`, out)
	require.Regexp(t, `host-1 +- +4 +0B +0B +0 +0 `, out)
	require.Regexp(t, `host-2 +- +8 +0B +0B +2 +0 `, out)
	_, out, _ = r.run("agent", "show", "host-2")
	require.Contains(t, out, "8 cpus, 0B of memory, 0B of disk, 2 GPUs")

	r = newFakeAPI(t, map[string]any{"GET /v1/agents": api.Page[api.Agent]{Items: agents[:1]}})
	_, out, _ = r.run("agent", "list")
	require.NotContains(t, out, "GPUS")
}
