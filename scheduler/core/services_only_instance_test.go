package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// withOnlyInstance returns a cluster in which only one agent is open to a service, whose task takes most of that.
func withOnlyInstance(t *testing.T, cpus float64, fields ...string) *storageCluster {
	c := parallelCluster(t, 1)
	c.agents[1].up = false
	c.rack("r1", false)
	c.agents = c.agents[:1]
	c.rack("r1", true)
	c.must(c.service(frontend, cpus, fields...))
	require.Len(t, c.ready(frontend), 1)
	return c
}

func TestOnlyInstance_WaitsForRoomUntilTheDeadline(t *testing.T) {
	for name, op := range map[string]func(*storageCluster) Op{
		"deploy": func(c *storageCluster) Op { return c.service(frontend, 11, shortDeadline) },
		"bounce": func(*storageCluster) Op { return Bounce{Job: frontend} },
	} {
		t.Run(name, func(t *testing.T) {
			c := withOnlyInstance(t, 10, shortDeadline)
			old := c.ready(frontend)[0].Id
			c.submit(op(c))
			c.run(60)
			require.Contains(t, c.jobRecord(frontend).Wait.Describe(), "set update.max_unavailable to 1")

			c.run(90)
			d := c.latestOf(frontend)
			require.True(t, d.State.Terminal())
			require.Contains(t, d.Reason, "set update.max_unavailable to 1")
			require.Contains(t, d.Failure.Diagnosis.NextStep, "`update.max_unavailable`")
			require.Equal(t, old, c.ready(frontend)[0].Id)
		})
	}
}

func TestOnlyInstance_StopsFirstIfItsJobAllowsThatOrCannotOverlap(t *testing.T) {
	for name, fields := range map[string]string{
		"max_unavailable": `"update":{"max_unavailable":1}`,
		"availability":    `"availability":{"min":0}`,
		"stop_first":      `"update":{"stop_first":true}`,
		"limits":          `"limits":{"host":1}`,
		"fixed port":      `"ports":["http"],"port_mappings":{"http":{"host":31080}}`,
	} {
		t.Run(name, func(t *testing.T) {
			c := withOnlyInstance(t, 10, fields)
			c.submit(c.service(frontend, 11, fields))
			c.run(60)
			require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
		})
	}
}

func TestOnlyInstance_DoesNotHoldARollback(t *testing.T) {
	c := withOnlyInstance(t, 10)
	c.must(c.service(frontend, 11, `"update":{"max_unavailable":1}`))
	c.run(30)
	c.submit(RollBack{Job: frontend})
	c.run(60)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	require.Equal(t, []uint32{3}, c.servedDeploys(frontend))
}

func TestBounce_UsesTheBatchesOfADeploy(t *testing.T) {
	for name, tc := range map[string]struct {
		update string
		fewest int
	}{
		"default": {`"stop_first":true`, 6},
		"batch":   {`"stop_first":true,"batch":[3]`, 5},
		"canary":  {`"stop_first":true,"strategy":"canary","steps":[{"instances":4,"manual":true}]`, 4},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(database, 1, `"instances":8,"update":{`+tc.update+`}`))
			fewest := c.watchAvailability()
			c.submit(Bounce{Job: database})
			c.run(60)
			require.Equal(t, deploySucceeded, c.latestOf(database).State)
			require.Equal(t, tc.fewest, *fewest)
		})
	}
}
