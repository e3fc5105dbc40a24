package core

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	database    = "shop/prod/db"
	dataVolume  = `{"name":"data","path":"data","size":"10GiB"}`
	mountVolume = `{"name":"wal","path":"wal","size":"150GiB","disk":"mount"}`
	firstInUse  = "0 data ready 10GiB 1.01 CPUs in use"
	secondInUse = "1 data ready 10GiB 1.01 CPUs in use"
)

func dataOf(size string) string { return strings.Replace(dataVolume, "10GiB", size, 1) }

func (c *storageCluster) database(instances, cpus int, volumes ...string) PutJob {
	return PutJob{Job: c.job(fmt.Appendf(nil, `{"job":%q,"kind":"service","instances":%d,"spread":"rack",
		"resources":{"cpus":%d,"memory":"1GiB"},"ready":{"after":"2s"},"update":{"batch":"100%%","deadline":"1m"},
		"volumes":[%s]}`, database, instances, cpus, strings.Join(volumes, ",")))}
}

func (c *storageCluster) pendingReason() string {
	return c.core.Observe().Pending[database][0].Summary
}

func withDatabase(t *testing.T, instances int) *storageCluster {
	t.Parallel()
	c := newStorageCluster(t, 3)
	c.must(c.database(instances, 1, dataVolume))
	return c
}

func TestVolumes_OutliveTheirInstancesAndTheJob(t *testing.T) {
	c := withDatabase(t, 3)
	require.Equal(t, "1/1/1", c.racks(database))
	c.must(ScaleJob{Job: database, Instances: 1})
	c.requireVolumes(firstInUse, "1 data orphaned 10GiB", "2 data orphaned 10GiB")
	c.must(PauseJob{Job: database})
	c.requireVolumes("0 data ready 10GiB 1.01 CPUs", "1 data orphaned 10GiB", "2 data orphaned 10GiB")
	c.must(RemoveJob{Job: database})
	c.failOver()
	c.requireVolumes("0 data orphaned 10GiB", "1 data orphaned 10GiB", "2 data orphaned 10GiB")
	c.must(c.database(2, 1, dataVolume))
	c.requireVolumes(firstInUse, secondInUse, "2 data orphaned 10GiB")
	require.NotContains(t, c.sent, Destroy)

	require.Contains(t, c.try(RemoveVolume{ID: c.volumes()[0].Id}), "pause, scale down or remove the job first")
	require.Contains(t, c.try(RemoveVolume{ID: c.volumes()[2].Id, Forget: true}), "is reachable")
	c.must(RemoveVolume{ID: c.volumes()[2].Id})
	c.requireVolumes(firstInUse, secondInUse)
}

func TestVolumes_DeploysAdjustReservationsOneInstanceAtATime(t *testing.T) {
	c := withDatabase(t, 2)
	fewest := 2
	c.seen = func(Ready) { fewest = min(fewest, c.serving()) }
	c.submit(c.database(2, 4, dataOf("30GiB"), mountVolume))
	c.run(20)
	require.Equal(t, 1, fewest)
	want := []string{"0 data ready 30GiB 4.01 CPUs in use", "1 data ready 30GiB 4.01 CPUs in use",
		"0 wal ready 200GiB/mnt/small in use", "1 wal ready 200GiB/mnt/small in use"}
	c.requireVolumes(want...)

	require.Contains(t, c.try(RollBack{Job: database}), "lacks the persistent volume wal")
	c.must(PauseJob{Job: database})
	c.must(RollBack{Job: database})
	c.must(ResumeJob{Job: database})
	c.requireVolumes("0 data ready 30GiB 1.01 CPUs in use", "1 data ready 30GiB 1.01 CPUs in use",
		"0 wal orphaned 200GiB/mnt/small", "1 wal orphaned 200GiB/mnt/small")
	c.must(c.database(2, 2, dataVolume)) // the size that it was rolled back to
}

