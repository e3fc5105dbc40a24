package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHold_OfARunYieldsToReplacementsBeforeAddedInstances(t *testing.T) {
	t.Parallel()
	withHold := func(t *testing.T) *storageCluster {
		c := parallelCluster(t, 1)
		c.must(c.service(toy, 1, onFirst, twoOfThem))
		c.must(ScaleJob{Job: toy, Instances: 1})
		run := func(job string, cpus float64) {
			c.must(c.put("batch", job, cpus, onFirst))
			c.must(StartRuns{Job: job, Runs: make([]NewRun, 1)})
		}
		run("ci/devel/first", 5)
		run("lab/devel/large", 14.5)
		run("ci/devel/overtaking", 1)
		require.Equal(t, 1, c.core.placer.Holds())
		return c
	}
	t.Run("scale", func(t *testing.T) {
		c := withHold(t)
		c.must(ScaleJob{Job: toy, Instances: 3})
		c.run(120)
		require.Len(t, c.ready(toy), 1)
		c.run(20)
		require.Len(t, c.ready(toy), 3)
	})
	for name, replace := range map[string]func(*storageCluster){
		"crash":   func(c *storageCluster) { c.end(c.agent("a0"), c.ready(toy)[0].Id, MesosFailed) },
		"restart": func(c *storageCluster) { c.submit(RestartInstance{Job: toy}) },
		"deploy":  func(c *storageCluster) { c.submit(c.service(toy, 1.1, onFirst, single)) },
		"restart after a scale": func(c *storageCluster) {
			c.must(ScaleJob{Job: toy, Instances: 2})
			c.submit(RestartInstance{Job: toy})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := withHold(t)
			old := c.ready(toy)[0].Id
			replace(c)
			c.run(15)
			require.NotEqual(t, old, c.ready(toy)[0].Id)
		})
	}
}
