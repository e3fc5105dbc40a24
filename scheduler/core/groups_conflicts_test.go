package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// slowService returns a service whose deploy takes two minutes.
func (c *cluster) slowService(job string, cpus float64, fields ...string) PutJob {
	return c.put("service", job, cpus, append(fields, `"ready":{"after":"2m"}`)...)
}

func replacingGroupOf(members ...PutJob) PutGroup {
	op := groupOf(members...)
	op.Supersede = true
	return op
}

func TestGroup_KeepsOnlyALaterTemporaryScale(t *testing.T) {
	for name, cpus := range map[string]float64{"with a deploy": 0.5, "without one": 1} {
		for isLater, want := range map[bool]int{true: 4, false: 2} {
			t.Run(fmt.Sprint(name, isLater), func(t *testing.T) {
				c := newStorageCluster(t, 1)
				c.must(c.service(lastMember, 1, `"instances":1`))
				c.must(ScaleJob{Job: lastMember, Instances: 3, Until: c.now + 10*minute})
				c.must(groupOf(c.slowService(firstMember, 1), c.service(lastMember, cpus, `"instances":2`)))
				if isLater {
					c.must(ScaleJob{Job: lastMember, Instances: 4, Until: c.now + 10*minute})
				}
				c.failOver()
				c.run(300)
				require.Equal(t, deploySucceeded, c.lastGroup().State)
				require.Equal(t, want, len(c.ready(lastMember)))
				c.pass(10 * minute)
				require.Len(t, c.ready(lastMember), 2)
			})
		}
	}
}

func TestGroup_ReturnsToAScaleDuringTheGroupThatItReplaced(t *testing.T) {
	for name, duration := range map[string]int64{"permanent": 0, "temporary": 60 * minute} {
		t.Run(name, func(t *testing.T) {
			c := newStorageCluster(t, 1)
			c.must(c.service(firstMember, 1, `"instances":1`))
			c.must(groupOf(c.service(firstMember, 0.5, `"instances":2`), c.slowService(lastMember, 1)))
			scale, finally := ScaleJob{Job: firstMember, Instances: 4}, 4
			if duration != 0 {
				scale.Until, finally = c.now+duration, 1
			}
			c.must(scale)
			c.must(replacingGroupOf(c.service(firstMember, 0.2, `"instances":3`),
				c.service(lastMember, 1, fitsNoAgent)))
			require.EqualValues(t, 3, c.jobRecord(firstMember).Instances)
			c.pass(15 * minute)
			require.Equal(t, deployRolledBack, c.lastGroup().State)
			require.EqualValues(t, 4, c.jobRecord(firstMember).Instances)
			c.pass(duration)
			require.EqualValues(t, finally, c.jobRecord(firstMember).Instances)
		})
	}
}

func TestGroup_KeepsItsRollbackTargetThroughReplacements(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(firstMember, 1))
	before := c.latestOf(firstMember).Digest
	for i := range specsKept + 2 {
		c.must(replacingGroupOf(c.service(firstMember, 1, fmt.Sprintf(`"env":{"V":"%d"}`, i)),
			c.service(lastMember, 1, fitsNoAgent)))
	}
	c.pass(15 * minute)
	require.Equal(t, deployRolledBack, c.lastGroup().State, c.lastGroup().Reason)
	require.Equal(t, before, c.latestOf(firstMember).Digest)
}

func TestGroup_IsNotStoppedByAnOlderWriteOfItsSpec(t *testing.T) {
	for _, asGroup := range []bool{false, true} {
		t.Run(fmt.Sprint(asGroup), func(t *testing.T) {
			c := newStorageCluster(t, 1)
			c.must(c.service(firstMember, 1))
			older := c.service(firstMember, 2)
			older.BasedOn = new(c.jobRecord(firstMember).IntentRevision())
			c.must(groupOf(older, c.service(lastMember, 1, fitsNoAgent)))
			id, op := c.lastGroup().Id, Op(older)
			if asGroup {
				g := replacingGroupOf(older)
				g.BasedOn = map[string]uint64{firstMember: *older.BasedOn}
				op = g
			}
			problem := c.try(op)
			c.pass(15 * minute)
			require.Equal(t, deployRolledBack, c.core.deployGroups.byID[id].rec.State)
			require.Contains(t, problem, "has a newer change")
		})
	}
}

func TestDelayedDeploy_ThatWasOvertakenSupersedesNothing(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.service(frontend, 1))
	older, newer := c.service(frontend, 2), c.service(frontend, 3)
	older.BasedOn = new(c.jobRecord(frontend).IntentRevision())
	c.must(c.service(frontend, 2))
	newer.BasedOn = new(c.jobRecord(frontend).IntentRevision())
	c.must(older)
	c.must(newer)
}

