package core

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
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

func TestStopFirst_ARestartAfterAFailedDeployStaysOnItsSpec(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, stopsFirst))
	c.must(c.service(frontend, 500, `"update":{"stop_first":true,"deadline":"1m","on_failure":"stop"}`))
	c.run(60)
	old := c.ready(frontend)[0]
	c.must(RestartInstance{Job: frontend})
	require.Len(t, c.ready(frontend), 1)
	require.NotEqual(t, old.Id, c.ready(frontend)[0].Id)
	require.Equal(t, old.Deploy, c.ready(frontend)[0].Deploy)
}

func TestStopFirst_DoesNotCountOnVictimsInProduction(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(replica, 7, onFirst, `"instances":3,"availability":{"min":2},"priority":-1`))
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.requireKept(frontend, c.service(frontend, 5, onFirst, stopsFirst))
}

func TestPreempt_AvailabilityOutsideProductionIsBestEffort(t *testing.T) {
	const spared = "toy/devel/web"
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 7, onFirst, `"availability":{"min":"100%"}`))
	c.must(c.service(spared, 8, onFirst, stopsFirst))
	for _, want := range [][]int{{1, 1, 0}, {2, 0, 0}} {
		c.must(c.service(frontend, 7.5, onFirst, fmt.Sprint(`"instances":`, want[0])))
		c.run(70)
		require.Equal(t, want, []int{len(c.ready(frontend)), len(c.ready(toy)), len(c.ready(spared))})
	}
}

func TestStopFirst_AnInstanceOnAnAbsentAgentIsUnavailable(t *testing.T) {
	t.Parallel()
	for i := range 3 {
		c := newStorageCluster(t, 2)
		c.must(c.service(database, 1, quorum))
		first, absent := c.ready(database)[0], c.agent(c.ready(database)[2].Agent)
		absent.up = false
		c.run(1)
		c.requireKept(database, []Op{c.service(database, 0.5, quorum), RestartInstance{Job: database},
			HoldAgents{Hosts: []string{first.Host}, Drain: true}}[i])
		absent.up = true
		c.run(20)
		require.NotEqual(t, first.Id, c.ready(database)[0].Id)
	}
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
		require.True(t, c.waitsForTurn("a1"), "it gets time to recover")
		c.run(90)
		require.Equal(t, waits, c.waitsForTurn("a1"), job)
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

func TestDrain_AMachineThatIsDrainedAnewStillCountsForItsBatch(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1, DrainTimeout: 1000})
	c.must(HoldAgents{Hosts: []string{"a0"}, Drain: true})
	require.True(t, c.waitsForTurn("a1"))
}

func TestVolumes_HoldANewFixedPortWhileTheirAgentIsAway(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(PauseJob{Job: database})
	c.agents[0].up = false
	c.failOver()
	c.must(c.service(database, 1, withData, fixedPort))
	require.Equal(t, []uint32{31432}, c.volumes()[0].Ports)
}

func TestHold_ForPorts(t *testing.T) {
	const small, large = "ci/devel/small", "lab/devel/large"
	c := parallelCluster(t, 1)
	c.must(c.put("batch", small, 0.1, onFirst, `"ports":["a","b","c","d","e"]`))
	c.must(c.put("batch", large, 0.1, onFirst, tenPorts))
	c.stopOffers()
	offerFivePorts := func(first uint32) {
		c.play(Offers{[]placement.Offer{{ID: fmt.Sprint("ports", first), Agent: "a0", Host: "a0",
			Free: c.describe(c.agents[0]).Total, Ports: []placement.PortRange{{First: first, Last: first + 4}}}}})
	}
	c.submit(StartRuns{Job: large, Runs: make([]NewRun, 1)})
	c.submit(StartRuns{Job: small, Runs: make([]NewRun, 1)})
	offerFivePorts(31000)
	offerFivePorts(31005)
	c.run(12)
	c.submit(StartRuns{Job: small, Runs: make([]NewRun, 1)})
	require.Equal(t, 1, c.core.jobByKey[small].siblings.Len())
}

