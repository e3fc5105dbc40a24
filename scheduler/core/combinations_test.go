package core

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests combine features that are each tested elsewhere.

const (
	frontend    = "shop/prod/frontend"
	tenPorts    = `"ports":["a","b","c","d","e","f","g","h","i","j"]`
	indexVolume = `{"name":"index","path":"index","size":"1GiB"}`
)

func TestLimits_CountTasksThatAreOlderThanTheLimit(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.put("batch", frontend, 1))
	c.must(StartRuns{Job: frontend, Runs: make([]NewRun, 1)})
	c.must(c.put("batch", frontend, 1, `"limits":{"rack":2}`))
	c.must(StartRuns{Job: frontend, Runs: make([]NewRun, 2)})
	require.Equal(t, 2, len(c.agents[0].tasks)+len(c.agents[1].tasks))
}

func TestApart_ANewLeaderKnowsTheRacksBeforeAgentsAreListed(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, onFirst))
	c.must(c.service(replica, 1, `"apart":{"`+database+`":"rack"}`))
	c.agents[0].up = false
	c.failOver()
	c.pass(5000)
	require.Empty(t, c.agents[1].tasks)
}

func TestUnreachable_NeverEndsWhenTheAgentHasANewID(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst, `"unreachable":{"never":true}`))
	c.cutOff("r1", true)
	c.agents[1].up = true
	c.run(400)
	require.Equal(t, taskUnreachable, c.core.jobByKey[frontend].slot(0).newest().rec.State)

	*c.agents[0] = clusterAgent{name: "new", rack: "r1", up: true, cpus: 16_000, tasks: map[string]int64{}}
	c.run(20)
	require.Len(t, c.ready(frontend), 1)
}

// requireKept checks that an operation stops no serving task of a job.
func (c *storageCluster) requireKept(job string, op Op) {
	c.t.Helper()
	ids := func() (all []string) {
		for _, t := range c.ready(job) {
			all = append(all, t.Id)
		}
		return all
	}
	before := ids()
	require.NotEmpty(c.t, before)
	c.must(op)
	require.Equal(c.t, before, ids())
}

func TestStopFirst_ARestartAfterAFailedDeployChecksThatSpec(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, stopsFirst))
	c.must(c.service(frontend, 500, `"update":{"stop_first":true,"deadline":"1m","on_failure":"stop"}`))
	c.run(60)
	c.requireKept(frontend, RestartInstance{Job: frontend})
}

func TestStopFirst_CountsOnlyVictimsThatTheirJobCanSpare(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 7, onFirst, `"instances":3,"availability":{"min":2}`))
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.requireKept(frontend, c.service(frontend, 5, onFirst, stopsFirst))
}

func TestStopFirst_CountsPortsWithoutAnOffer(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(replica, 0.01, onFirst, tenPorts, `"instances":100`))
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.stopOffers()
	c.requireKept(frontend, c.service(frontend, 1, onFirst, stopsFirst, tenPorts))
}

func TestStopFirst_ASiblingMayHaveTheFixedPort(t *testing.T) {
	c, pair := parallelCluster(t, 1), withData+`,"instances":2,`+onFirst
	c.must(c.service(database, 1, pair, `"ports":["db"]`))
	taken := strings.Replace(fixedPort, "31432", fmt.Sprint(c.ready(database)[1].Ports[0]), 1)
	c.requireKept(database, c.service(database, 1, pair, taken))
}

func TestPerAgent_DoesNotRestartASpecWithVolumes(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, `"instances":2`))
	c.must(PauseJob{Job: database})
	op := c.service(database, 1, `"per_agent":true`, canary)
	op.Resume = true
	c.must(op)
	require.NotEmpty(t, c.ready(database))
	for _, task := range c.core.taskByID {
		require.False(t, task.rec.Pin != "" && task.class.isStateful(), "it may be pinned to two agents")
	}
}

func TestVolumes_ARestoreKeepsDataBesideAnotherName(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(PauseJob{Job: database})
	c.backup = maps.Clone(c.records)
	c.must(RemoveJob{Job: database})
	c.must(c.service(database, 1, `"volumes":[`+indexVolume+`],"constraints":["host = a1"]`))
	c.must(RemoveJob{Job: database})

	c.restore("rest")
	c.run(310)
	c.must(ResumeJob{Job: database})
	c.requireVolumes(firstInUse, "0 index orphaned 1GiB")
}

func TestVolumes_ARestorePrefersDataToAVolumeThatWasNeverCreated(t *testing.T) {
	c := parallelCluster(t, 1)
	c.drops = func(VolumeOperation) bool { return true }
	c.must(c.service(database, 1, withData))
	c.backup = maps.Clone(c.records)
	c.must(RemoveJob{Job: database})
	c.drops, c.now = nil, c.now-60*minute
	c.failOver()
	c.must(c.service(database, 1, withData))
	c.must(PauseJob{Job: database})
	used := c.volumes()[0].Id

	c.restore("rest")
	c.run(330)
	c.requireVolumes(firstInUse)
	require.Equal(t, used, c.volumes()[0].Id)
}

func TestDrain_ABatchWaitsForABrokenInstanceOnlyInProduction(t *testing.T) {
	t.Parallel()
	for job, waits := range map[string]bool{database: true, toy: false} {
		c := newStorageCluster(t, 1)
		c.must(c.service(job, 1, withData, `"instances":2,"limits":{"host":1}`))
		c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1, DrainTimeout: minute})
		c.run(90)
		c.fails = func(uint32) bool { return true }
		c.submit(ReleaseAgents{Hosts: []string{"a0"}})
		require.True(t, c.core.holds.byHost["a1"].rec.Waits, "it gets time to recover")
		c.run(90)
		require.Equal(t, waits, c.core.holds.byHost["a1"].rec.Waits, job)
	}
}

func TestPreempt_NotWherePortsAreMissing(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(replica, 0.01, onFirst, tenPorts, `"instances":100`))
	c.must(c.service(toy, 13, onFirst, stopsFirst))
	c.stopOffers()
	c.must(c.service(frontend, 5, onFirst, tenPorts))
	c.run(90)
	require.Len(t, c.ready(toy), 1)
}

// stopOffers takes back all offers, and makes Mesos ignore further calls.
func (c *storageCluster) stopOffers() {
	c.intercept = func(Call) {}
	for _, a := range c.agents {
		c.play(Rescinded{a.offer})
	}
}

func TestStopFirst_DoesNotCountOnAnAgentThatIsNotListed(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.stopOffers()
	c.agents[0].up = false
	c.run(1)
	c.requireKept(frontend, RestartInstance{Job: frontend})
}

func TestStopFirst_ATaskIsNotNearItself(t *testing.T) {
	c, pair := parallelCluster(t, 1), stopsFirst+`,"instances":2,"limits":{"host":1}`
	c.must(c.service(frontend, 1, pair))
	c.requireKept(frontend, c.service(frontend, 1, pair, `"near":{"`+frontend+`":"host"}`))
}

func TestRollback_OfAnInstanceWithTasksOfTwoOtherDeploys(t *testing.T) {
	c := parallelCluster(t, 1)
	const pair = onFirst + `,"instances":2`
	c.must(c.service(frontend, 1, pair))
	c.must(c.service(frontend, 2, pair, canary))
	c.must(c.service(frontend, 10, pair, `"update":{"strategy":"blue-green"}`))
	c.must(SteerDeploy{Job: frontend, Action: SteerCancel})
	require.EqualValues(t, 1, c.ready(frontend)[0].Deploy)
}
