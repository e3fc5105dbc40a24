package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

// execOnFirst returns a request for a command on the oldest volume.
func (c *storageCluster) execOnFirst(cpus float64) ExecVolume {
	v := c.volumes()[0]
	spec := OneOffSpec(v)
	spec.Resources.CPUs, spec.Volumes = cpus, []api.Volume{{Name: v.Name, Path: "data", Size: api.GiB}}
	job, err := admit.Expand(spec, nil)
	require.NoError(c.t, err)
	return ExecVolume{ID: v.Id, Job: job, Command: []string{"fsck"}}
}

func (c *storageCluster) purposeOfFirst() api.OneOff {
	return c.inUse[c.volumes()[0].Id].Volumes[0].OneOff
}

func (c *storageCluster) endOnFirst(state MesosState) {
	v := c.volumes()[0]
	c.end(c.agent(v.Agent), v.Task, state)
	c.play()
}

func TestExecVolume_GoesAheadOfAnInstanceThatFails(t *testing.T) {
	c := withDatabase(t, 1)
	require.Contains(t, c.try(c.execOnFirst(1)), "or pause "+database)
	c.endOnFirst(MesosFailed)
	c.run(20)
	c.must(c.execOnFirst(1))
	require.Empty(t, c.purposeOfFirst(), "the instance may yet recover")
	require.Contains(t, c.try(c.execOnFirst(1)), "another command")
	c.endOnFirst(MesosFailed)
	c.run(200)
	require.Equal(t, api.OneOffExec, c.purposeOfFirst())
	require.Contains(t, c.pendingReason(), "perigee volume exec")
	c.requireVolumes(firstInUse)
	require.EqualValues(t, 1000, c.core.admission.Budget(database).Reserved.CPUs)

	c.endOnFirst(MesosFinished)
	c.run(20)
	require.Empty(t, c.purposeOfFirst())
	require.Len(t, c.core.jobByKey, 1)
	require.Len(t, c.core.storage.byJob, 1)
}

func TestExecVolume_ReservesOnlyWhileItRuns_AndOutlastsItsLeader(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(RemoveJob{Job: database})
	c.seen = func(r Ready) {
		for _, e := range r.Events {
			require.Regexp(t, `^task\.`, e.Type)
		}
	}
	c.submit(c.execOnFirst(0.5))
	c.run(20)
	c.requireVolumes("0 data orphaned 10GiB 0.51 CPUs in use")
	require.Contains(t, c.try(RemoveVolume{ID: c.volumes()[0].Id, Force: true}), "a command")
	c.failOver()
	c.run(20)
	c.requireVolumes("0 data orphaned 10GiB 0.51 CPUs in use")
	c.endOnFirst(MesosFinished)
	c.run(20)
	c.requireVolumes("0 data orphaned 10GiB")
	require.Empty(t, c.volumes()[0].ExecFailure)
	require.Empty(t, c.core.jobByKey)
}

func TestExecVolume_GivesUpWithoutRoom(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(500))
	c.must(ResumeJob{Job: database})
	c.requireVolumes("0 data ready 10GiB 1.01 CPUs")
	c.run(100)
	require.Regexp(t, "not launched within 2m: .*CPUs", c.volumes()[0].ExecFailure)
	c.requireVolumes(firstInUse)
}

func TestExecVolume_OnADecommissionedMachine(t *testing.T) {
	c := withDatabase(t, 1)
	v := c.volumes()[0]
	c.must(HoldAgents{Hosts: []string{v.Host}, Drain: true, Decommission: true, DrainTimeout: 1000})
	c.must(AbandonVolume{ID: v.Id})
	hold := c.core.holds.byHost[v.Host]
	require.NotZero(t, hold.rec.DrainedAt)
	c.must(c.execOnFirst(1))
	c.requireVolumes("0 data orphaned 10GiB 1.01 CPUs in use", firstInUse)
	require.Zero(t, hold.rec.DrainedAt)
	c.endOnFirst(MesosFinished)
	c.must(RemoveVolume{ID: v.Id})
	c.requireVolumes(firstInUse)
	require.NotZero(t, hold.rec.DrainedAt)
}

func TestRemoveVolume_NeedsARecentVerification(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(RemoveJob{Job: database})
	c.verdict = MesosRunning
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.failOver()
	c.run(130)
	c.endOnFirst(MesosFinished)
	c.run(20)
	require.NotContains(t, c.sent, Destroy)
	c.endOnFirst(MesosFinished)
	c.run(20)
	c.requireVolumes()
	require.Empty(t, c.core.jobByKey)
}

func TestReattachVolume_SwapsAllVolumesOfTheInstance(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 2)
	c.must(c.database(1, 1, dataVolume, mountVolume))
	used := []string{firstInUse, "0 wal ready 200GiB/mnt/small in use"}
	kept := []string{"0 data orphaned 10GiB", "0 wal orphaned 200GiB/mnt/small"}
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.failOver()
	c.run(1)
	c.must(ReattachVolume{ID: c.volumes()[1].Id})
	c.requireVolumes(slices.Concat(used, kept)...)
	c.must(ReattachVolume{ID: c.volumes()[2].Id})
	c.requireVolumes(slices.Concat(kept, used)...)

	delete(c.reserved, c.agent(c.volumes()[0].Agent))
	c.run(1)
	require.Contains(t, c.try(ReattachVolume{ID: c.volumes()[0].Id}), "is lost")
}