func TestRestore_ATaskIsReadyOnlyOnceItsBalancerHasItAgain(t *testing.T) {
	c := parallelCluster(t, 1)
	c.core.cfg.Balancer = true
	c.must(c.service(frontend, 1, `"ports":["http"],"balancer":{"groups":["main"],"path":"/"}`,
		`"announce":{"serverset":"zk://zk:2181/site"}`))
	confirm := func() {
		c.play(UpstreamsChanged{Job: frontend, Request: c.core.jobByKey[frontend].upstreams.rec.Change.Id, Done: true})
	}
	confirm()
	c.backup = maps.Clone(c.records)
	c.restore("rest")
	c.play(Announced{Tasks: []string{c.core.jobByKey[frontend].slot(0).newest().rec.Id}})
	require.Empty(t, c.ready(frontend))
	confirm()
	require.Len(t, c.ready(frontend), 1)
}

func TestStopFirst_AsksForAFreshListBeforeItStopsAMember(t *testing.T) {
	t.Parallel()
	for _, drains := range []bool{false, true} {
		c := newStorageCluster(t, 2)
		c.must(c.service(database, 1, quorum))
		var calls []Call
		c.seen = func(r Ready) { calls = append(calls, r.Calls...) }
		first := c.ready(database)[0]
		c.pass(10_000)
		c.submit(map[bool]Op{false: RestartInstance{Job: database},
			true: HoldAgents{Hosts: []string{first.Host}, Drain: true}}[drains])
		c.pass(5_000)
		require.Contains(t, calls, ListAgents{})
		require.Equal(t, first.Id, c.ready(database)[0].Id)
		c.run(1)
		require.NotEqual(t, first.Id, c.ready(database)[0].Id)
	}
}

func TestStopFirst_CountsAVictimOnceWhenItIsAlreadyOnOffer(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(replica, 8, onFirst))
	c.must(c.service(toy, 6, onFirst))
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.agents[0].used -= 6_000 // its last update is late
	c.requireKept(frontend, c.service(frontend, 10, onFirst, stopsFirst))
}

func TestRebalance_ResumesWhenAJobThatItIsApartFromLeaves(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, onFirst))
	c.must(c.service(frontend, 1, `"instances":2,"spread":"rack"`, `"apart":{"`+database+`":"rack"}`))
	c.run(60)
	require.Equal(t, "2/0", c.racks(frontend))

	c.must(ScaleJob{Job: database})
	c.run(200)
	require.Equal(t, "1/1", c.racks(frontend))
}

func TestPreempt_SparesTheJobThatItMustBeNear(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 10))
	before := c.ready(toy)
	c.must(c.service(frontend, 10, `"near":{"`+toy+`":"host"}`))
	c.run(70)
	require.Equal(t, before, c.ready(toy))
}

func TestRebalance_ResumesAfterADisconnection(t *testing.T) {
	c := parallelCluster(t, 2)
	c.rack("r2", false)
	c.must(c.service(frontend, 1, `"instances":2,"spread":"rack"`))
	c.rack("r2", true)
	c.step(Disconnected{Reason: "test"})
	c.now += minute
	c.step()
	require.Equal(t, "2/0", c.racks(frontend))

	c.play(Subscribed{FrameworkID: "f1", Master: "m1:5050"}, c.list())
	c.run(60)
	require.Equal(t, "1/1", c.racks(frontend))
}

func TestPreempt_SoonAfterAStopThatCountedOnIt(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 10, onFirst))
	c.must(c.service(frontend, 1, onFirst, stopsFirst))
	c.must(c.service(frontend, 10, onFirst, stopsFirst))
	c.run(15)
	require.Len(t, c.ready(frontend), 1)
	require.Empty(t, c.ready(toy))
}

func TestPreempt_NotForACommandOnAVolume(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, onFirst, withData))
	c.must(c.service(toy, 10, onFirst))
	c.must(PauseJob{Job: database})
	c.must(c.execOnFirst(10))
	c.run(90)
	require.Len(t, c.ready(toy), 1)
}

func TestKept_AfterTheClockWasSetBack(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 10, onFirst, stopsFirst))
	c.must(RestartInstance{Job: frontend})
	c.core.jobByKey[frontend].slot(0).ended[0].rec.ReadyAt += 60 * minute
	c.must(c.service(replica, 10, onFirst))
	c.must(RestartInstance{Job: frontend})
	require.Len(t, c.ready(frontend), 1)
}

