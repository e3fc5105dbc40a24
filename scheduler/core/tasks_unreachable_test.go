package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/ping"
	"github.com/perigee-sched/perigee/scheduler/core/outage"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	onEachHost    = `"instances":6,"limits":{"host":1}`
	replacedEarly = `"unreachable":{"replace_after":"10s"}`
)

var allRacks = []string{"r1", "r2", "r3"}

// newPartitioned returns three racks with a service, of which some are cut off, one after the other.
func newPartitioned(t *testing.T, racks []string, fields ...string) (*storageCluster, []*record.Task) {
	c := newStorageCluster(t, 3)
	c.must(c.service(frontend, 1, fields...))
	tasks := c.ready(frontend)
	for _, rack := range racks {
		c.cutOff(rack, true)
		c.pass(10) // Mesos reports the tasks before the agent
		c.run(1)
	}
	return c, tasks
}

func (c *cluster) countTasks(matches func(*record.Task) bool) (n int) {
	for _, m := range c.records {
		if t, ok := m.(*record.Task); ok && matches(t) {
			n++
		}
	}
	return n
}

func (c *cluster) unconfirmed() int { return c.countTasks((*record.Task).IsUnconfirmedEndpoint) }

func (c *cluster) countStillReady(tasks []*record.Task) int {
	return c.countTasks(func(t *record.Task) bool {
		return t.Ready && slices.ContainsFunc(tasks, func(old *record.Task) bool { return old.Id == t.Id })
	})
}

func TestUnreachable_StaysIfItReturnsWhileItIsWanted(t *testing.T) {
	t.Parallel()
	for name, e := range map[string]struct {
		update    string
		meanwhile func(c *storageCluster, lost *record.Task)
		stay      int
	}{
		"nothing":    {"", func(*storageCluster, *record.Task) {}, 6},
		"stop_first": {`"stop_first":true`, func(*storageCluster, *record.Task) {}, 4},
		"failover":   {"", func(c *storageCluster, _ *record.Task) { c.failOver() }, 6},
		"kill":       {"", func(c *storageCluster, lost *record.Task) { c.must(KillTask{Task: lost.Id}) }, 5},
		"restart": {"", func(c *storageCluster, lost *record.Task) {
			c.must(RestartInstance{Job: frontend, Instance: lost.Instance})
		}, 5},
		"pause": {"", func(c *storageCluster, _ *record.Task) {
			c.must(PauseJob{Job: frontend})
			c.must(ResumeJob{Job: frontend})
		}, 0},
	} {
		c, tasks := newPartitioned(t, []string{"r1"}, onEachHost, replacedEarly, `"update":{`+e.update+`}`)
		c.run(20)
		e.meanwhile(c, tasks[slices.IndexFunc(tasks, func(t *record.Task) bool { return t.Agent == "a0" })])
		c.cutOff("r1", false)
		c.run(30)
		require.Equal(t, e.stay, c.countStillReady(tasks), name)
	}
}

func TestUnreachable_BlocksNoRemoval(t *testing.T) {
	c, _ := newPartitioned(t, allRacks, `"instances":30`, replacedEarly)
	c.run(10)
	require.True(t, c.braked())
	c.submit(RemoveJob{Job: frontend})
	require.Empty(t, c.core.jobByKey)
	require.Nil(t, c.core.unreachable.byAgent["a0"])
}

func TestUnreachable_HoldsNoLimitAndMovesIfItsPlaceIsTaken(t *testing.T) {
	w := newWorld(t)
	const job = "web/prod/site"
	w.play("lead", `put {"job":"`+job+`","kind":"service","instances":2,"limits":{"rack":1},`+replacedEarly+`}`,
		"offer a1 cpus=4 mem=4096 rack=r1", "update abcd-000001 RUNNING", "wait 5s",
		"update abcd-000001 UNREACHABLE by=master", "wait 10s")
	require.Contains(t, w.play("offer a2 cpus=4 mem=4096 rack=r1"), "LAUNCH abcd-000002")
	back := w.play("update abcd-000001 RUNNING by=master")
	require.Contains(t, back, "task.ready abcd-000001")
	require.Contains(t, back, "other tasks have taken its place")
}

func TestOutage_KeepsEndpointsOnlyIfMostAgentsVanish(t *testing.T) {
	c, _ := newPartitioned(t, []string{"r1"}, onEachHost, `"availability":{"min":4}`)
	require.Zero(t, c.unconfirmed(), "one zone of three")
	c.failOver()
	c.cutOff("r2", true)
	require.Equal(t, 4, c.unconfirmed(), "also those of the first zone")
	c.cutOff("r3", true)
	c.cutOff("r1", false)
	require.Equal(t, 4, c.unconfirmed())
	c.cutOff("r2", false)
	require.Zero(t, c.unconfirmed(), "four confirmed instances are enough")
}

