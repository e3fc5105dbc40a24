package core

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// versionOf returns a version of the database, with three instances.
func (c *storageCluster) versionOf(version int, fields ...string) PutJob {
	return c.service(database, 1, append(fields, `"instances":3,"limits":{"host":1},"volumes":[`+dataVolume+`]`,
		fmt.Sprintf(`"env":{"V":"%d"}`, version))...)
}

// servedDeploys returns the deploy of each task that serves a job.
func (c *cluster) servedDeploys(job string) (deploys []uint32) {
	for _, t := range c.ready(job) {
		deploys = append(deploys, t.Deploy)
	}
	return deploys
}

func (c *cluster) failDeploys(number uint32) {
	c.fails = func(deploy uint32) bool { return deploy == number }
}

func (c *cluster) latestOf(job string) *record.Deploy { return c.core.jobByKey[job].latest().rec }

func (c *cluster) countInstanceRecords() (n int) {
	for key := range c.records {
		if strings.HasPrefix(key, record.PrefixInstance) {
			n++
		}
	}
	return n
}

// expireTasks lets a leader take over that finds no ended task.
func (c *storageCluster) expireTasks() {
	maps.DeleteFunc(c.records, func(_ string, m Record) bool {
		t, ok := m.(*record.Task)
		return ok && t.State.Terminal()
	})
	c.failOver()
}

// upgrade lets a leader take over from a release that records no instances, but has left some records behind.
func (c *storageCluster) upgrade(earlier map[string]Record) {
	maps.DeleteFunc(c.records, func(key string, _ Record) bool { return strings.HasPrefix(key, record.PrefixInstance) })
	for key, m := range earlier {
		if strings.HasPrefix(key, record.PrefixInstance) {
			c.records[key] = m
		}
	}
	job := proto.CloneOf(c.jobRecord(database))
	job.SettledThrough = 0
	c.records[record.JobKey(database)] = job
	c.records[record.KeyLeader] = &record.Leader{}
	c.migrate()
	c.failOver()
}

// newFailedUpgrade returns a database whose second version has opened the volume of instance 0, and has failed.
func newFailedUpgrade(t *testing.T) *storageCluster {
	c := parallelCluster(t, 3)
	c.must(c.versionOf(1))
	c.failDeploys(2)
	c.must(c.versionOf(2, `"update":{"on_failure":"stop","retries":0}`))
	require.Equal(t, deployFailed, c.latestOf(database).State)
	return c
}

func TestInstance_KeepsTheVersionOfItsVolume(t *testing.T) {
	t.Parallel()
	interruptions := map[string][2]Op{
		"pause": {PauseJob{Job: database}, ResumeJob{Job: database}},
		"scale": {ScaleJob{Job: database}, ScaleJob{Job: database, Instances: 3}},
	}
	for name, ops := range interruptions {
		for _, isUpgraded := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/upgraded=", isUpgraded), func(t *testing.T) {
				c := newFailedUpgrade(t)
				c.must(ops[0])
				if isUpgraded {
					c.upgrade(nil)
				}
				c.expireTasks()
				c.failDeploys(0)
				c.must(ops[1])
				require.Equal(t, []uint32{2, 1, 1}, c.servedDeploys(database))
				require.Zero(t, c.countInstanceRecords(), "an instance that serves needs no record")
			})
		}
	}
}

func TestInstance_IgnoresRecordsFromBeforeADowngrade(t *testing.T) {
	t.Parallel()
	for name, removes := range map[string]bool{"deployed": false, "created again": true} {
		t.Run(name, func(t *testing.T) {
			c := newFailedUpgrade(t)
			c.must(PauseJob{Job: database})
			earlier := c.asOf7f30900c()
			c.failDeploys(0)
			if removes {
				c.must(RemoveJob{Job: database})
				require.Zero(t, c.countInstanceRecords())
			}
			c.must(c.versionOf(3))
			c.must(ResumeJob{Job: database})
			want := c.servedDeploys(database)
			require.Len(t, want, 3)
			c.must(PauseJob{Job: database})

			c.upgrade(earlier)
			c.must(ResumeJob{Job: database})
			require.Equal(t, want, c.servedDeploys(database))
		})
	}
}

// newFailedResume returns a paused database whose job is back on deploy 1, although deploy 2 has opened its volumes.
func newFailedResume(t *testing.T) *storageCluster {
	c := parallelCluster(t, 3)
	c.must(c.versionOf(1))
	c.must(PauseJob{Job: database})
	c.failDeploys(2)
	next := c.versionOf(2, `"update":{"retries":0,"batch":"100%"}`)
	next.Resume = true
	c.must(next)
	require.EqualValues(t, 1, c.jobRecord(database).Deploy)
	c.failDeploys(0)
	c.expireTasks()
	return c
}

func TestInstance_NoRestartOpensAVolumeWithAnOlderVersion(t *testing.T) {
	c := newFailedResume(t)
	c.must(ResumeJob{Job: database})
	c.must(KillTask{Task: c.ready(database)[0].Id})
	require.EqualValues(t, 2, c.servedDeploys(database)[0])
	require.Contains(t, c.try(Bounce{Job: database}), "would start deploy 1 on the volumes of instance 0")
}

func TestInstance_ARollbackOpensAVolumeWithAnOlderVersion(t *testing.T) {
	c := newFailedResume(t)
	c.must(RollBack{Job: database})
	c.must(ResumeJob{Job: database})
	require.Equal(t, []uint32{3, 3, 3}, c.servedDeploys(database))
	require.EqualValues(t, 1, c.latestOf(database).Of)
}

func TestInstance_KeepsItsDeployBeyondTheRetention(t *testing.T) {
	c := newFailedResume(t)
	for version := range deploysKept {
		c.submit(c.versionOf(3 + version))
	}
	require.Contains(t, c.records, record.DeployKey(database, 2))
	require.NotContains(t, c.records, record.DeployKey(database, 3))
}

func TestInstance_UpgradeAfterItsTasksHaveExpired(t *testing.T) {
	c := newFailedUpgrade(t)
	c.must(PauseJob{Job: database})
	c.expireTasks()
	c.upgrade(nil)
	c.failDeploys(0)
	c.must(ResumeJob{Job: database})
	require.Equal(t, []uint32{2, 1, 1}, c.servedDeploys(database))
}

func (c *cluster) warningsOf(op Op) (warnings []string) {
	c.seen = func(r Ready) {
		for _, reply := range r.Replies {
			require.Nil(c.t, reply.Err)
			warnings = append(warnings, reply.Result.Warnings...)
		}
	}
	c.submit(op)
	c.seen = nil
	return warnings
}

func TestInstance_DeployOfTheCurrentSpecWarnsOfNewerVolumes(t *testing.T) {
	const warning = "this starts the version of deploy 1 on the volumes of instance 0, which deploy 2 has opened: " +
		"the older version may be unable to read their data"
	t.Run("alone", func(t *testing.T) {
		c := newFailedResume(t)
		require.Contains(t, c.warningsOf(c.versionOf(1)), warning)
	})
	t.Run("in a group", func(t *testing.T) {
		c := newFailedResume(t)
		require.Contains(t, c.warningsOf(PutGroup{Jobs: []*admit.Job{c.versionOf(1).Job}}), warning)
	})
	t.Run("but not of a new version", func(t *testing.T) {
		c := newFailedResume(t)
		require.NotContains(t, c.warningsOf(c.versionOf(3)), warning)
	})
}
