package core

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestVolumes_ARemovedOneThatReappearsIsNotUsed(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(PauseJob{Job: database})
	onAgents := maps.Clone(c.reserved)
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.requireVolumes()
	c.reserved = onAgents // the DESTROY never reached the agent, which has registered again
	c.run(1)
	c.must(ResumeJob{Job: database})
	c.requireVolumes("0 data orphaned 10GiB", firstInUse)
}

func TestVolumes_ADelayedOperationIsNotTakenAsDropped(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	var delayed []Call
	c.intercept = func(call Call) {
		if _, isAccept := call.(Accept); isAccept || delayed != nil {
			delayed = append(delayed, call)
		} else {
			c.handle(call)
		}
	}
	c.must(c.database(1, 1, dataVolume))
	c.run(60)
	c.intercept = c.handle
	for _, call := range delayed {
		c.handle(call)
	}
	c.run(20)
	c.requireVolumes(firstInUse)
}

func TestVolumes_FailedCallsAreNotBlamedOnACLs(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.intercept = func(call Call) {
		if accept, ok := call.(Accept); ok {
			c.waiting = append(c.waiting, accept.Response("offer is not outstanding"))
		} else {
			c.handle(call)
		}
	}
	c.must(c.database(1, 1, dataVolume))
	c.run(60)
	require.Contains(t, c.pendingReason(), "is being created")
}

func TestVolumes_ASpecThatFitsNowhereBlocksNoOther(t *testing.T) {
	c := withDatabase(t, 2)
	canary := c.job([]byte(`{"job":"` + database + `","kind":"service","instances":2,"constraints":["rack = none"],
		"resources":{"cpus":1,"memory":"1GiB"},"update":{"batch":1},"volumes":[` + dataVolume + `]}`))
	c.must(PutJob{Job: canary})
	for _, v := range c.volumes() {
		c.must(AbandonVolume{ID: v.Id})
	}
	c.requireVolumes("0 data orphaned 10GiB", "1 data orphaned 10GiB", firstInUse, secondInUse)
}

func TestVolumes_ARestoreFindsTheNewerOneAfterAClockWasAhead(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(PauseJob{Job: database})
	c.backup = maps.Clone(c.records)
	c.now -= 60 * minute
	c.failOver()
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.must(ResumeJob{Job: database})
	c.must(PauseJob{Job: database})

	c.restore("rest")
	c.run(310)
	c.must(ResumeJob{Job: database})
	require.Contains(t, c.pendingReason(), "may have used volume "+c.volumes()[0].Id+" instead")
	c.must(ReattachVolume{ID: c.volumes()[1].Id})
	c.requireVolumes("0 data orphaned 10GiB", firstInUse)
}

func TestVolumes_ARestoredRecordMayPredateTheData(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.drops = func(VolumeOperation) bool {
		c.backup = maps.Clone(c.records)
		return false
	}
	c.must(c.database(1, 1, dataVolume))
	a := c.agent(c.volumes()[0].Agent)
	delete(c.reserved, a)
	a.name, a.tasks, a.used = "wiped", map[string]int64{}, 0

	c.restore("rest")
	c.run(330)
	require.Len(t, c.volumes(), 1)
	require.Equal(t, api.VolumeLost, c.volumes()[0].Status())
}

func TestVolumes_ALaunchDrawsOnTheReservationThatStays(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(c.database(1, 1, mountVolume, dataVolume))
	c.requireVolumes(firstInUse, "0 wal ready 200GiB/mnt/small in use")
	require.Equal(t, "data", c.inUse[c.volumes()[0].Id].Volumes[0].Name)
}

// withClonedAgent returns a database whose agent has been cloned with its volume.
func withClonedAgent(t *testing.T) (c *storageCluster, original, clone *clusterAgent) {
	t.Parallel()
	c = newStorageCluster(t, 2)
	c.must(c.service(database, 1, withData, `"constraints":["host in (a1, a2)"]`))
	original, clone = c.agent(c.volumes()[0].Agent), c.agent("a0")
	c.reserved[clone] = slices.Clone(c.reserved[original])
	c.reoffer(clone)
	c.run(1)
	return c, original, clone
}

func (c *storageCluster) setUp(a *clusterAgent, isUp bool) {
	a.up = isUp
	c.reoffer(a)
	c.run(20)
}

func TestVolumes_DoNotMoveToACloneOfTheirAgent(t *testing.T) {
	c, original, clone := withClonedAgent(t)
	before := c.volumes()[0]
	c.failOver()
	c.setUp(original, false)
	require.Empty(t, clone.tasks)
	require.Equal(t, api.VolumeUnreachable, c.volumes()[0].Status())
	c.setUp(original, true)
	require.Equal(t, before.Agent, c.volumes()[0].Agent)
	require.Equal(t, before.Task, c.ready(database)[0].Id)
}

func TestVolumes_FollowAClonedAgentToItsNewID(t *testing.T) {
	c, original, clone := withClonedAgent(t)
	c.play(Rescinded{original.offer})
	original.name, original.tasks, original.used = "second", map[string]int64{}, 0
	c.run(20)
	require.Empty(t, clone.tasks)
	require.Len(t, original.tasks, 1)
}

func TestVolumes_ACloneIsFoundOnceTheOriginalIsForgotten(t *testing.T) {
	c, original, clone := withClonedAgent(t)
	id := c.volumes()[0].Id
	c.must(PauseJob{Job: database})
	c.setUp(original, false)
	c.must(RemoveVolume{ID: id, Forget: true})
	c.must(c.service(database, 1, withData))
	c.must(ReattachVolume{ID: id})
	c.must(ResumeJob{Job: database})
	require.Len(t, clone.tasks, 1)
}
