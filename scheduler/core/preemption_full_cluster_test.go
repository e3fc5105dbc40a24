package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	productionBatch   = "shop/prod/etl"
	productionService = "web/prod/site"
)

// fullCluster is a cluster whose agents each have four endless runs outside production, which take a while to stop.
type fullCluster struct {
	*cluster
	grace int64 // ms
	// usesGrace means that each task takes its own stop.grace instead.
	usesGrace bool
}

func newFullCluster(t *testing.T, racks, agentsPerRack int, fillerFields ...string) *fullCluster {
	t.Parallel()
	c := &fullCluster{cluster: newCluster(t, racks*agentsPerRack/2), grace: 10_000}
	for i, a := range c.agents {
		a.rack = fmt.Sprint("r", i/agentsPerRack)
	}
	c.cfg.PreemptAfter, c.cfg.MaxPending, c.cfg.Production = minute, 10_000, []string{"prod"}
	c.renewsOffers, c.intercept = true, c.handle
	c.failOver()
	c.startRuns(develFiller, 3.9, 4*len(c.agents), fillerFields...)
	c.pass(minute)
	require.Zero(t, c.core.placer.Queued())
	return c
}

func (c *fullCluster) handle(call Call) {
	kill, isKill := call.(Kill)
	if !isKill {
		c.react(call)
		return
	}
	delay := c.grace
	if c.usesGrace {
		delay = c.core.taskByID[kill.Task].class.spec.Stop.Grace.Millis()
	}
	c.later = append(c.later, laterEvent{c.now + delay, func() { c.react(call) }})
}

func (c *fullCluster) failOver() {
	c.load()
	for _, a := range c.agents {
		a.offer = ""
	}
	c.play(Elected{Scheduler: "s2", Incarnation: "efgh"}, Connecting{})
	c.play(Subscribed{FrameworkID: "f1", Master: "m1:5050"}, c.list())
}

func (c *fullCluster) startRuns(job string, cpus float64, n int, fields ...string) {
	c.submit(c.put("batch", job, cpus, fields...))
	c.submit(StartRuns{Job: job, Runs: make([]NewRun, n)})
}

// preempted returns how many tasks have been preempted so far.
func (c *fullCluster) preempted() int { return strings.Count(c.out.String(), "task.preempted ") }

func (c *fullCluster) launched(job string) int { return c.core.jobByKey[job].siblings.Len() }

func TestPreempt_OnlyForRunsThatTheQuotaAllows(t *testing.T) {
	c := newFullCluster(t, 2, 10)
	c.do("quota shop production=7")
	c.startRuns(productionBatch, 3, 50)
	c.startRuns(productionBatch+"2", 3, 50)
	c.pass(5 * minute)
	require.Equal(t, 2, c.launched(productionBatch)+c.launched(productionBatch+"2"))
	require.Equal(t, 2, c.preempted())
}

// finishRun lets the oldest task of a job succeed.
func (c *fullCluster) finishRun(job string) {
	for _, id := range sortedKeys(c.core.taskByID) {
		if t := c.core.taskByID[id]; t.rec.Job == job && t.live() && t.launched() {
			c.end(c.agent(t.rec.Agent), id, MesosFinished)
			return
		}
	}
	require.Fail(c.t, job+" has no launched task")
}

func TestPreempt_NotForARunThatFollowsAnotherWithinTheQuota(t *testing.T) {
	c := newFullCluster(t, 2, 10)
	c.do("quota shop production=7")
	c.startRuns(productionBatch, 3, 50)
	c.pass(5 * minute)
	before := c.preempted()
	for range 10 {
		c.finishRun(productionBatch)
		c.pass(minute)
		require.Equal(t, 2, c.launched(productionBatch))
	}
	require.Equal(t, before, c.preempted())
}

