package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// The ways in which a broken agent fails a task.
var (
	exitsWith1    = Update{Source: SourceExecutor, Report: &api.Report{Phase: api.PhaseEnd, Exited: true, Lingers: true}}
	hasFullDisk   = Update{Source: SourceExecutor, Report: &api.Report{Phase: api.PhaseEnd, MachineFault: true}}
	cannotPull    = Update{Source: SourceAgent, Reason: "CONTAINER_LAUNCH_FAILED"}
	lacksArtifact = Update{Source: SourceExecutor,
		Report: &api.Report{Phase: api.PhaseEnd, Startup: &api.StartupTimes{Unfinished: api.StartupFetch}}}
)

// brokenCluster has agents that fail every task. Their offers come at once, and those of others after a delay.
type brokenCluster struct {
	*cluster
	broken     map[string]Update
	offerDelay int64
	launches   []string // their agents
}

func newBrokenCluster(t *testing.T, agents int) *brokenCluster {
	t.Parallel()
	c := &brokenCluster{cluster: newCluster(t, agents/2), broken: map[string]Update{}, offerDelay: 2500}
	c.needsRevive, c.renewsOffers = true, true
	c.intercept = func(call Call) {
		switch call := call.(type) {
		case Revive:
			c.offerInTurn()
		case Accept:
			c.accept(call)
		default:
			c.react(call)
		}
	}
	return c
}

func (c *brokenCluster) offerInTurn() {
	for _, a := range c.agents {
		if _, isBroken := c.broken[a.name]; isBroken {
			c.offerAll(a)
		} else {
			c.later = append(c.later, laterEvent{c.now + c.offerDelay, func() { c.offerAll(a) }})
		}
	}
}

func (c *brokenCluster) accept(call Accept) {
	a := c.agent(call.Agent)
	u, isBroken := c.broken[a.name]
	if !isBroken {
		c.react(call)
	}
	a.offer = ""
	for _, l := range call.Launches {
		c.launches = append(c.launches, a.name)
		if isBroken {
			u.Task, u.Agent, u.State, u.UUID = l.Task, a.name, MesosFailed, []byte(l.Task)
			c.waiting = append(c.waiting, Accepted{Tasks: []string{l.Task}}, u)
		} else if c.core.taskByID[l.Task].run != nil {
			c.end(a, l.Task, MesosFinished)
		}
	}
}

func (c *brokenCluster) breakAllBut(healthy string, failure Update) {
	for _, a := range c.agents {
		c.broken[a.name] = failure
	}
	delete(c.broken, healthy)
}

// startRun starts a run of a job with some settings, and forgets earlier launches.
func (c *brokenCluster) startRun(name, settings string) *run {
	job := "ci/prod/" + name
	c.launches = nil
	c.deploy(fmt.Sprintf(`{"job":%q,"kind":"batch",%s}`, job, settings))
	c.submit(StartRuns{Job: job, Runs: make([]NewRun, 1)})
	return c.core.jobByKey[job].runs.first
}

func (c *brokenCluster) crashOn(agent string) {
	c.launches = nil
	for id := range c.agent(agent).tasks {
		c.end(c.agent(agent), id, MesosFailed)
	}
	c.play()
}

func TestRetry_PassesOverALingeringExecutorAndTheFirstOffer(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.broken["a0"] = exitsWith1
	r := c.startRun("test", `"retries":1,"prefer":["rack = r1","host = a0"]`)
	c.pass(minute)
	require.Equal(t, []string{"a0", "a1"}, c.launches)
	require.Equal(t, runSucceeded, r.rec.State)
}

func TestRetry_DoesNotWaitForAnAgentThatNeverOffers(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.broken["a0"], c.offerDelay = exitsWith1, 60*minute
	c.startRun("test", `"retries":1`)
	c.pass(1000 + 3000) // the backoff, and the wait
	require.Equal(t, []string{"a0", "a0"}, c.launches)
}

