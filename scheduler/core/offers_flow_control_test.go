package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// slowCluster is a cluster whose master handles calls only when a test lets it.
type slowCluster struct {
	*cluster
	queue []Call
}

func newSlowCluster(t *testing.T, window int) *slowCluster {
	c := &slowCluster{cluster: newCluster(t, 4)}
	c.core.cfg.MaxPending = 10_000
	c.intercept = func(call Call) { c.queue = append(c.queue, call) }
	c.play(Connecting{}, Subscribed{FrameworkID: "f1", Master: "m1:5050", Window: window}, c.list())
	return c
}

// respond handles the queued calls after ms, and returns their load. Meanwhile it reports as the driver does.
func (c *slowCluster) respond(ms int64) (load CallLoad) {
	calls := c.queue
	c.queue = nil
	for waited := int64(1000); waited <= ms; waited += 1000 {
		c.pass(1000)
		c.play(Responded{Took: waited})
	}
	c.pass(ms % 1000)
	for _, call := range calls {
		c.react(call)
		load = load.Plus(LoadOf(call))
	}
	c.play(Responded{Load: load, Took: ms})
	return load
}

func (c *slowCluster) respondTimes(n int, ms int64) (launches []int) {
	for range n {
		launches = append(launches, c.respond(ms).Launches)
	}
	return launches
}

func (c *slowCluster) service(job string, instances int, more string) {
	c.deploy(fmt.Sprintf(`{"job":%q,"kind":"service","instances":%d,"resources":{"cpus":0.1,"memory":"64MiB"},`+
		`"ready":{"after":"0s"},"stop":{"drain":"0s"}%s}`, job, instances, more))
}

// queuedByJob counts the launches and kills that the master has yet to handle.
func (c *slowCluster) queuedByJob() map[string]int {
	counts := map[string]int{}
	for _, call := range c.queue {
		switch call := call.(type) {
		case Accept:
			for _, l := range call.Launches {
				counts[c.core.taskByID[l.Task].rec.Job]++
			}
		case Kill:
			counts[c.core.taskByID[call.Task].rec.Job]++
		}
	}
	return counts
}

func (c *slowCluster) deployState(job string) record.DeployState {
	return c.records[record.DeployKey(job, 1)].(*record.Deploy).State
}

func TestWindow_FollowsTheResponseTime(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.service("web/prod/site", 400, "")
	require.Equal(t, []int{0, 16, 32}, c.respondTimes(3, 10), "it doubles")
	require.Equal(t, []int{64, 64}, c.respondTimes(2, 400), "it stays near the target")
	require.Equal(t, []int{64, 16, 4, 2, 2}, c.respondTimes(5, 2000), "it shrinks to an eighth of its initial size")
	require.Equal(t, "waits for the Mesos master, which takes 2s to respond, and gets at most 2 launches at a time, "+
		"production first", c.core.Observe().Pending["web/prod/site"][0].Summary)
	require.Equal(t, []int{2, 4, 8, 16, 32, 64}, c.respondTimes(6, 10))
	c.respondTimes(3, 10)
	c.pass(windowExpiry)
	flow := c.core.Observe().Flow
	require.Equal(t, 16, flow.Window.Launches, "an unused window loses its growth")
	require.Empty(t, flow.SlowReason())
}

func TestWindow_HasAMaximum(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 1)
	c.service("web/prod/site", 200, "")
	require.Equal(t, []int{0, 1, 2, 4, 8, 16, 32, 32}, c.respondTimes(8, 10))
}

func TestWindow_ProductionStartsFirst(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.service("web/devel/site", 100, "")
	c.service("web/prod/site", 100, "")
	c.respondTimes(3, 400)
	require.Equal(t, map[string]int{"web/prod/site": 14, "web/devel/site": 2}, c.queuedByJob())
	c.service("ann/devel/one", 1, "")
	c.respond(400)
	require.Equal(t, 1, c.queuedByJob()["ann/devel/one"], "a single task does not wait for all others")
}

func TestWindow_KillsTakeTurns(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 8)
	c.service("web/prod/large", 60, "")
	c.service("web/prod/small", 3, "")
	c.respondTimes(6, 10)
	c.submit(ScaleJob{Job: "web/prod/large"})
	c.submit(ScaleJob{Job: "web/prod/small"})
	require.Equal(t, map[string]int{"web/prod/large": 8}, c.queuedByJob())
	c.submit(KillTask{Task: c.core.mesos.kills.byJob[c.core.jobByKey["web/prod/small"]][2].task.rec.Id})
	require.Equal(t, 1, c.queuedByJob()["web/prod/small"], "a user's kill bypasses the window")
	kills := c.respond(400).Kills
	require.Equal(t, map[string]int{"web/prod/large": 6, "web/prod/small": 2}, c.queuedByJob())
	for c.core.running > 0 {
		n := c.respond(10).Kills
		require.Positive(t, n)
		kills += n
	}
	require.Equal(t, 63, kills)
}