func TestOutage_ANewLeaderKnowsThatAgentsAreDisconnected(t *testing.T) {
	c, _ := newPartitioned(t, []string{"r1", "r2"}, onEachHost)
	c.failOver()
	c.must(c.service("other/prod/site", 1, `"instances":3,"limits":{"host":1}`))
	c.run(5)
	summary := c.core.Observe().Pending["other/prod/site"][0].Summary
	require.Contains(t, summary, "disconnected from the Mesos master")
	require.NotContains(t, summary, "no offer")
}

func TestOutage_DropsEndpointsAtTheLimit(t *testing.T) {
	c, _ := newPartitioned(t, allRacks, onEachHost)
	c.pass(outage.Limit - minute)
	require.Equal(t, 6, c.unconfirmed())
	c.pass(minute)
	require.Zero(t, c.unconfirmed())
	require.Nil(t, c.core.cluster.Outage)
}

func TestOutage_DropsAnEndpointThatIsReplaced(t *testing.T) {
	c, _ := newPartitioned(t, []string{"r1", "r2"}, `"instances":6,"limits":{"host":2},"spread":"rack"`, replacedEarly)
	require.Equal(t, 4, c.unconfirmed())
	c.run(20)
	require.Len(t, c.ready(frontend), 4)
	require.Equal(t, 2, c.unconfirmed())
}

func TestOutage_DropsAnEndpointWhoseAddressIsReused(t *testing.T) {
	c, _ := newPartitioned(t, allRacks, onEachHost, `"ports":["http"]`)
	reborn := &clusterAgent{name: "new", rack: "r1", up: true, cpus: 16_000, tasks: map[string]int64{}}
	c.agents, c.hosts[reborn] = append(c.agents, reborn), "a0"
	c.run(1)
	require.Equal(t, 6, c.unconfirmed())
	c.submit(c.service("other/prod/site", 1, `"ports":["http"]`))
	require.Equal(t, 5, c.unconfirmed())
}

func TestOutage_FailsNoDeploy(t *testing.T) {
	t.Parallel()
	for _, size := range []string{onEachHost, `"per_agent":true`} {
		const update = `"update":{"deadline":"30s"}`
		c, _ := newPartitioned(t, allRacks, size, update, replacedEarly)
		c.must(c.service(frontend, 2, size, update, replacedEarly))
		c.run(100)
		require.Equal(t, 6, c.unconfirmed(), size)
		for _, rack := range allRacks {
			c.cutOff(rack, false)
			c.run(20)
		}
		c.run(100)
		require.Equal(t, []uint32{2, 2, 2, 2, 2, 2}, c.servedDeploys(frontend), size)
	}
}

// partitionRacks cuts racks off, or lets them return, and waits for longer than replacedEarly.
func (c *storageCluster) partitionRacks(isCutOff bool, racks ...string) {
	for _, rack := range racks {
		c.cutOff(rack, isCutOff)
		c.pass(10)
		c.run(1)
	}
	for _, a := range c.agents {
		c.reoffer(a)
	}
	c.run(30)
}

func TestOutage_DoesNotCountAgentsThatHaveShutDown(t *testing.T) {
	t.Parallel()
	c := newStorageCluster(t, 5)
	c.must(c.service(frontend, 1, `"instances":10,"limits":{"host":1}`))
	for _, task := range c.ready(frontend) {
		if a := c.agent(task.Agent); a.rack == "r1" || a.rack == "r2" {
			c.waiting = append(c.waiting, Update{Task: task.Id, Agent: a.name, State: MesosGone, Reason: "AGENT_REMOVED"})
		}
	}
	c.rack("r1", false)
	c.rack("r2", false)
	c.partitionRacks(true, "r3")
	require.Zero(t, c.unconfirmed())
}

func TestOutage_KeepsTasksThatWaitForARestartOrADrain(t *testing.T) {
	t.Parallel()
	for _, size := range []string{onEachHost, onEachHost + `,"update":{"stop_first":true}`, `"per_agent":true`} {
		c, _ := newPartitioned(t, allRacks, size)
		c.must(RestartInstance{Job: frontend})
		c.pass(10 * minute)
		require.Equal(t, 6, c.unconfirmed(), size)
	}
	c, tasks := newPartitioned(t, nil, onEachHost, replacedEarly)
	c.do("drain " + tasks[0].Host)
	c.partitionRacks(true, allRacks...)
	require.Equal(t, 6, c.unconfirmed())
}

