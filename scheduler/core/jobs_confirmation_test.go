package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// runAway is run, with agents that are disconnected, or have not reregistered with a new master.
func (c *storageCluster) runAway(seconds int, recovered bool, away ...string) {
	for _, name := range away {
		a := c.agent(name)
		a.up = false
		if a.offer != "" {
			c.waiting, a.offer = append(c.waiting, Rescinded{a.offer}), ""
		}
	}
	for range seconds {
		var list Agents
		for _, a := range c.agents {
			d := c.describe(a)
			switch {
			case !slices.Contains(away, a.name):
				list.Agents = append(list.Agents, d)
			case recovered:
				list.Recovered = append(list.Recovered, a.name)
			default:
				d.Active = false
				list.Agents = append(list.Agents, d)
			}
		}
		c.play(ListingAgents{}, list)
		c.pass(1000)
	}
}

func (c *cluster) countServing() (n int) {
	for _, s := range c.core.jobByKey[frontend].slots {
		for _, t := range s.live {
			if c.core.serves(t) {
				n++
			}
		}
	}
	return n
}

// Mesos gives up an agent that does not reregister a little later than the default deadline.
func TestChange_OutlastsAnAgentThatMissesTheNewMaster(t *testing.T) {
	const fields = `"instances":3,"limits":{"host":1}`
	const giveUpSeconds = 660
	for name, change := range map[string]func(*storageCluster){
		"rolling deploy": nil,
		"new owners":     func(c *storageCluster) { c.submit(c.service(frontend, 1, fields, `"owners":["ann"]`)) },
		"same spec":      func(c *storageCluster) { c.submit(c.service(frontend, 1, fields)) },
		"scale":          func(c *storageCluster) { c.submit(ScaleJob{Job: frontend, Instances: 4}) },
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 3)
			c.must(c.service(frontend, 1, fields))
			if change == nil {
				c.submit(c.service(frontend, 2, fields))
				for c.ready(frontend)[0].Deploy != 2 {
					c.run(1)
				}
			}
			lost := c.ready(frontend)[0]
			c.runAway(2, true, lost.Agent)
			if change != nil {
				change(c)
			}
			c.runAway(giveUpSeconds, true, lost.Agent)
			c.sendUpdate(c.agent(lost.Agent), lost.Id, MesosUnreachable)
			c.run(700)
			require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
			for rec := range c.jobRecord(frontend).Scalings {
				require.Equal(t, deploySucceeded, rec.State, rec.Reason)
			}
		})
	}
}

func TestDeploy_SucceedsBesideALostSurplusTask(t *testing.T) {
	for name, extra := range map[string]string{"default": `"owners":["a"]`, "never": `"unreachable":{"never":true}`,
		"volumes": `"volumes":[{"name":"data","path":"data","size":"1GiB"}]`} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 3)
			c.must(c.service(frontend, 1, `"instances":3,"limits":{"host":1}`, extra))
			lost := c.ready(frontend)[2]
			c.runAway(5, false, lost.Agent)
			c.submit(c.service(frontend, 1, `"instances":2,"limits":{"host":1},"env":{"V":"2"}`, extra))
			c.runAway(70, false, lost.Agent)
			c.sendUpdate(c.agent(lost.Agent), lost.Id, MesosUnreachable)
			c.run(700)
			require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
		})
	}
}

func TestBlueGreenRollback_DoesNotSwitchToADisconnectedSet(t *testing.T) {
	const bg = `"update":{"strategy":"blue-green"}`
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 10, bg))
	old := c.ready(frontend)[0]
	c.must(c.service(frontend, 11, bg))
	c.runAway(20, false, old.Agent)
	c.submit(RollBack{Job: frontend})
	c.runAway(20, false, old.Agent)
	require.Equal(t, 1, c.countServing())
}

func TestRollback_NamesAnUnconfirmedInstance(t *testing.T) {
	c := parallelCluster(t, 3)
	const f = `"instances":3,"limits":{"host":1}`
	c.must(c.service(frontend, 1, f))
	c.submit(c.service(frontend, 2, f))
	for c.ready(frontend)[0].Deploy != 2 {
		c.run(1)
	}
	agent := c.ready(frontend)[2].Agent
	c.runAway(1, false, agent)
	c.submit(RollBack{Job: frontend})
	c.runAway(20, false, agent)
	require.Contains(t, c.latestOf(frontend).Reason, "instance 2 is unconfirmed")
}

func TestDeploy_KeepsTheOnlyInstanceWhileOtherAgentsReregister(t *testing.T) {
	const fields = `"limits":{"host":1}`
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, fields))
	old := c.ready(frontend)
	other := map[string]string{"a0": "a1", "a1": "a0"}[old[0].Agent]
	c.runAway(2, true, other)
	c.submit(c.service(frontend, 2, fields))
	c.runAway(60, true, other)
	require.True(t, c.isUntouched(old))
}

func TestScaling_SaysThatItWaitsForAnAgent(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1))
	agent := c.ready(frontend)[0].Agent
	c.runAway(2, true, agent)
	c.submit(c.service(frontend, 1))
	c.runAway(5, true, agent)
	require.Contains(t, c.jobRecord(frontend).Wait.Describe(), "instance 0 is unconfirmed")
	c.agent(agent).up = true
	c.runAway(10, true)
	require.Equal(t, deploySucceeded, c.jobRecord(frontend).Scaling.State)
	require.Empty(t, c.jobRecord(frontend).Wait.Describe())
}