func TestReattachVolume_KeepsAnInstanceThatCouldNotReturn(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.database(1, 2, dataVolume, mountVolume))
	old := c.volumes()
	c.must(AbandonVolume{ID: old[0].Id})
	serving, reattach := c.ready(database), ReattachVolume{ID: old[0].Id}
	c.must(c.service(replica, 15, `"constraints":["host = `+old[0].Host+`"]`))
	require.Contains(t, c.try(reattach), "which lacks 1.02 CPUs")
	c.must(RemoveJob{Job: replica})
	c.must(RemoveVolume{ID: old[1].Id, Force: true})
	require.Contains(t, c.try(reattach), "it has no volume wal of that time")
	require.Equal(t, serving, c.ready(database))
	c.must(PauseJob{Job: database})
	c.must(reattach)
}

func TestExecVolume_OutlastsOtherRequestsAndARestartOfItsAgent(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(1))
	task := c.core.taskByID[c.volumes()[0].Task]
	require.Contains(t, c.try(PauseJob{Job: task.rec.Job}), "can only be removed")
	a := c.agent(task.rec.Agent)
	a.up = false
	c.play(Rescinded{a.offer})
	c.run(2)
	require.NotZero(t, c.volumes()[0].UnreachableAt)
	a.up = true
	c.run(2)
	require.False(t, task.stopping())
	c.must(RemoveJob{Job: task.rec.Job})
	require.False(t, task.live())
}

func TestRemoveVolume_SaysThatItsVerificationLacksRoom(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, withData, onFirst))
	c.must(PauseJob{Job: toy})
	c.must(c.service(replica, 15, onFirst))
	c.agent("a0").cpus = c.agent("a0").used // as if another framework had taken the rest
	c.reoffer(c.agent("a0"))
	c.submit(RemoveVolume{ID: c.volumes()[0].Id})
	c.run(7)
	require.Contains(t, c.volumes()[0].Trouble(), "more on a0, which lacks the capacity")
	c.must(RemoveJob{Job: replica})
	c.requireVolumes()
}

func TestRemoveVolume_OnAFullAgent(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]Op{
		"orphaned":  RemoveJob{Job: toy},
		"paused":    PauseJob{Job: toy},
		"preempted": RestartInstance{Job: toy},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(toy, 1, onFirst, `"volumes":[`+dataVolume+","+mountVolume+`]`))
			c.must(release)
			c.must(c.service(replica, 15.95, onFirst))
			c.run(70)
			c.must(c.service(frontend, 0.01, onFirst, twoOfThem))
			c.failOver()
			c.try(PauseJob{Job: toy})
			require.Len(t, c.ready(replica), 1)
			for _, v := range slices.Backward(c.volumes()) {
				c.must(RemoveVolume{ID: v.Id})
			}
			c.requireVolumes()
			require.Len(t, c.ready(frontend), 2)
		})
	}
}

func TestVolumes_AnInstanceReturnsToAnAgentThatItFills(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 7.99, withData, onFirst, twoOfThem))
	c.must(ScaleJob{Job: toy})
	c.must(ScaleJob{Job: toy, Instances: 2})
	require.Len(t, c.ready(toy), 2)
}

func TestExecVolume_AnInterruptionPausesTheJob(t *testing.T) {
	for name, end := range map[string]MesosState{"failed": MesosFailed, "killed": MesosKilled} {
		t.Run(name, func(t *testing.T) {
			c := withDatabase(t, 1)
			c.must(PauseJob{Job: database})
			c.must(c.execOnFirst(1))
			c.must(ResumeJob{Job: database})
			c.failOver()
			c.run(20)
			require.Equal(t, api.OneOffExec, c.purposeOfFirst())
			c.endOnFirst(end)
			c.run(20)
			require.Empty(t, c.ready(database))
			require.Contains(t, c.jobRecord(database).PauseReason, "may be half done")
			c.must(ResumeJob{Job: database})
			require.Len(t, c.ready(database), 1)
		})
	}
}

func TestExecVolume_AnInterruptionPausesTheJobAfterItsQuarantine(t *testing.T) {
	c, owner := withDatabase(t, 1), Owner{api.QuarantineJob, database}
	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(1))
	c.must(ResumeJob{Job: database})
	c.must(Quarantine{Owner: owner, Reason: "a test"})
	c.failOver()
	c.endOnFirst(MesosFailed)
	c.run(20)
	c.must(ReleaseQuarantine{owner})
	c.failOver()
	c.run(20)
	require.Empty(t, c.ready(database))
	require.Contains(t, c.jobRecord(database).PauseReason, "may be half done")

	c.must(ResumeJob{Job: database})
	c.failOver()
	c.run(20)
	require.Len(t, c.ready(database), 1, "it is paused only once")
}

func TestExecVolume_AnInterruptionKeepsAnOrphanFromItsInstance(t *testing.T) {
	for name, orphan := range map[string]Op{
		"scaled down": ScaleJob{Job: database},
		"removed":     RemoveJob{Job: database},
	} {
		t.Run(name, func(t *testing.T) {
			c := withDatabase(t, 1)
			c.must(orphan)
			c.must(c.execOnFirst(1))
			c.endOnFirst(MesosFailed)
			c.run(20)
			c.failOver()
			c.must(c.database(2, 1, dataVolume))
			c.must(ScaleJob{Job: database, Instances: 2})
			c.requireVolumes("0 data orphaned 10GiB", secondInUse)
			require.Contains(t, c.volumes()[0].ExecFailure, "may be half done")
			require.Contains(t, c.pendingReason(), "may be half done")

			c.must(c.execOnFirst(1))
			c.endOnFirst(MesosFinished)
			c.run(20)
			c.requireVolumes(firstInUse, secondInUse)
		})
	}
}
