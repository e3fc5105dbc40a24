package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBalancerSettings_AreSentUntilTheyAreConfirmed(t *testing.T) {
	agents := newStorageCluster(t, 1)
	c := withOtherSystems(agents.cluster)
	routedPath := ""
	respond := c.seen
	c.seen = func(r Ready) {
		respond(r)
		for _, u := range r.Upstreams {
			if !c.refuses {
				routedPath = u.Service.Path
			}
		}
	}
	problem := func() string { return c.core.jobByKey[frontend].upstreams.rec.Problem(0) }
	c.submit(c.service(frontend, 1, behindBalancer))
	agents.run(40)
	require.Equal(t, "/shop", routedPath)

	c.refuses = true
	c.submit(c.service(frontend, 1, strings.Replace(behindBalancer, "/shop", "/new", 1)))
	agents.run(20)
	problemDuringOutage := problem()

	c.refuses = false
	agents.run(90)
	require.Equal(t, "/new", routedPath)
	require.Contains(t, problemDuringOutage, "load balancer has not confirmed the last change")
	require.Empty(t, problem())
}

func TestBalancerSettings_FailAStopFirstDeployIfTheyAreRejected(t *testing.T) {
	for name, isDown := range map[string]bool{"rejected": false, "the API is down": true} {
		t.Run(name, func(t *testing.T) {
			const stopFirst = `"update":{"stop_first":true}`
			agents := newStorageCluster(t, 1)
			c := withOtherSystems(agents.cluster)
			c.submit(c.service(frontend, 1, behindBalancer, stopFirst))
			agents.run(40)
			serving := c.ready(frontend)[0].Id

			respond := c.seen
			c.seen = func(r Ready) {
				c.refuses = isDown || len(r.Upstreams) > 0 && r.Upstreams[0].Service.Path == "/taken"
				respond(r)
			}
			if isDown {
				c.result.Problem = "the load balancer is unavailable"
			}
			c.submit(c.service(frontend, 2, strings.Replace(behindBalancer, "/shop", "/taken", 1), stopFirst))
			agents.run(40)
			c.elapse(30)
			require.Equal(t, !isDown, c.latestOf(frontend).State == deployRolledBack)
			require.Equal(t, isDown, c.core.jobByKey[frontend].upstreams.rec.IsFailing())
			require.Equal(t, serving, c.ready(frontend)[0].Id)
		})
	}
}
