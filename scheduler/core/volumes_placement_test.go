package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	withData  = `"volumes":[` + dataVolume + `]`
	onFirst   = `"constraints":["host = a0"]`
	fixedPort = `"ports":["db"],"port_mappings":{"db":{"host":31432}}`
	replica   = "shop/prod/replica"
	toy       = "toy/devel/db"
)

func parallelCluster(t *testing.T, racks int) *storageCluster {
	t.Parallel()
	c := newStorageCluster(t, racks)
	c.core.cfg.PreemptAfter, c.core.placer.Preempts = minute, true
	return c
}

func (c *cluster) put(kind, job string, cpus float64, fields ...string) PutJob {
	fields = append(fields, fmt.Sprintf(`"job":%q,"kind":%q,"resources":{"cpus":%v,"memory":"1GiB"}`, job, kind, cpus))
	return PutJob{Supersede: true, Job: c.job([]byte("{" + strings.Join(fields, ",") + "}"))}
}

func (c *cluster) service(job string, cpus float64, fields ...string) PutJob {
	return c.put("service", job, cpus, append(fields, `"ready":{"after":"2s"}`)...)
}

// ready returns the serving tasks of a job, by instance.
func (c *cluster) ready(job string) (all []*record.Task) {
	for _, s := range c.core.jobByKey[job].slots {
		if t := s.serving(); t != nil {
			all = append(all, t.rec)
		}
	}
	return all
}

func (c *cluster) jobRecord(job string) *record.Job { return c.core.jobByKey[job].rec }

func TestReservations_CountWhetherOrNotTheirTasksRun(t *testing.T) {
	t.Parallel()
	for name, fields := range map[string][2]string{
		"apart":      {withData, withData + `,"apart":{"` + database + `":"host"}`},
		"repelled":   {withData + `,"apart":{"` + replica + `":"host"}`, `"instances":1`},
		"fixed port": {withData + "," + fixedPort, withData + "," + fixedPort},
	} {
		for _, when := range []string{"at once", "paused", "after a failover"} {
			t.Run(name+" "+when, func(t *testing.T) {
				c, prefer := parallelCluster(t, 1), `"prefer":["host = a0"]`
				c.submit(c.service(database, 1, fields[0], prefer))
				if when != "at once" {
					c.run(20)
					c.must(PauseJob{Job: database})
				}
				if when == "after a failover" {
					c.failOver()
				}
				c.must(c.service(replica, 1, fields[1], prefer))
				c.must(ResumeJob{Job: database})
				require.NotEqual(t, c.ready(database)[0].Host, c.ready(replica)[0].Host)
			})
		}
	}
}

func TestReservations_PreemptToBeCreatedAndToGrow(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service("lab/devel/small", 4, onFirst))
	c.must(c.service("lab/devel/large", 11, onFirst))
	for _, cpus := range []float64{2, 8} {
		c.must(c.service(database, cpus, withData, onFirst))
		c.run(70)
		require.EqualValues(t, cpus*1000, c.ready(database)[0].Cpus)
	}
	require.Empty(t, c.ready("lab/devel/large"))
}

func TestReservations_PreemptNothingWhereStaticReservationsLeaveNoRoom(t *testing.T) {
	c := parallelCluster(t, 1)
	c.static = placement.Amounts{CPUs: 12_000}
	c.must(c.service("lab/devel/large", 11, onFirst))
	c.run(5)
	before := c.ready("lab/devel/large")[0].Id
	c.must(c.service(database, 8, withData, onFirst))
	c.run(200)
	require.Empty(t, c.ready(database))
	require.Len(t, c.ready("lab/devel/large"), 1)
	require.Equal(t, before, c.ready("lab/devel/large")[0].Id)
}

func TestReservations_PreemptWhereTheSpreadNeedsIt(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service("lab/devel/large", 15, onFirst))
	c.must(c.service(database, 2, withData, `"instances":2,"spread":"host"`))
	c.run(70)
	require.NotEqual(t, c.ready(database)[0].Host, c.ready(database)[1].Host)
}

