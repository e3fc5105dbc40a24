package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPause_ForAWhileEndsNoIndefinitePause(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(frontend, 1))
	c.must(PauseJob{Job: frontend, Reason: "incident"})
	c.must(PauseJob{Job: frontend, Reason: "backup", Until: c.now + minute})
	c.run(70)
	require.Empty(t, c.ready(frontend))
	require.Equal(t, "incident", c.jobRecord(frontend).PauseReason)
}

func TestIfMatch_DoesNotMatchARecreatedJob(t *testing.T) {
	for removedSince, matches := range map[int]bool{maxRemovedJobs - 1: false, maxRemovedJobs: true} {
		c := newStorageCluster(t, 1)
		c.must(c.service(frontend, 1))
		seen := c.jobRecord(frontend).Revision
		c.must(RemoveJob{Job: frontend})
		for i := range removedSince {
			job := fmt.Sprint("web/prod/job-", i)
			c.submit(c.put("batch", job, 1))
			c.submit(RemoveJob{Job: job})
		}
		c.failOver()
		c.must(c.service(frontend, 2))
		require.Equal(t, matches, c.try(PauseJob{Job: frontend, IfMatch: &seen}) == "")
	}
}

func TestDelayedDeploy_IgnoresOverridesAndLetsThemExpire(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(frontend, 1, `"instances":1`))
	op := c.service(frontend, 2, `"instances":1`)
	op.BasedOn = new(c.jobRecord(frontend).IntentRevision())
	c.must(Bounce{Job: frontend})
	c.must(ScaleJob{Job: frontend, Instances: 2, Until: c.now + 2*minute})
	c.must(op)
	require.Equal(t, []uint32{3, 3}, c.servedDeploys(frontend))
	c.run(120)
	require.Equal(t, []uint32{3}, c.servedDeploys(frontend))
}

func TestDelayedDeploy_OfTheOldSpecYieldsToAGroup(t *testing.T) {
	c := newStorageCluster(t, 1)
	op := c.service(lastMember, 1)
	c.must(op)
	op.BasedOn = new(c.jobRecord(lastMember).IntentRevision())
	c.must(groupOf(c.slowService(firstMember, 1), c.service(lastMember, 2)))
	require.Contains(t, c.try(op), "has a newer change")
}

func TestGroup_RepeatsNoCancelledDeploy(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(lastMember, 1))
	c.must(c.slowService(lastMember, 2))
	c.must(groupOf(c.slowService(firstMember, 1), c.slowService(lastMember, 2)))
	c.must(SteerDeploy{Job: lastMember, Action: SteerCancel})
	c.pass(5 * minute)
	require.Equal(t, deployCancelled, c.latestOf(lastMember).State)
	require.Equal(t, deploySuperseded, c.lastGroup().State)
}

func TestGroup_StillOwnsADeployThatIsRepeatedAndReversed(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(lastMember, 1))
	last := c.slowService(lastMember, 2)
	last.Supersede = false
	c.must(groupOf(c.service(firstMember, 1), last))
	c.must(last)
	c.must(RollBack{Job: lastMember})
	require.Equal(t, deployRolledBack, c.lastGroup().State)
	require.Empty(t, c.lastGroup().Member(lastMember).SupersededBy)
}

func TestCancel_OutlastsBounces(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.slowService(frontend, 1))
	c.must(SteerDeploy{Job: frontend, Action: SteerCancel})
	for range specsKept + 3 {
		c.must(Bounce{Job: frontend})
		c.run(180)
	}
	require.NotNil(t, c.core.jobByKey[frontend].deploy(1), "a repository reads who has ended it")
}

func TestDelayedWrite_YieldsToACancelOfItsSpec(t *testing.T) {
	for _, exists := range []bool{false, true} {
		c := newStorageCluster(t, 1)
		if exists {
			c.must(c.service(lastMember, 1))
		}
		op := c.service(lastMember, 2)
		c.must(groupOf(c.slowService(firstMember, 1), op))
		op.BasedOn = new(c.core.intentOf(lastMember).Revision)
		c.must(CancelGroup{ID: c.lastGroup().Id})
		c.failOver()
		require.Contains(t, c.try(op), "a cancel by ann")
		op.BasedOn = new(c.core.intentOf(lastMember).Revision)
		c.must(op)
	}
}

func TestDelayedWrite_KeepsALaterTemporaryScale(t *testing.T) {
	for _, asGroup := range []bool{false, true} {
		c := newStorageCluster(t, 1)
		c.must(c.service(frontend, 1, `"instances":1`))
		put := c.service(frontend, 0.5, `"instances":2`)
		put.BasedOn = new(c.jobRecord(frontend).IntentRevision())
		c.must(ScaleJob{Job: frontend, Instances: 4, Until: c.now + 10*minute})
		if g := groupOf(put); asGroup {
			g.BasedOn = map[string]uint64{frontend: *put.BasedOn}
			c.must(g)
		} else {
			c.must(put)
		}
		require.EqualValues(t, 4, c.jobRecord(frontend).Instances)
		c.pass(11 * minute)
		require.EqualValues(t, 2, c.jobRecord(frontend).Instances)
	}
}
