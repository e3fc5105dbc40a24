package httpapi_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestHolders_AreNamedToThoseWhoSeeThem(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		const spec = `{"kind":"service","command":"x","resources":{"cpus":0.1,"memory":"32MiB"},"ports":["db"],
			"port_mappings":{"db":{"host":31001}}}`
		admin := w.token("admin", "*")
		w.must("PUT", "/v1/jobs/web/prod/db", spec, admin)
		w.deliver(core.Offers{Offers: []placement.Offer{{ID: "low-ports", Agent: "agent-1", Host: "host-1", Free: big,
			Ports: []placement.PortRange{{First: 31001, Last: 31001}}}}})
		w.must("PUT", "/v1/jobs/shop/prod/db", spec, admin)
		w.listVolumes("web/prod/db")
		w.eventually("it is explained", func() bool {
			o := w.engine.View().Observed
			return len(o.Holders[core.DeployOf{Job: "shop/prod/db", Number: 1}]) > 0 &&
				slices.ContainsFunc(o.Agents, func(a placement.Status) bool { return a.ID == "s1" })
		})
		for team, want := range map[string]string{"*": "web/prod/db", "shop": ""} {
			c := w.clientWith(w.token("viewer", team))
			job, err := c.Job(ctx, "shop/prod/db")
			require.NoError(t, err)
			require.Equal(t, want, job.Pending[0].Holders[0].Job)
			require.Equal(t, "port 31001", job.Pending[0].Holders[0].Holds)
			agent, err := c.Agent(ctx, "s1")
			require.NoError(t, err)
			require.Equal(t, want, agent.Reservations[0].Job)
			require.Equal(t, api.GiB, agent.Reservations[0].Resources.Disk)
		}
		require.Contains(t, w.do("GET", "/v1/jobs/web/prod/db", "", admin).body, "is newer than the restored backup")
	})
}
