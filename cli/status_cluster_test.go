package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// TestStatus_Cluster checks the overview of resources, usage and reasons for pending tasks, without a
// list of jobs.
func TestStatus_Cluster(t *testing.T) {
	t.Parallel()
	total, used, free := api.Resources{CPUs: 8, Memory: 16 * api.GiB}, api.Resources{CPUs: 2.5, Memory: 512 * api.MiB},
		api.Resources{CPUs: 1.5, Memory: api.GiB}
	capacity := api.Capacity{Total: total, Used: used, Free: free}
	response := api.Summary{
		Agents: api.AgentCounts{Total: 2, Inactive: 1}, Resources: capacity, By: "zone",
		Places: []api.Place{{Value: "north", Agents: api.AgentCounts{Total: 2}, Resources: capacity}},
		Teams:  []api.Team{{Team: "web", Jobs: 3, Used: used, Tasks: api.Counts{Running: 4}}},
		Health: map[api.JobHealth]int{"running": 2, "waiting": 1}, Tasks: api.Counts{Running: 4, Pending: 2},
		Deploying: 1, Deploys: []api.Deploy{
			{Job: "web/prod/shop", Number: 7, State: api.DeployInProgress, Updated: 1, Instances: 3},
		},
		Waiting: []api.Waiting{{Summary: "fits on none of 2 agents", Tasks: 2, Jobs: 2, Job: "web/prod/huge"}},
	}
	r := newFakeAPI(t, map[string]any{"GET /v1/summary": response})
	code, out, errs := r.run("status", "--by", "zone")
	require.Zero(t, code, errs)
	require.Equal(t, []string{"GET /v1/summary?by=zone"}, r.requests)
	require.Contains(t, out, "2 agents, 1 disconnected: 2.5 of 8 cpus, 512MiB of 16GiB of memory and 0B of 0B of "+
		"disk allocated\n3 jobs: 1 waiting, 2 running\ntasks: 4 running, 2 pending\n")
	require.Regexp(t, `ZONE +AGENTS +CPUS +FREE.*\nnorth +2 +8 +1.5 +16GiB +1GiB`, out)
	require.Regexp(t, `web +3 +2.5 +512MiB`, out)
	require.Regexp(t, `web/prod/shop +7 +in progress .* 1/3`, out)
	require.Contains(t, out, "2 tasks of web/prod/huge and 1 other job are pending: fits on none of 2 agents\n")

	code, _, errs = r.run("status", "--cluster", "web/prod/shop")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "not for one job")
}