func TestPreempt_TheClaimOutlastsARebootOfItsAgent(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 10, onFirst, `"stop":{"drain":"2m"},"priority":10`))
	c.must(c.service(frontend, 10, onFirst))
	c.run(50)
	a := c.agents[0]
	a.up = false
	c.play(Rescinded{a.offer})
	c.end(a, sortedKeys(a.tasks)[0], MesosKilled)
	c.run(2)
	a.up = true
	c.reoffer(a)
	c.run(2)
	require.Len(t, c.ready(frontend), 1)
}

func TestPreempt_NotWhileTheOldTaskMakesRoom(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(toy, 7, onFirst))
	c.must(c.service(frontend, 7, onFirst, `"stop":{"drain":"10s"}`))
	c.requireKept(toy, c.service(frontend, 6, onFirst, `"update":{"max_unavailable":1}`))
	require.EqualValues(t, 2, c.ready(frontend)[0].Deploy)
}

func TestPerAgent_AStoppedInstanceIsUnavailableDespiteAFailedAttempt(t *testing.T) {
	c, perAgent := parallelCluster(t, 1), `"per_agent":true,"stop":{"drain":"2s"},`+stopsFirst
	c.must(c.service(frontend, 1, perAgent))
	c.submit(RestartInstance{Job: frontend, Instance: 1})
	c.submit(c.service(frontend, 2, perAgent))
	c.fails = func(uint32) bool { return true }
	c.pass(2_500)
	require.Len(t, c.ready(frontend), 1)
	c.fails = func(deploy uint32) bool { return deploy == 1 }
	c.run(200)
	require.Len(t, c.ready(frontend), 2, "a crash loop does not block the deploy")
}

func TestStopFirst_DoesNotCountOnBeingNearAStoppingTask(t *testing.T) {
	t.Parallel()
	for _, attribute := range []string{"host", "rack"} {
		c := newStorageCluster(t, 1)
		c.must(c.service(database, 1, `"stop":{"drain":"10s"}`))
		c.must(c.service(frontend, 1, stopsFirst, fmt.Sprintf(`"near":{%q:%q}`, database, attribute)))
		c.submit(ScaleJob{Job: database})
		c.requireKept(frontend, RestartInstance{Job: frontend})
	}
}

func TestRebalance_WithinAMinimumShare(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(HoldAgents{Hosts: []string{"a3"}})
	c.must(c.service(frontend, 1, `"instances":3,"spread":"host","min_share":{"rack = r2":2}`))
	require.Len(t, c.agents[1].tasks, 2)
	c.must(ReleaseAgents{Hosts: []string{"a3"}})
	c.run(60)
	require.Len(t, c.agents[3].tasks, 1)
}

func TestVolumes_OneThatWasNeverCreatedFollowsTheData(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, onFirst))
	c.must(RemoveJob{Job: database})
	c.drops = func(op VolumeOperation) bool { return op.Kind == Create }
	c.must(c.service(database, 1, `"volumes":[`+indexVolume+`],"constraints":["host = a1"]`))
	c.drops = nil
	c.must(c.service(database, 1, `"volumes":[`+indexVolume+","+dataOf("10GiB")+"]"))
	c.run(120)
	require.Len(t, c.ready(database), 1)
}

func TestNear_AReservationCountsWhileItsAgentIsAway(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(database, 1, withData, `"prefer":["host = a0"],"near":{"`+database+`":"host"}`))
	c.must(HoldAgents{Hosts: []string{"a1"}})
	c.rack("r1", false)
	c.must(ScaleJob{Job: database, Instances: 2})
	c.run(310)
	require.Len(t, c.volumes(), 1)
}

func TestPool_IsReleasedWhileAQuarantineHoldsTheWorkflow(t *testing.T) {
	w := newBudgetWorld(t, 100)
	w.must(SetPool{Name: "a/db", Slots: 1})
	w.deploy("a/prod/report", "batch", object{})
	w.do(`put {"job":"a/prod/flow","kind":"workflow","tasks":{"report":{"run":"a/prod/report","needs":["load"]},` +
		`"load":{"pool":"db","command":"load","resources":{"cpus":1,"memory":"64MiB"}}}}`)
	w.start("a/prod/flow", 1)
	w.must(Quarantine{Owner: Owner{api.QuarantineJob, "a/prod/report"}, Reason: "a test"})
	w.do("fail over")
	require.Equal(t, 1, w.core.pools.get("a/db").used)
	w.end("a/prod/flow--load", []string{"FINISHED"})
	require.Zero(t, w.core.pools.get("a/db").used)
}