func TestOutage_KeepsTasksOfADeployThatAddsStopFirst(t *testing.T) {
	t.Parallel()
	c, _ := newPartitioned(t, nil, `"instances":6`, replacedEarly)
	c.partitionRacks(true, allRacks...)
	c.must(c.service(frontend, 2, `"instances":6,"update":{"stop_first":true}`))
	require.Equal(t, 6, c.unconfirmed())
	c.seen = func(Ready) {
		require.LessOrEqual(t, c.countTasks(func(t *record.Task) bool { return t.State == taskRunning }), 6)
	}
	c.partitionRacks(false, allRacks...)
	c.run(200)
	require.Equal(t, []uint32{2, 2, 2, 2, 2, 2}, c.servedDeploys(frontend))
}

func TestOutage_IsNotBlamedOnAPerAgentDeploy(t *testing.T) {
	t.Parallel()
	c, _ := newPartitioned(t, nil, `"per_agent":true`, replacedEarly)
	c.submit(c.service(frontend, 2, `"per_agent":true`, replacedEarly))
	c.run(1)
	c.partitionRacks(true, allRacks...)
	c.partitionRacks(false, allRacks...)
	c.run(200)
	require.Equal(t, []uint32{2, 2, 2, 2, 2, 2}, c.servedDeploys(frontend))
}

func TestOutage_KeepsPerAgentTasksThatACanaryHasNotReached(t *testing.T) {
	t.Parallel()
	const canary = `"per_agent":true,"update":{"strategy":"canary","steps":[{"instances":1,"bake":"1h"}]}`
	c, _ := newPartitioned(t, nil, canary, replacedEarly)
	c.must(c.service(frontend, 2, canary, replacedEarly))
	c.partitionRacks(true, "r2", "r3")
	require.Equal(t, 4, c.unconfirmed())
}

func TestOutage_KeepsTheWithheldSetOfABlueGreenRollback(t *testing.T) {
	t.Parallel()
	const blueGreen = `"instances":6,"update":{"strategy":"blue-green","keep":"5s"}`
	c, _ := newPartitioned(t, nil, blueGreen, replacedEarly)
	c.must(c.service(frontend, 2, blueGreen, replacedEarly))
	c.run(30)
	c.partitionRacks(true, allRacks...)
	c.must(RollBack{Job: frontend})
	c.pass(12 * minute)
	require.NotZero(t, c.core.jobByKey[frontend].rec.Withheld)
}

func TestOutage_ReplacesADeadTaskWhileItsWithheldTaskIsUnreachable(t *testing.T) {
	t.Parallel()
	const blueGreen = `"update":{"strategy":"blue-green","keep":"1h"}`
	c, _ := newPartitioned(t, nil, blueGreen, replacedEarly)
	c.must(c.service(frontend, 2, blueGreen, replacedEarly, `"constraints":["rack = r3"]`))
	serving := c.core.jobByKey[frontend].slot(0).serving().rec
	c.partitionRacks(true, allRacks...)
	c.end(c.agent(serving.Agent), serving.Id, MesosGone)
	c.partitionRacks(false, "r3")
	require.Equal(t, []uint32{2}, c.servedDeploys(frontend))
}

func TestScaleDown_KeepsTheLastEndpointWhileTheOtherIsUnreachable(t *testing.T) {
	t.Parallel()
	c, tasks := newPartitioned(t, nil, `"instances":2,"limits":{"rack":1}`)
	first := tasks[slices.IndexFunc(tasks, func(t *record.Task) bool { return t.Instance == 0 })]
	c.partitionRacks(true, c.agent(first.Agent).rack)
	c.must(ScaleJob{Job: frontend, Instances: 1})
	require.Equal(t, 1, c.countStillReady(tasks))
	c.partitionRacks(false, c.agent(first.Agent).rack)
	require.Equal(t, 1, c.countStillReady(tasks))
	require.Equal(t, first.Id, c.ready(frontend)[0].Id)
}

func TestDeadline_PausesWithoutASubscription(t *testing.T) {
	for name, interrupt := range map[string][]string{
		"master":    {"disconnect", "wait 1h", "connect"},
		"scheduler": {"sleep 1h", "fail over"},
	} {
		w := newWorld(t)
		w.play("lead", `put {"job":"web/prod/site","kind":"service"}`)
		for range 3 {
			require.NotContains(t, w.play("wait 3m")+w.play(interrupt...), "deploy.failed", name)
		}
		require.NotContains(t, w.play("wait 59s"), "deploy.failed", name)
		require.Contains(t, w.play("wait 1s"), "deploy.failed", name)
	}
}

