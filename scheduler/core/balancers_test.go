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