func TestVolumes_ADeployWithoutRoomStopsNothing(t *testing.T) {
	c := withDatabase(t, 1)
	task := c.volumes()[0].Task
	c.must(c.database(1, 20, dataOf("20GiB")))
	c.requireVolumes(firstInUse)
	c.run(60)
	d := c.records[record.DeployKey(database, 2)].(*record.Deploy)
	require.Equal(t, deployRolledBack, d.State)
	require.Contains(t, d.Reason, "instance 0 keeps its old task: its volume data is on a0, which lacks 4.01 CPUs")
	c.requireVolumes(firstInUse)
	require.Equal(t, task, c.volumes()[0].Task)
}

func TestVolumes_StayUntilTheDeployThatScalesDownHasSucceeded(t *testing.T) {
	c := withDatabase(t, 2)
	remove := RemoveVolume{ID: c.volumes()[1].Id}
	c.must(c.database(1, 20, dataVolume))
	require.Contains(t, c.try(remove), "again if its deploy is rolled back")
	c.run(60)
	c.requireVolumes(firstInUse, secondInUse)

	c.must(c.database(1, 2, dataVolume))
	c.must(remove)
	c.requireVolumes("0 data ready 10GiB 2.01 CPUs in use")
}

func TestVolumes_ADeployWithoutRoomLetsTheOldSpecReserve(t *testing.T) {
	c := withDatabase(t, 2)
	c.must(ScaleJob{Job: database, Instances: 1})
	c.drops = func(VolumeOperation) bool { return true }
	c.submit(ScaleJob{Job: database, Instances: 2})
	c.submit(PutJob{Job: c.job([]byte(`{"job":"` + database + `","kind":"service","instances":2,
		"resources":{"cpus":20,"memory":"1GiB"},"update":{"batch":1},"volumes":[` + dataVolume + `]}`))})
	c.drops = nil
	c.run(30)
	c.requireVolumes(firstInUse, secondInUse)
}

func TestVolumes_SurviveEachDroppedOperation(t *testing.T) {
	t.Parallel()
	for dropped := range 2 * 12 {
		c := newStorageCluster(t, 1)
		c.drops = func(VolumeOperation) bool { return len(c.sent) == 1+dropped/2 }
		then := func(op Op) {
			c.submit(op)
			if dropped%2 == 1 {
				c.run(1)
				c.failOver()
			}
			c.run(25)
		}
		then(c.database(1, 2, dataVolume, mountVolume))
		then(c.database(1, 1, dataOf("20GiB"), mountVolume))
		c.requireVolumes("0 data ready 20GiB 1.01 CPUs in use", "0 wal ready 200GiB/mnt/small in use")
		then(RemoveJob{Job: database})
		for _, v := range c.volumes() {
			then(RemoveVolume{ID: v.Id})
		}
		c.requireVolumes()
		require.Greater(t, len(c.sent), 12)
	}
}

func TestVolumes_ForbiddenReservationsBackOffAndSayWhy(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.drops = func(VolumeOperation) bool { return true }
	c.must(c.database(1, 1, dataVolume))
	c.run(280)
	require.Contains(t, c.pendingReason(), "its ACLs must let the scheduler's principal reserve")
	require.Less(t, len(c.sent), 25)
	c.drops = nil
	c.run(70)
	c.requireVolumes(firstInUse)
	require.Empty(t, c.volumes()[0].Problem)
}

func TestVolumes_WaitForAnUnreachableAgentUntilAbandoned(t *testing.T) {
	c := withDatabase(t, 1)
	old := c.volumes()[0]
	c.cutOff(c.agent(old.Agent).rack, true)
	c.run(900)
	c.requireVolumes("0 data unreachable 10GiB 1.01 CPUs in use")
	c.must(AbandonVolume{ID: old.Id})
	c.requireVolumes("0 data unreachable 10GiB 1.01 CPUs", firstInUse)
	c.cutOff(c.agent(old.Agent).rack, false)
	c.run(20)
	c.requireVolumes("0 data orphaned 10GiB", firstInUse)
	require.Empty(t, c.agent(old.Agent).tasks)
}