func TestReadyAfter_NeedsAResponseFromTheExecutor(t *testing.T) {
	const id = "abcd-000001"
	w := newWorld(t)
	var pings []int64
	w.seen = func(r Ready) {
		for _, call := range r.Calls {
			if message, ok := call.(MessageExecutor); ok {
				number, _ := ping.Decode(message.Data)
				pings = append(pings, number)
			}
		}
	}
	report := func(pong int64) {
		w.step(Update{Task: id, State: MesosRunning, Source: SourceExecutor,
			Report: &api.Report{Phase: api.PhaseRun, AnswersPings: true, Pong: pong}})
	}
	w.play("lead", `put {"job":"web/prod/site","kind":"service"}`, "offer a1 cpus=4 mem=4096")
	report(0)
	w.play("wait 12s")
	require.Len(t, pings, 4, "after 5, 6, 8 and 12 s")
	report(0)
	require.False(t, w.core.taskByID[id].rec.Ready, "an older update proves nothing")
	report(pings[0])
	require.True(t, w.core.taskByID[id].rec.Ready)
}

func TestCron_WaitsForTheAgentOfARunThatMayHaveEnded(t *testing.T) {
	w := newWorld(t)
	const job = "etl/prod/load"
	w.play("lead", `put {"job":"`+job+`","kind":"cron","schedule":{"cron":"*/10 * * * *"}}`, "wait 10m",
		"offer a1 cpus=4 mem=4096")
	id := w.live(job)[0].Id
	out := w.play("update "+id+" RUNNING", "wait 9m", "update "+id+" UNREACHABLE by=master", "wait 2m",
		"update "+id+" RUNNING by=master", "wait 2s", "update "+id+" FINISHED", "wait 2s")
	require.NotContains(t, out, "run.skipped")
	require.Contains(t, out, "run.active")
}

func TestStopFirst_WaitsForAListThatIsNewerThanItsDeploy(t *testing.T) {
	c := parallelCluster(t, 1)
	const update = `"update":{"stop_first":true}`
	c.must(c.service(frontend, 1, update))
	c.submit(c.service(frontend, 2, update))
	c.pass(maxListWait - 1000)
	require.Len(t, c.ready(frontend), 1, "its agent may have been deactivated")
	c.pass(2000)
	require.Empty(t, c.ready(frontend), "but a master that lists nothing blocks no deploy")
}

func TestKill_IsRepeatedWhenTheAgentReturns(t *testing.T) {
	w := newWorld(t)
	w.play("lead", `put {"job":"web/prod/site","kind":"service"}`, "offer a1 cpus=4 mem=4096", "serve web/prod/site",
		"update abcd-000001 UNREACHABLE by=master", "kill abcd-000001", "wait 3m")
	require.Contains(t, w.play("update abcd-000001 RUNNING by=master"), "KILL Task:abcd-000001")
}

func TestPerAgent_WaitsForTheReportOfAStrayAfterAFailover(t *testing.T) {
	c := newCluster(t, 1)
	c.rack("r1", false)
	c.deploy(`{"job":"ops/prod/logs","kind":"service","per_agent":true}`)
	c.load()
	c.agents[0].up, c.agents[1].up = true, true
	list := c.list()
	list.Agents[0].AllocatedMemory = 100_000
	c.play(Elected{Scheduler: "s2"}, Connecting{}, Subscribed{FrameworkID: "f1"}, list)
	c.pass(2000)
	require.Equal(t, []int{0, 1}, []int{len(c.agents[0].tasks), len(c.agents[1].tasks)})
	c.pass(resendTime)
	require.Len(t, c.agents[0].tasks, 1)
}

// A task that has died unnoticed frees its port, so two unreachable tasks can have the same address.
func TestUnreachableSet_KeepsAllTasksOfAnAddress(t *testing.T) {
	t.Parallel()
	serving := func() *task {
		lost := &task{job: new(job)}
		lost.rec = &record.Task{Agent: "a0", Host: "a0", Ports: []uint32{31000}}
		lost.rec.EditWaits().WasServing = true
		return lost
	}
	u, address, first, second := newUnreachableSet(), hostPort{"a0", 31000}, serving(), serving()
	u.add(first)
	u.add(second)
	require.Len(t, u.byAddress[address], 2)
	u.remove(second)
	require.Len(t, u.byAddress[address], 1)
	require.Same(t, first, u.byAddress[address][0])
	u.remove(first)
	require.Empty(t, u.byAddress)
}
