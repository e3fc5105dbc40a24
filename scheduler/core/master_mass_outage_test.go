package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/outage"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const perAgent = `"per_agent":true`

// idle lets minutes pass, with a list of agents in each, and a response to the query of the unreachable tasks.
func (c *storageCluster) idle(minutes int) {
	for range minutes {
		for _, id := range sortedKeys(c.core.taskByID) {
			if t := c.core.taskByID[id].rec; t.State == taskUnreachable {
				response := Update{Task: id, Agent: t.Agent, State: MesosUnreachable, Source: SourceMaster}
				c.waiting = append(c.waiting, response)
			}
		}
		c.run(1)
		c.pass(minute - 1000)
	}
}

func (c *cluster) countInState(state record.TaskState) int {
	return c.countTasks(func(t *record.Task) bool { return t.State == state })
}

func TestOutage_EndsOnceTheClusterHasShrunk(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*storageCluster){
		"nothing":  func(*storageCluster) {},
		"failover": func(c *storageCluster) { c.failOver() },
	} {
		c, _ := newPartitioned(t, nil, perAgent, replacedEarly)
		c.must(c.service("other/prod/site", 1, `"instances":6`, `"spread":"rack"`, replacedEarly))
		c.partitionRacks(true, "r2", "r3")
		c.idle(15)
		meanwhile(c)
		c.idle(outage.ShrinkAfter/minute - 16)
		require.Len(t, c.ready("other/prod/site"), 6, name)
		require.Equal(t, 4, c.unconfirmed(), name)
		c.idle(2)
		require.Nil(t, c.core.cluster.Outage, name)
		require.Zero(t, c.countInState(taskUnreachable), name)
		require.EqualValues(t, 2, c.core.jobByKey[frontend].rec.Instances, name)
		require.False(t, c.isAnyAgentAway(), name)
	}
}

func TestOutage_KeepsPerAgentTasksWhileTheMasterHasNoAgent(t *testing.T) {
	t.Parallel()
	c, tasks := newPartitioned(t, nil, perAgent, replacedEarly)
	c.partitionRacks(true, allRacks...)
	c.idle(120)
	require.Equal(t, 6, c.unconfirmed())
	c.partitionRacks(false, "r1")
	c.idle(20)
	require.Equal(t, 4, c.unconfirmed(), "the others are awaited")
	c.partitionRacks(false, "r2", "r3")
	require.Equal(t, 6, c.countStillReady(tasks))
}

func TestOutage_LastsWhileAnInstanceHasNoReplacement(t *testing.T) {
	t.Parallel()
	c, _ := newPartitioned(t, nil, perAgent, replacedEarly)
	c.must(c.service("other/prod/site", 1, onEachHost, replacedEarly))
	c.partitionRacks(true, "r2", "r3")
	c.idle(60)
	require.Equal(t, 8, c.unconfirmed())
}

func TestOutage_GivesUpAStopFirstTaskOnlyForAPlace(t *testing.T) {
	t.Parallel()
	const all = `"instances":6,"availability":{"min":5},`
	for name, e := range map[string]struct {
		cpus     float64
		rule     string
		replaced int
	}{
		"no room":       {9, `"spread":"host"`, 0},
		"limits":        {1, `"limits":{"host":1}`, 0},
		"room for two":  {7, `"spread":"host"`, 2},
		"limits of two": {1, `"spread":"host","limits":{"host":2}`, 2},
		"room for all":  {1, `"spread":"host"`, 4},
	} {
		c := newStorageCluster(t, 3)
		c.must(c.service(frontend, e.cpus, all+e.rule, stopsFirst, replacedEarly))
		tasks := c.ready(frontend)
		c.cutOff("r2", true) // so that all tasks ask for a place in the same step
		c.partitionRacks(true, "r3")
		require.Len(t, c.ready(frontend), 2+e.replaced, name)
		require.Equal(t, 4-e.replaced, c.unconfirmed(), name)
		c.partitionRacks(false, "r2", "r3")
		require.Equal(t, 6-e.replaced, c.countStillReady(tasks), name)
	}
}

func TestOutage_ReplacesAStopFirstTaskOnceThereIsRoom(t *testing.T) {
	t.Parallel()
	const other = "other/prod/site"
	c := newStorageCluster(t, 3)
	c.must(c.service(other, 8, `"instances":2,"constraints":["rack = r1"],"limits":{"host":1}`))
	c.must(c.service(frontend, 5, `"instances":6,"spread":"host"`, stopsFirst, replacedEarly))
	c.partitionRacks(true, "r2", "r3")
	require.Equal(t, 4, c.unconfirmed())
	c.must(RemoveJob{Job: other})
	for _, a := range c.agents {
		c.reoffer(a)
	}
	c.run(20)
	require.Len(t, c.ready(frontend), 6)
}

func TestOutage_IsBlamedOnlyIfALostAgentCouldRunTheService(t *testing.T) {
	t.Parallel()
	for rack, want := range map[string]bool{"r1": false, "r2": true, "typo": false} {
		c, _ := newPartitioned(t, nil, perAgent, replacedEarly)
		c.partitionRacks(true, "r2", "r3")
		c.submit(c.service("other/prod/site", 1, `"constraints":["rack = `+rack+`"]`))
		require.Equal(t, want, c.core.lacksAgentsInOutage(c.core.jobByKey["other/prod/site"]), rack)
	}
}

func TestAbsence_TouchesRolloutsOnlyWhenItChanges(t *testing.T) {
	t.Parallel()
	c, _ := newPartitioned(t, nil, onEachHost)
	var touches []int64
	c.seen = func(Ready) { touches = slices.Compact(append(touches, c.core.master.absenceTouchedAt)) }
	c.run(10)
	require.Equal(t, []int64{0}, touches)
	require.False(t, c.isAnyAgentAway())
	c.runAway(10, false, "a0")
	require.Len(t, touches, 2)
	require.True(t, c.isAnyAgentAway())
	c.agent("a0").up = true
	c.run(10)
	require.Len(t, touches, 3)
	require.False(t, c.isAnyAgentAway())
}

func (c *cluster) isAnyAgentAway() bool { return len(c.core.absent)+len(c.core.givenUpAgents()) > 0 }