func TestVolumes_FollowTheirAgentToANewID(t *testing.T) {
	c := withDatabase(t, 1)
	a := c.agent(c.volumes()[0].Agent)
	reinstall := func(id string) {
		c.play(Rescinded{a.offer})
		a.name, a.tasks, a.used = id, map[string]int64{}, 0
		c.run(20)
	}
	reinstall("second")
	c.requireVolumes(firstInUse)
	require.Len(t, a.tasks, 1)

	delete(c.reserved, a)
	reinstall("third")
	c.requireVolumes("0 data lost 10GiB")
	require.Contains(t, c.pendingReason(), "no longer has it; `perigee volume abandon ")
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.requireVolumes(firstInUse)
}

func TestVolumes_AWipedDiskIsLostUntilATaskRuns(t *testing.T) {
	c := withDatabase(t, 1)
	v := c.volumes()[0]
	require.False(t, c.inUse[v.Id].Volumes[0].Used)
	c.end(c.agent(v.Agent), v.Task, MesosFailed)
	*c.waiting[0].(Update).Report = api.Report{Phase: api.PhaseEnd, LostVolume: v.Id}
	c.play()
	c.requireVolumes("0 data lost 10GiB 1.01 CPUs")
	c.run(5)
	require.True(t, c.inUse[v.Id].Volumes[0].Used)
	c.requireVolumes(firstInUse)
}

func TestVolumes_AReplacedMountDiskIsErasedOnlyByForce(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.must(c.database(1, 1, mountVolume))
	v := c.volumes()[0]
	c.end(c.agent(v.Agent), v.Task, MesosFailed)
	*c.waiting[0].(Update).Report = api.Report{Phase: api.PhaseEnd, LostVolume: v.Id}
	c.play()
	c.submit(AbandonVolume{ID: v.Id})
	require.Zero(t, c.core.jobByKey[database].slots[0].newest().rec.NotBefore)
	c.verdict = MesosFailed
	c.must(RemoveVolume{ID: v.Id})
	require.Contains(t, c.volumes()[0].Trouble(), "was not removed")
	require.Zero(t, c.volumes()[0].Cpus)
	require.NotContains(t, c.sent, Destroy)
	c.must(RemoveVolume{ID: v.Id, Force: true})
	c.requireVolumes("0 wal ready 200GiB/mnt/small 1.01 CPUs in use")
}

func TestVolumes_AMountDiskIsVerifiedWhenItsAgentReturns(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.must(c.database(1, 1, mountVolume))
	c.must(RemoveJob{Job: database})
	a := c.agent(c.volumes()[0].Agent)
	a.up = false
	c.reoffer(a)
	c.run(1)
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	a.up, c.verdict = true, MesosFailed
	c.run(30)
	c.requireVolumes("0 wal orphaned 200GiB/mnt/small")
	c.verdict = MesosFinished
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.requireVolumes()
}

func TestVolumes_UndoingTheDeployThatAddedOneWarns(t *testing.T) {
	c := withDatabase(t, 1)
	for _, undo := range []Op{RollBack{Job: database}, SteerDeploy{Job: database, Action: SteerCancel}} {
		c.submit(c.database(1, 1, dataVolume, mountVolume))
		var warnings []string
		c.seen = func(r Ready) {
			for _, reply := range r.Replies {
				warnings = append(warnings, reply.Result.Warnings...)
			}
		}
		c.submit(undo)
		require.Equal(t, []string{"tasks will no longer find the data of volume wal at wal"}, warnings)
		c.run(20)
	}
}

func TestVolumes_AbandoningKeepsTheSpread(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 2)
	c.must(HoldAgents{Hosts: []string{"a2", "a3"}})
	c.must(c.database(2, 1, dataVolume))
	c.must(AbandonVolume{ID: c.volumes()[1].Id})
	require.Contains(t, c.pendingReason(), "waits up to 30s for a3")
	c.run(20)
	require.Equal(t, "1/1", c.racks(database))
}

func TestVolumes_AreAdoptedAfterRestoringAnOlderBackup(t *testing.T) {
	c := withDatabase(t, 1)
	c.must(PauseJob{Job: database})
	c.backup = maps.Clone(c.records)
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	c.must(ResumeJob{Job: database})
	c.must(ScaleJob{Job: database, Instances: 2})
	c.must(PauseJob{Job: database})

	c.restore("rest")
	c.run(310)
	c.must(ResumeJob{Job: database})
	require.Contains(t, c.pendingReason(), "may have used volume "+c.volumes()[0].Id+" instead")
	c.must(ReattachVolume{ID: c.volumes()[1].Id})
	c.requireVolumes("0 data orphaned 10GiB", firstInUse, "1 data orphaned 10GiB")
}

