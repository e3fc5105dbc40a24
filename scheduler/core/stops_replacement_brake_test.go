package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// disaster is a cluster of ten racks with 200 tasks, of which some racks are cut off.
func disaster(t *testing.T, cutOff ...string) *cluster {
	c := newCluster(t, 10)
	c.deploy(`{"job":"web/prod/shop","kind":"service","instances":200,"ready":{"after":"1ms"},"spread":"rack"}`)
	c.pass(minute)
	for _, rack := range cutOff {
		c.cutOff(rack, true)
	}
	return c
}

// serving counts the instances that serve.
func (c *cluster) serving() (n int) {
	for _, t := range c.core.taskByID {
		if t.rec.Ready {
			n++
		}
	}
	return n
}

func (c *cluster) braked() bool { return c.core.activeStop(api.WorkReplacements) != nil }

func TestBrake_OneRackIsReplacedImmediately(t *testing.T) {
	c := disaster(t, "r1")
	require.Equal(t, 180, c.serving())
	c.pass(5*minute + 1000)
	require.Equal(t, 200, c.serving())
}

func TestBrake_SlowsDownAndEndsWhenAgentsReturn(t *testing.T) {
	c := disaster(t, "r1", "r2", "r3", "r4")
	require.True(t, c.braked())
	c.pass(5*minute + 1000)
	require.Less(t, c.serving(), 125, "replaced one after the other")
	c.pass(minute)
	require.InDelta(t, 140, c.serving(), 5, "a tenth of the cluster a minute")
	for _, rack := range []string{"r1", "r2", "r3"} {
		c.cutOff(rack, false)
	}
	c.pass(brakeCheckInterval)
	require.False(t, c.braked())
	require.Equal(t, 200, c.serving())
}

// An operator who takes machines out of service expects their tasks to be lost.
func TestBrake_NotByAnOperator(t *testing.T) {
	c := disaster(t)
	c.play(Request{ID: 1, Actor: "ann", Op: HoldAgents{Areas: []string{"rack=r1", "rack=r2", "rack=r3", "rack=r4"}}})
	for _, rack := range []string{"r1", "r2", "r3", "r4"} {
		c.cutOff(rack, true)
	}
	require.Equal(t, 120, c.serving())
	require.False(t, c.braked())
}

func TestBrake_EndsByHand(t *testing.T) {
	c := disaster(t, "r1", "r2", "r3")
	require.True(t, c.braked())
	c.pass(5*minute + 1000)
	require.Less(t, c.serving(), 170)
	c.submit(ResumeWork{Kinds: []api.Work{api.WorkReplacements}})
	c.pass(1000)
	require.Equal(t, 200, c.serving())
}

func TestBrake_DelaysNoTaskThatIsKnownToBeDead(t *testing.T) {
	for _, wait := range []int64{0, 5*minute + 1000} {
		c := disaster(t, "r1", "r2", "r3", "r4")
		c.pass(wait)
		for _, name := range []string{"a0", "a10"} {
			for _, id := range sortedKeys(c.agent(name).tasks) {
				c.end(c.agent(name), id, MesosGone)
			}
		}
		c.play()
		c.pass(1000)
		require.True(t, c.braked())
		require.Equal(t, 140, c.serving())
	}
}