func TestGroup_RepeatedAfterAScaleIsTheNewestChange(t *testing.T) {
	c := newStorageCluster(t, 1)
	op := groupOf(c.service(firstMember, 1, `"instances":2`), c.slowService(lastMember, 1))
	c.must(op)
	first := c.lastGroup().Id
	c.must(op)
	require.Equal(t, first, c.lastGroup().Id)
	c.must(ScaleJob{Job: firstMember, Instances: 0})
	c.must(op)
	c.pass(5 * minute)
	require.Equal(t, deploySucceeded, c.lastGroup().State)
	require.Len(t, c.ready(firstMember), 2)
}

func TestGroup_YieldsToARepetitionOfTheDeployThatItWouldReplace(t *testing.T) {
	c := newStorageCluster(t, 1)
	hotfix := c.slowService(lastMember, 1)
	hotfix.Supersede = false
	c.must(hotfix)
	c.must(replacingGroupOf(c.slowService(firstMember, 1), c.service(lastMember, 2)))
	c.must(hotfix)
	c.pass(5 * minute)
	require.EqualValues(t, 1, c.latestOf(lastMember).Number)
	require.Equal(t, deploySuperseded, c.lastGroup().State)
}

func TestGroup_ContinuesDuringABounceOfAJobThatHasItsSpec(t *testing.T) {
	c := newStorageCluster(t, 1)
	first := c.slowService(firstMember, 1)
	c.must(groupOf(first, c.slowService(lastMember, 1)))
	c.pass(2 * minute)
	c.must(first)
	c.must(Bounce{Job: firstMember})
	c.pass(5 * minute)
	require.Equal(t, deploySucceeded, c.lastGroup().State, c.lastGroup().Reason)
}

func TestGroup_OutlastsTheCancelledBounceOfAnUnchangedJob(t *testing.T) {
	c := newStorageCluster(t, 1)
	first := c.slowService(firstMember, 1)
	c.must(first)
	c.pass(3 * minute)
	c.must(Bounce{Job: firstMember})
	c.must(groupOf(first, c.slowService(lastMember, 1)))
	c.must(SteerDeploy{Job: firstMember, Action: SteerCancel})
	c.pass(5 * minute)
	require.Len(t, c.ready(firstMember), 1)
	require.Equal(t, deploySucceeded, c.lastGroup().State, c.lastGroup().Reason)
}

func TestGroup_CancelsAnInheritedDeployAfterItsMigration(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(groupOf(c.service(firstMember, 1), c.service(lastMember, 1)))
	c.must(groupOf(c.service(firstMember, 2), c.slowService(lastMember, 2, `"update":{"before":{"command":"m"}}`)))
	c.must(replacingGroupOf(c.service(firstMember, 1, fitsNoAgent, `"update":{"deadline":"10s"}`),
		c.service(lastMember, 3)))
	require.Equal(t, deployRollingBack, c.lastGroup().State)
	require.Equal(t, deployInProgress, c.latestOf(lastMember).State)
	j := c.core.jobByKey[lastMember]
	migration := c.core.beforeRunOf(j.rollout).task.rec
	c.end(c.agent(migration.Agent), migration.Id, MesosFinished)
	c.run(60)
	require.Equal(t, deployRolledBack, c.lastGroup().State)
	require.Equal(t, []uint32{1}, c.servedDeploys(lastMember))
}

func TestGroup_RecordsACancelDuringItsRollback(t *testing.T) {
	c := newStorageCluster(t, 1)
	c.must(c.slowService(firstMember, 1))
	c.pass(3 * minute)
	c.must(groupOf(c.service(firstMember, 2), c.service(lastMember, 1, fitsNoAgent, `"update":{"deadline":"10s"}`)))
	require.Equal(t, deployRollingBack, c.lastGroup().State)
	c.must(CancelGroup{ID: c.lastGroup().Id})
	require.Equal(t, "ann", c.lastGroup().EndedBy)
}

func TestGroup_FailsIfADeployCannotBeReversed(t *testing.T) {
	for name, update := range map[string]string{
		"in progress": `"update":{"strategy":"canary","steps":[{"instances":1,"manual":true}]}`,
		"old set":     `"update":{"strategy":"blue-green","keep":"1h"}`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newStorageCluster(t, 2)
			c.must(c.service(firstMember, 1, `"constraints":["rack = r1"]`))
			c.must(groupOf(c.service(firstMember, 1, `"constraints":["rack = r2"]`, update),
				c.service(lastMember, 1, fitsNoAgent)))
			c.rack("r1", false)
			c.must(CancelGroup{ID: c.lastGroup().Id})
			c.run(11 * 60)
			require.Equal(t, []uint32{2}, c.servedDeploys(firstMember))
			require.Equal(t, deployFailed, c.lastGroup().State, c.lastGroup().Reason)
			require.Contains(t, c.lastGroup().Reason, firstMember+" is not rolled back: ")
		})
	}
}