func TestVolumes_StayOnADrainedMachine(t *testing.T) {
	c := withDatabase(t, 1)
	hosts := []string{c.volumes()[0].Host}
	c.must(HoldAgents{Hosts: hosts, Drain: true, DrainTimeout: minute, Reason: "new kernel"})
	c.requireVolumes(firstInUse)
	c.run(60)
	c.requireVolumes("0 data ready 10GiB 1.01 CPUs")
	require.Contains(t, c.pendingReason(), "new kernel")
	c.must(ReleaseAgents{Hosts: hosts})
	c.requireVolumes(firstInUse)
}

func TestVolumes_RunsTakeTurns(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 1)
	c.must(PutJob{Job: c.job([]byte(`{"job":"` + database + `","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},
		"volumes":[` + dataVolume + `]}`))})
	c.must(StartRuns{Job: database, Runs: []NewRun{{}, {Priority: new(5)}, {Priority: new(2)}}})
	require.Contains(t, c.pendingReason(), "waits for another run to end")
	require.Equal(t, 2, c.core.Observe().PendingTasks)
	for _, priority := range []int32{5, 2, 0} {
		c.requireVolumes(firstInUse)
		v := c.volumes()[0]
		require.Equal(t, priority, c.core.taskByID[v.Task].rec.Priority)
		c.end(c.agent(v.Agent), v.Task, MesosFinished)
		c.run(1)
	}
	c.requireVolumes("0 data ready 10GiB 1.01 CPUs")
}

func TestVolumes_CountTowardQuotas(t *testing.T) {
	c := withDatabase(t, 2)
	c.must(SetQuota{Team: "shop", Production: &record.Allowance{Disk: new(int64(25 * gibi))}})
	const reached = "20GiB of 25GiB disk are used, and this needs 10GiB"
	require.Contains(t, c.try(ScaleJob{Job: database, Instances: 3}), reached)
	require.Contains(t, c.try(c.database(2, 1, dataOf("15GiB"))), reached)
	c.must(AbandonVolume{ID: c.volumes()[0].Id})
	require.Contains(t, c.pendingReason(), reached)
	c.must(RemoveVolume{ID: c.volumes()[0].Id})
	c.requireVolumes(secondInUse, firstInUse)
}

func TestVolumes_ImpossibleSpecsChangeNothing(t *testing.T) {
	c := withDatabase(t, 1)
	moved := strings.Replace(dataVolume, `"path":"data"`, `"path":"pg"`, 1)
	for volumes, want := range map[string]string{
		dataOf("5GiB"):                 "has 10GiB, and cannot shrink to 5GiB",
		dataOf("101GiB"):               "can hold only 100GiB",
		dataOf(`10GiB","disk":"mount`): "cannot move to another disk",
		moved:                          "was data, so tasks would not find their data there",
		mountVolume:                    "lacks the persistent volume data",

		dataVolume + "," + strings.Replace(mountVolume, "150", "401", 1): "the largest has 400GiB",
	} {
		require.Contains(t, c.try(c.database(1, 1, volumes)), want)
	}
	require.Contains(t, c.try(ScaleJob{Job: database, Instances: 1001}), "a job may have 1000 persistent volumes")
	require.Len(t, c.sent, 2)

	c.must(PauseJob{Job: database})
	op := c.database(1, 1, moved)
	op.Resume = true
	c.must(op)
	c.requireVolumes(firstInUse)
}

func TestVolumes_AreReachableOnceTheirTaskReports(t *testing.T) {
	c := withDatabase(t, 1)
	v := c.volumes()[0]
	c.cutOff(c.agent(v.Agent).rack, true)
	c.run(20)
	require.Contains(t, c.volumes()[0].Trouble(), "unreachable; wait for it to return")
	c.play(Update{Task: v.Task, Agent: v.Agent, State: MesosRunning, Source: SourceExecutor})
	require.Empty(t, c.volumes()[0].Trouble())
}
