package core

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

// execAfterBackup starts a command on the volume of a database that was running at the time of the backup.
func execAfterBackup(t *testing.T) *restoredCluster {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.backup = maps.Clone(c.records)
	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(1))
	return c
}

func TestRestore_ACommandAfterTheBackupPausesItsJob(t *testing.T) {
	for name, restore := range map[string]func(*restoredCluster){
		"it still runs": func(c *restoredCluster) { c.restoreBackup(false) },
		"it was interrupted before": func(c *restoredCluster) {
			c.endOnFirst(MesosFailed)
			c.restoreBackup(false)
		},
		"offers precede the list of tasks": func(c *restoredCluster) {
			c.delaysLists = true
			c.restoreBackup(false)
			c.run(330)
			require.Contains(c.t, c.pendingReason(), "waits for the Mesos master to list its tasks")
			c.play(c.taskList())
		},
		"an earlier leader has killed it": func(c *restoredCluster) {
			c.delaysLists = true
			c.restoreBackup(false)
			c.run(330)
			c.delaysLists = false
			c.failOver()
		},
		"its agent returns late": func(c *restoredCluster) {
			a := c.agent(c.volumes()[0].Agent)
			a.up = false
			c.restoreBackup(false)
			c.run(330)
			a.up = true
			c.reconcile(Reconcile{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := execAfterBackup(t)
			restore(c)
			c.run(60)
			require.Len(t, c.launched, 2, "nothing follows the command")
			require.Contains(t, c.jobRecord(database).PauseReason, "may be half done")
			require.Contains(t, c.volumes()[0].ExecFailure, "after the restored backup")
			c.delaysLists = false
			c.failOver()
			c.must(ResumeJob{Job: database})
			require.Len(t, c.ready(database), 1)
		})
	}
}

func TestRestore_ACommandThatAnInstanceHasFollowedPausesNothing(t *testing.T) {
	c := execAfterBackup(t)
	c.endOnFirst(MesosFinished)
	c.must(ResumeJob{Job: database})
	c.restoreBackup(false)
	c.run(60)
	require.Len(t, c.ready(database), 1)
	require.True(t, c.isRunning(c.ready(database)[0]))
}

func TestRestore_ACommandBeforeTheBackupPausesNothing(t *testing.T) {
	c := execAfterBackup(t)
	c.endOnFirst(MesosFinished)
	c.run(20)
	c.backup = maps.Clone(c.records)
	c.restoreBackup(false)
	c.must(ResumeJob{Job: database})
	require.Empty(t, c.volumes()[0].ExecFailure)
	require.Len(t, c.ready(database), 1)
}

// A test cluster may share Mesos, and the role, with the cluster whose backup it has restored.
func TestRestore_ATestClusterLeavesTheVolumesToTheOriginal(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.database(2, 1, dataVolume))
	c.must(PauseJob{Job: database})
	c.backup = maps.Clone(c.records)
	c.must(ScaleJob{Job: database, Instances: 3})
	c.must(ResumeJob{Job: database})
	c.must(PauseJob{Job: database})
	c.launched, c.sent = nil, nil

	c.restoreAs(Restoration{Copy: true, NewFramework: true, LeavesVolumes: true})
	c.must(ResumeJob{Job: database})
	c.run(330)
	require.Empty(t, c.launched)
	require.Contains(t, c.pendingReason(), "is lost")
	c.must(RemoveJob{Job: database})
	for _, v := range c.volumes() {
		c.must(RemoveVolume{ID: v.Id, Force: true})
	}
	require.Empty(t, c.sent)

	c.must(c.database(1, 1, dataVolume))
	require.Len(t, c.ready(database), 1)
	require.Equal(t, []VolumeOperationKind{Reserve, Create}, c.sent)
}

// removalInBackup returns a cluster whose backup was made while its only volume awaited its verification.
func removalInBackup(t *testing.T) *restoredCluster {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.must(PauseJob{Job: database})
	c.verdict = MesosRunning
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.backup, c.verdict = maps.Clone(c.records), MesosFinished
	return c
}

func TestRestore_CallsOffTheRemovalOfAVolume(t *testing.T) {
	c := removalInBackup(t)
	id := c.volumes()[0].Id
	c.endOnFirst(MesosFailed)
	c.must(ReattachVolume{ID: id})
	c.must(ResumeJob{Job: database})
	c.requireVolumes(firstInUse)

	c.restoreBackup(false)
	c.run(330)
	c.requireVolumes("0 data orphaned 10GiB")
	require.Contains(t, c.volumes()[0].Trouble(), "perigee volume reattach "+id)
	c.must(RemoveVolume{ID: id})
	c.requireVolumes()
}

func TestRestore_ForgetsAVolumeWhoseRemovalHasFinished(t *testing.T) {
	c := removalInBackup(t)
	c.run(20)
	c.requireVolumes()
	c.restoreBackup(false)
	c.run(330)
	c.requireVolumes()
}

// reattachAfterBackup returns a database that has gone back to its first volume since the backup.
func reattachAfterBackup(t *testing.T, isAbandonedInBackup bool) *restoredCluster {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.backup = maps.Clone(c.records)
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	if isAbandonedInBackup {
		c.backup = maps.Clone(c.records)
	}
	c.must(ReattachVolume{ID: c.volumes()[0].Id})
	return c
}

func TestRestore_KeepsAVolumeThatWasReattachedAfterTheBackup(t *testing.T) {
	for name, isAbandonedInBackup := range map[string]bool{"abandoned before": true, "abandoned after": false} {
		t.Run(name, func(t *testing.T) {
			c := reattachAfterBackup(t, isAbandonedInBackup)
			before := len(c.launched)
			c.restoreBackup(false)
			c.run(330)
			c.requireVolumes(firstInUse, "0 data orphaned 10GiB")
			require.Len(t, c.launched, before+1, "no task starts on the other volume")
		})
	}
}

func TestRestore_KeepsAVolumeThatIsReattachedAfterIt(t *testing.T) {
	c := newRestoredCluster(t)
	c.must(c.database(1, 1, dataVolume))
	c.must(PauseJob{Job: database})
	c.backup = maps.Clone(c.records)
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.must(ResumeJob{Job: database})
	c.restoreBackup(false)
	c.run(330)
	require.True(t, c.volumes()[0].Abandoned)

	c.must(ReattachVolume{ID: c.volumes()[0].Id})
	c.failOver()
	c.must(ResumeJob{Job: database})
	c.requireVolumes(firstInUse, "0 data orphaned 10GiB")
}