func TestRetry_RemembersEightAgents(t *testing.T) {
	c := newBrokenCluster(t, 10)
	c.breakAllBut("", exitsWith1)
	r := c.startRun("test", `"retries":20`)
	c.pass(15 * minute)
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(c.launches[:9]))), 9)
	require.Len(t, r.task.rec.Retry.FailedOn, 8)
}

func TestRetry_OutranksTheSpread(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.deploy(`{"job":"web/prod/site","kind":"service","instances":2,"spread":"host"}`)
	c.pass(minute)
	c.broken["a0"] = exitsWith1
	c.crashOn("a0")
	c.pass(5000)
	require.Equal(t, []string{"a1"}, c.launches)
}

func TestRetry_AnInstanceThatHadServedLongKeepsTheSpread(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.deploy(`{"job":"web/prod/site","kind":"service","instances":2}`)
	c.pass(60 * minute)
	c.crashOn("a0")
	c.pass(minute)
	require.Equal(t, []string{"a0"}, c.launches)
}

func TestMachineFault_IsExcusedFiveTimes(t *testing.T) {
	c := newBrokenCluster(t, 2)
	c.breakAllBut("", hasFullDisk)
	r := c.startRun("test", `"retries":0`)
	c.pass(10 * minute)
	require.Len(t, c.launches, 6)
	require.Equal(t, runFailed, r.rec.State)
	require.EqualValues(t, 1, r.rec.Attempts)
}

func TestMachineFault_DoesNotCountAgainstADeploy(t *testing.T) {
	c := newBrokenCluster(t, 4)
	c.breakAllBut("a3", hasFullDisk)
	c.deploy(`{"job":"web/prod/site","kind":"service","instances":3,"update":{"retries":0}}`)
	c.pass(5 * minute)
	require.Contains(t, c.launches, "a0")
	require.Equal(t, deploySucceeded, c.core.jobByKey["web/prod/site"].latest().rec.State)
}

func TestFailedDownload_ReturnsToTheAgentWithTheArtifact(t *testing.T) {
	c := newBrokenCluster(t, 6)
	c.deploy(`{"job":"web/prod/site","kind":"service","artifacts":[` +
		`{"uri":"https://example.com/app.pex","sha256":"` + strings.Repeat("a", 64) + `"}]}`)
	c.pass(minute)
	home := c.launches[0]
	c.breakAllBut(home, lacksArtifact)
	c.crashOn(home)
	c.do("fail over")
	c.play(c.list())
	c.pass(minute)
	require.Equal(t, []string{home}, c.launches[1:])
}

func TestFailedDownload_FindsTheImageOfAnotherVersion(t *testing.T) {
	c := newBrokenCluster(t, 6)
	for _, a := range c.agents {
		c.play(ImageSupport{a.name: {Mesos: placement.Support{Run: true}}})
	}
	spec := `{"job":"web/prod/site","kind":"service","env":{"V":"%d"},"image":"example.com/site@sha256:` +
		strings.Repeat("a", 64) + `"}`
	c.deploy(fmt.Sprintf(spec, 1))
	c.pass(minute)
	home := c.launches[0]
	c.breakAllBut(home, cannotPull)
	c.deploy(fmt.Sprintf(spec, 2))
	c.pass(minute)
	require.Equal(t, []string{home}, c.launches[2:])
}

func TestRollback_ThatStopsFirstStartsWhereTheArtifactIs(t *testing.T) {
	c := newBrokenCluster(t, 6)
	settings := func(digit string) string {
		return `"update":{"stop_first":true},"artifacts":[{"uri":"https://example.com/a.pex","sha256":"` +
			strings.Repeat(digit, 64) + `"}]`
	}
	c.submit(c.service(frontend, 1, settings("a")))
	c.pass(minute)
	home := c.launches[0]
	c.breakAllBut(home, lacksArtifact)
	c.fails = func(deploy uint32) bool { return deploy == 2 }
	c.submit(c.service(frontend, 2, settings("b")))
	c.pass(5 * minute)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
	require.Equal(t, home, c.ready(frontend)[0].Agent)
	require.Nil(t, c.ready(frontend)[0].Retry, "no attempt of the rollback has failed")
}