func TestReservations_OutsideProductionYield(t *testing.T) {
	t.Parallel()
	for name, occupy := range map[string]func(*storageCluster){
		"running": func(c *storageCluster) { c.must(c.service(toy, 14, withData, onFirst)) },
		"growing": func(c *storageCluster) {
			c.must(c.service(toy, 1, withData, onFirst))
			c.must(c.service("lab/devel/large", 14, onFirst))
			c.submit(c.service(toy, 14, withData, onFirst))
		},
		"crash-looping": func(c *storageCluster) {
			c.fails = func(uint32) bool { return true }
			c.must(c.service(toy, 14, withData, onFirst, `"restart":{"min":"1h","max":"1h"}`))
			c.fails = func(uint32) bool { return false }
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			occupy(c)
			c.must(c.service(replica, 12, onFirst))
			c.run(50)
			require.Len(t, c.ready(replica), 1)
			require.Equal(t, api.VolumeReady, c.volumes()[0].Status())
		})
	}
}

func TestReservations_OutsideProductionKeepOnlyTheirDiskWhileIdle(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 1, withData, fixedPort, onFirst))
	c.must(PauseJob{Job: toy})
	c.requireVolumes("0 data ready 10GiB")
	c.must(c.service(replica, 1, fixedPort, onFirst))
	require.Len(t, c.ready(replica), 1)

	c.must(ResumeJob{Job: toy})
	o := c.core.Observe()
	require.Contains(t, o.Pending[toy][0].Summary, "has assigned 31432 to a job of another team or stage")
	require.Equal(t, []api.Holder{{Job: replica, Host: "a0", Holds: "port 31432"}}, o.Holders[DeployOf{toy, 1}])
	c.must(RemoveJob{Job: replica})
	c.requireVolumes(firstInUse)
}

func TestReservations_WaitForAFrozenAgentWithinABound(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[int64]string{60: "1/1", 600: "2/0"} {
		c := newStorageCluster(t, 2)
		c.submit(HoldAgents{Hosts: []string{"a1", "a3"}, Until: c.now + seconds*1000})
		c.must(c.service(database, 1, withData, `"instances":2,"spread":"rack"`))
		require.Contains(t, c.pendingReason(), "waits up to 5m for a1")
		c.run(310)
		require.Equal(t, want, c.racks(database))
		if want == "2/0" {
			require.Contains(t, c.jobRecord(database).Misplaced, "the spread is uneven: rack r1 has 2 instances")
			c.run(300)
			c.must(AbandonVolume{ID: c.volumes()[1].Id})
		}
		require.Empty(t, c.jobRecord(database).Misplaced)
	}
}

func TestReservations_WaitForAnIdleAgentThatTheMasterHasLost(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		before, after int // seconds that the rack is away, before and after the deploy
		racks         string
	}{
		"returns soon":  {60, 60, "1/1"},
		"returns late":  {60, 310, "2/0"},
		"left long ago": {15 * 60, 0, "2/0"},
	} {
		c := newStorageCluster(t, 2)
		c.rack("r2", false)
		c.run(test.before)
		c.must(c.service(database, 1, withData, `"instances":2,"spread":"rack"`))
		c.run(test.after)
		c.rack("r2", true)
		c.handle(Revive{})
		c.run(30)
		require.Equal(t, test.racks, c.racks(database), name)
		require.Equal(t, test.racks == "2/0", c.jobRecord(database).Misplaced != "", name)
	}
}

func TestReservations_AnAgentWithoutAnOfferIsNotCalledBusy(t *testing.T) {
	c := newStorageCluster(t, 2)
	c.intercept = func(call Call) {
		c.handle(call)
		c.waiting = slices.DeleteFunc(c.waiting, func(in Input) bool {
			o, isOffer := in.(Offers)
			return isOffer && c.agent(o.Offers[0].Agent).rack == "r2"
		})
	}
	c.must(c.service(database, 1, withData, `"instances":2,"spread":"rack"`))
	require.Contains(t, c.pendingReason(), "better but is not on offer from Mesos")
}

