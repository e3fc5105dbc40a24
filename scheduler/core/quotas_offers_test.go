package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuota_WaitingRunsStartOnceItHasRoom(t *testing.T) {
	t.Parallel()
	const service = "shop/prod/api"
	for name, makeRoom := range map[string]func(*cluster){
		"raised":                 func(c *cluster) { c.submit(c.parseQuota([]string{"shop", "production=7"})) },
		"lifted":                 func(c *cluster) { c.submit(RemoveQuota{Team: "shop"}) },
		"paused service removed": func(c *cluster) { c.submit(RemoveJob{Job: service}) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.do("quota shop production=4")
			c.submit(c.service(service, 3))
			c.pass(minute)
			c.do("pause " + service)
			c.submit(c.put("batch", productionBatch, 3))
			c.submit(StartRuns{Job: productionBatch, Runs: []NewRun{{}}})
			c.pass(5 * minute)
			launched := c.core.jobByKey[productionBatch].siblings
			require.Zero(t, launched.Len())
			makeRoom(c)
			c.pass(5000)
			require.Equal(t, 1, launched.Len())
		})
	}
}