func TestStall_DoesNotRepeatKills(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, InitialWindow)
	c.service("web/prod/site", 2, "")
	c.respondTimes(3, 10)
	c.submit(ScaleJob{Job: "web/prod/site"})
	require.Equal(t, 2, c.respond(minute).Kills)
	require.Empty(t, c.queuedByJob())
}

func TestStall_PausesDeadlines(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.service("web/prod/good", 1, `,"update":{"deadline":"30s"}`)
	c.deploy(`{"job":"web/prod/huge","kind":"service","resources":{"cpus":99,"memory":"1GiB"},` +
		`"update":{"deadline":"30s"}}`)
	c.pass(20_000)
	c.respondTimes(2, minute)
	require.Equal(t, deploySucceeded, c.deployState("web/prod/good"))
	c.pass(9_000)
	require.Equal(t, deployInProgress, c.deployState("web/prod/huge"))
	c.pass(1_000)
	require.Equal(t, deployFailed, c.deployState("web/prod/huge"), "the deadline does not start over")
}

func TestWindow_DoesNotFailTheDeploysThatItDelays(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 1)
	c.service("web/prod/site", 100, `,"priority":1`)
	c.service("web/devel/site", 1, `,"update":{"deadline":"30s"}`)
	c.respondTimes(100, 400)
	require.Equal(t, deployInProgress, c.deployState("web/devel/site"))
	c.respondTimes(5, 400)
	require.Equal(t, deploySucceeded, c.deployState("web/devel/site"))
}

// Without offers, a cluster with free capacity looks like a full one.
func TestStall_StopsNothingForCapacity(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.core.cfg.PreemptAfter = 10_000
	c.service("web/prod/site", 4, "")
	c.service("web/devel/site", 4, "")
	c.respondTimes(20, 400)
	c.service("web/prod/site", 4, `,"env":{"VERSION":"2"}`)
	c.respond(3 * minute)
	require.Zero(t, len(c.core.tasks.stopping))
}

func TestWindow_ReturnsOffersBeforeTheyTimeOut(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 1)
	list := c.list()
	list.OfferTimeout = 8_000
	c.play(list)
	c.service("web/prod/site", 5, "")
	c.respond(10)
	c.pass(4_000)
	decline := c.queue[len(c.queue)-1].(Decline)
	require.Len(t, decline.Offers, len(c.agents)-1)
	require.Zero(t, decline.RefuseSeconds, "the pending tasks still need these agents")
}

func TestStalls_KeepTheirTotalBeyondTheLimit(t *testing.T) {
	t.Parallel()
	var s stalls
	for i := range int64(2 * maxStalls) {
		s.add(10*i, 10*i+2)
		s.add(10*i+1, 10*i+3)
	}
	require.Len(t, s, maxStalls)
	require.EqualValues(t, 3*2*maxStalls, s.after(-1))
}

// Mesos would respond that the task is gone, and then launch it.
func TestStall_NoQueryOvertakesALaunch(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.service("web/prod/site", 1, `,"update":{"deadline":"1h"}`)
	c.respond(10)
	require.Equal(t, 1, c.queuedByJob()["web/prod/site"])
	for c.queue = nil; c.core.mesos.round < 5; c.respond(400) { // only the ACCEPT gets no response
		for _, call := range c.queue {
			if r, ok := call.(Reconcile); ok {
				require.Empty(t, r.Tasks)
			}
		}
	}
}

func TestStall_WaitsForTheUpdateOfAReturnedTask(t *testing.T) {
	t.Parallel()
	c := newSlowCluster(t, 16)
	c.service("web/prod/site", 8, `,"unreachable":{"replace_after":"30s"}`)
	c.respondTimes(10, 400)
	c.cutOff("r1", true)
	c.respond(maxUpdateWait)
	require.Len(t, c.core.taskByID, 8)
	c.respond(minute)
	require.Greater(t, len(c.core.taskByID), 8, "but not forever")
}

func TestWindow_RelaunchesDoNotPostponeADeadline(t *testing.T) {
	t.Parallel()
	const site = "web/prod/site"
	c := newSlowCluster(t, 1)
	c.service(site, 9, `,"limits":{"host":1},"update":{"deadline":"1m"}`) // one more than agents
	for range 10 {
		c.respondTimes(50, 400)
		for _, a := range c.agents {
			for _, task := range sortedKeys(a.tasks) {
				c.submit(KillTask{Task: task})
			}
		}
	}
	require.Equal(t, deployFailed, c.deployState(site))
}