func TestReservations_AnOrphanOfAnotherNamePinsNothing(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(RemoveJob{Job: database})
	c.must(c.service(database, 1, `"volumes":[`+mountVolume+`],"constraints":["host = a1"]`))
	require.Equal(t, "a1", c.ready(database)[0].Host)
}

func TestReservations_RespectMaxRunningAndOlderDeploysDoNotRun(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.put("batch", database, 1, `"max_running":1`))
	c.must(StartRuns{Job: database, Runs: make([]NewRun, 2)})
	c.must(c.put("batch", database, 1, withData))
	require.Equal(t, 1, c.core.running)
	first := c.core.jobByKey[database].runs.first.task.rec
	c.end(c.agent(first.Agent), first.Id, MesosFinished)
	c.run(10)
	c.requireVolumes(firstInUse)
	require.Contains(t, c.try(StartRuns{Job: database, Runs: []NewRun{{Deploy: 1}}}), "lacks the persistent volume data")
}

func TestReservations_OutlastTheRollbackOfAGroup(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1))
	c.must(PutGroup{Jobs: []*admit.Job{
		c.service(database, 1, withData).Job, c.service(replica, 99, `"update":{"deadline":"10s"}`).Job}})
	c.run(30)
	require.NotContains(t, c.core.jobByKey, replica)
	c.requireVolumes(firstInUse)
}

func TestQuotas_LimitPorts(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(SetQuota{Team: "toy", Other: &record.Allowance{Ports: new(int64(3))}})
	c.must(c.service(toy, 1, `"ports":["a","b"]`))
	require.Contains(t, c.try(ScaleJob{Job: toy, Instances: 2}), "2 of 3 ports are used, and this needs 2")
	c.must(c.put("batch", "toy/devel/test", 1, `"ports":["a"]`))
	c.must(StartRuns{Job: "toy/devel/test", Runs: make([]NewRun, 2)})
	require.Equal(t, 2, c.core.running)
}

func TestQuotas_SayThatAwaitedVolumesCount(t *testing.T) {
	c := parallelCluster(t, 1)
	disk := placement.SizeOf(api.Volume{Size: 25 * api.GiB})
	c.must(SetQuota{Team: "shop", Production: &record.Allowance{Disk: &disk}})
	c.must(c.service(database, 1, withData, twoOfThem))
	c.must(PauseJob{Job: database})
	for _, v := range c.volumes() {
		c.must(AbandonVolume{ID: v.Id})
	}
	c.must(ResumeJob{Job: database})
	const used, orphans = "20GiB of 25GiB disk are used, ", "; orphaned volumes count too, and have 20GiB"
	require.Contains(t, c.pendingReason(), used+"10GiB are promised to other instances, and this needs 10GiB"+orphans)
	require.Regexp(t, used+"20GiB are promised.*"+orphans, c.try(c.service(replica, 1, withData)))
}

func TestReservations_APauseDoesNotBypassNewRules(t *testing.T) {
	t.Parallel()
	for reason, rule := range map[string]string{
		"at most 1 per host":           onePerHost,
		"must not be on the same host": `"apart":{"` + replica + `":"host"}`,
		"must be on the same host":     `"near":{"` + frontend + `":"host"}`,
	} {
		t.Run(reason, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(replica, 1, onFirst))
			c.must(c.service(database, 1, withData, onFirst, twoOfThem))
			c.must(PauseJob{Job: database})
			c.must(c.service(database, 1, withData, twoOfThem, rule, `"update":{"batch":"100%","deadline":"1m"}`))
			c.must(ResumeJob{Job: database})
			require.Empty(t, c.ready(database))
			c.failOver()
			c.run(120)
			d := c.core.jobByKey[database].deploy(2).rec
			require.Equal(t, deployRolledBack, d.State)
			require.Contains(t, d.Reason, reason)
			require.Len(t, c.ready(database), 2)
		})
	}
}