func TestPreempt_OnlyWhereThePlacementRulesAllowAllClaims(t *testing.T) {
	for name, rule := range map[string]string{
		"limit": `"limits":{"rack":1}`,
		"share": `"min_share":{"rack = r5":"50%"}`,
	} {
		t.Run(name, func(t *testing.T) {
			c := newFullCluster(t, 6, 10)
			c.submit(c.service(productionService, 3, `"instances":6`, rule))
			c.pass(2 * minute)
			require.Len(t, c.ready(productionService), 6)
			require.Equal(t, 6, c.preempted())
		})
	}
}

func TestPreempt_ForTheHighestPriorityFirst(t *testing.T) {
	c := newFullCluster(t, 2, 4)
	c.startRuns(productionBatch, 3.9, 100)
	c.pass(5000)
	c.submit(c.service(productionService, 3.9, `"priority":100`))
	c.pass(2 * minute)
	require.Len(t, c.ready(productionService), 1)
}

func TestPreempt_ForTheSmallerJobFirst(t *testing.T) {
	c := newFullCluster(t, 2, 4)
	c.startRuns(productionBatch, 3.9, 100)
	c.pass(5000)
	c.submit(c.service(productionService, 3.9))
	c.pass(2 * minute)
	require.Len(t, c.ready(productionService), 1)
}

func TestPreempt_SparesProductionWhileOthersSuffice(t *testing.T) {
	const runs = 4 * 39
	c := newFullCluster(t, 1, 40)
	c.startRuns(productionBatch, 3.9, runs, `"constraints":["host != a39"]`)
	c.pass(10 * minute)
	require.Equal(t, runs, c.launched(productionBatch))
	c.submit(c.service("shop/prod/api", 3.9, `"priority":100`))
	c.pass(minute + c.grace + 5000)
	require.Len(t, c.ready("shop/prod/api"), 1)
	require.Equal(t, runs, c.launched(productionBatch))
}

func TestPreempt_OneVictimMakesRoomForSeveralSmallRuns(t *testing.T) {
	c := newFullCluster(t, 2, 10)
	c.startRuns("ci/devel/tests", 0.5, 100, `"priority":1`) // these would take what is not claimed
	c.startRuns(productionBatch, 0.5, 16)
	c.pass(minute + c.grace + 5000)
	require.Equal(t, 16, c.launched(productionBatch))
	require.Equal(t, 2, c.preempted())
}

func TestPreempt_KeepsAServiceSpread(t *testing.T) {
	c := newFullCluster(t, 6, 10)
	c.submit(c.service(productionService, 3, `"instances":6,"spread":"rack"`))
	c.pass(10 * minute)
	require.Equal(t, "1/1/1/1/1/1", c.racks(productionService))
	require.Equal(t, 6, c.preempted())
}

func TestPreempt_SparesProductionBesideATaskThatNeverFits(t *testing.T) {
	const runs = 4 * 99
	c := newFullCluster(t, 1, 100)
	c.startRuns(productionBatch, 3.9, runs, `"constraints":["host != a99"]`)
	c.pass(5 * minute)
	require.Equal(t, runs, c.launched(productionBatch))
	c.startRuns("ads/prod/huge", 64, 1, `"priority":200`)
	c.submit(c.service("shop/prod/api", 3.9, `"priority":100`))
	c.pass(minute + c.grace + 5000)
	require.Len(t, c.ready("shop/prod/api"), 1)
	require.Equal(t, runs, c.launched(productionBatch))
}

func TestPreempt_ForAllRunGroupsAtOnce(t *testing.T) {
	c := newFullCluster(t, 2, 10)
	c.submit(c.put("batch", productionBatch, 3.9))
	for i := range 10 {
		c.submit(StartRuns{Job: productionBatch, Runs: []NewRun{{Group: fmt.Sprint("build", i)}}})
	}
	c.pass(minute + c.grace + 5000)
	require.Equal(t, 10, c.launched(productionBatch))
	require.Equal(t, 10, c.preempted())
}
