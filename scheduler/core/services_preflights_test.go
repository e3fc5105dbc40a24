package core

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const behindBalancer = `"ports":["http"],"balancer":{"groups":["main"],"path":"/shop"}`

const usingVault = `"secrets":{"TOKEN":{"from":"vault:secret/web/api#token"}}`

// dependentCluster is a cluster with a registry and a load balancer.
type dependentCluster struct {
	*cluster
	result    ReportPreflight // of every check
	refuses   bool            // the load balancer does
	takenPath string          // for which it adds no upstreams
}

func withOtherSystems(base *cluster) *dependentCluster {
	c := &dependentCluster{cluster: base}
	c.cfg.Preflights, c.core.cfg.Preflights = true, true
	c.seen = func(r Ready) {
		for _, p := range r.Preflights {
			c.result.Preflight = p
			c.waiting = append(c.waiting, Request{Op: c.result})
		}
		for _, u := range r.Upstreams {
			refuses := c.refuses || len(u.Add) > 0 && u.Service.Balancer.Path == c.takenPath
			c.waiting = append(c.waiting, UpstreamsChanged{Job: u.Job, Request: u.Request, Done: !refuses})
		}
	}
	return c
}

// fail makes every check report an outage.
func (c *dependentCluster) fail(problem string) {
	c.result.Failures = []preflight.Failure{{Problem: problem}}
}

// elapse lets minutes pass on agents that run images.
func (c *dependentCluster) elapse(minutes int64) {
	support := ImageSupport{}
	for _, a := range c.agents {
		support[a.name] = placement.Images{Mesos: placement.Support{Run: true}}
	}
	c.play(support)
	c.pass(minutes * minute)
}

func imageField(digit string) string {
	return `"image":"example.com/site@sha256:` + strings.Repeat(digit, 64) + `"`
}

func (c *dependentCluster) deployImage(digit string, fields ...string) {
	c.elapse(0)
	c.submit(c.service(frontend, 1, append(fields, imageField(digit), `"update":{"stop_first":true}`)...))
	c.elapse(1)
}

func TestPreflight_OnlyAnOutageHoldsTheDeadline(t *testing.T) {
	for _, isGone := range []bool{false, true} {
		c := withOtherSystems(newCluster(t, 1))
		c.deployImage("a")
		c.result.Failures = []preflight.Failure{{Problem: "no image", IsFault: isGone}}
		c.deployImage("b")
		c.elapse(25)
		require.Equal(t, []uint32{1}, c.servedDeploys(frontend))
		require.Equal(t, isGone, c.latestOf(frontend).State.Terminal())
	}
}

func TestPreflight_RollbackNeedsTheRegistryOrTheImage(t *testing.T) {
	for losesAgent, serving := range map[bool]uint32{false: 3, true: 2} {
		c := withOtherSystems(newCluster(t, 4))
		c.deployImage("a")
		first := c.agent(c.ready(frontend)[0].Agent)
		c.deployImage("b")
		if losesAgent {
			c.rack(first.rack, false)
			c.elapse(1)
		}
		c.fail("the registry is down")
		c.submit(RollBack{Job: frontend})
		c.elapse(2)
		require.Equal(t, []uint32{serving}, c.servedDeploys(frontend))
	}
}

func TestPreflight_NothingIsPreemptedForATaskThatCouldNotStart(t *testing.T) {
	for _, kind := range []string{"service", "batch"} {
		c := withOtherSystems(newCluster(t, 1))
		c.core.cfg.PreemptAfter, c.core.placer.Preempts = minute, true
		c.elapse(0)
		c.submit(c.service(develFiller, 15, onFirst))
		c.fail("the registry is down")
		c.submit(c.put(kind, frontend, 4, onFirst, imageField("a")))
		if kind == "batch" {
			c.submit(StartRuns{Job: frontend, Runs: []NewRun{{}}})
		}
		c.elapse(3)
		require.Len(t, c.ready(develFiller), 1, kind)
		const reason = "task preempts nothing, since it could not start: the registry is down"
		require.Equal(t, reason, c.jobRecord(frontend).Dependency.Describe())
		require.Contains(t, c.core.Observe().Pending[frontend][0].Summary, reason)

		c.result.Failures = nil
		c.elapse(1)
		require.Empty(t, c.ready(develFiller), kind)
		require.Empty(t, c.jobRecord(frontend).Dependency.Describe())
	}
}

func TestRollback_OutlastsALoadBalancerThatRefuses(t *testing.T) {
	for _, update := range []string{`"update":{}`, `"update":{"strategy":"blue-green","keep":"5s"}`} {
		agents := newStorageCluster(t, 1)
		c := withOtherSystems(agents.cluster)
		for _, cpus := range []float64{1, 2} {
			c.submit(c.service(frontend, cpus, behindBalancer, update))
			agents.run(40)
		}
		c.refuses = true
		c.submit(RollBack{Job: frontend})
		agents.run(20)
		c.elapse(25)
		c.refuses = false
		agents.run(90)
		require.Equal(t, []uint32{3}, c.servedDeploys(frontend), update)
	}
}

func TestLastUpstream_StaysUntilAUserInsists(t *testing.T) {
	for name, insist := range map[string]func(*record.Task) Op{
		"kill":              func(t *record.Task) Op { return KillTask{Task: t.Id} },
		"unchecked restart": func(*record.Task) Op { return RestartInstance{Job: frontend, Unchecked: true} },
		"pause":             func(*record.Task) Op { return PauseJob{Job: frontend} },
		"drain":             func(t *record.Task) Op { return HoldAgents{Hosts: []string{t.Host}, Drain: true, DrainTimeout: 1000} },
	} {
		c := withOtherSystems(newStorageCluster(t, 1).cluster)
		c.submit(c.service(frontend, 1, behindBalancer, `"update":{"stop_first":true}`))
		c.elapse(1)
		old := c.core.taskByID[c.ready(frontend)[0].Id]
		c.refuses = true
		c.submit(RestartInstance{Job: frontend})
		c.elapse(1)
		due := old.rec.KillAt
		c.elapse(20)
		require.True(t, old.live(), name)
		require.Equal(t, due, old.rec.KillAt, "waiting costs no writes")
		c.submit(insist(old.rec))
		c.pass(3000)
		require.False(t, old.live(), name)
	}
}

func TestPerAgentRestarts_GoOnWithoutAnInstanceThatCannotReturn(t *testing.T) {
	for name, isDiskFull := range map[string]bool{"at once for a full disk": true, "after the deadline": false} {
		t.Run(name, func(t *testing.T) {
			c := newBrokenCluster(t, 4)
			c.submit(c.service(frontend, 1, `"per_agent":true`))
			c.pass(minute)
			old := c.ready(frontend)
			c.broken[old[0].Agent] = lacksArtifact
			if isDiskFull {
				c.broken[old[0].Agent] = hasFullDisk
			}
			for _, task := range old {
				c.submit(RestartInstance{Job: frontend, Instance: task.Instance})
			}
			c.pass(2 * minute)
			require.Equal(t, isDiskFull, c.countStillReady(old) == 0)
			c.pass(10 * minute)
			require.Zero(t, c.countStillReady(old))
		})
	}
}

func TestPerAgentRestarts_StopWhenNoInstanceReturns(t *testing.T) {
	for name, failure := range map[string]Update{"exit 1": exitsWith1, "full disks": hasFullDisk} {
		t.Run(name, func(t *testing.T) {
			c := newBrokenCluster(t, 6)
			c.submit(c.service(frontend, 1, `"per_agent":true`))
			c.pass(minute)
			c.breakAllBut("", failure)
			for _, task := range c.ready(frontend) {
				c.submit(RestartInstance{Job: frontend, Instance: task.Instance})
			}
			c.pass(60 * minute)
			require.Len(t, c.ready(frontend), 4)
		})
	}
}

func TestPreflight_ANewLeaderRollsBackWithoutTheRegistry(t *testing.T) {
	c := withOtherSystems(newCluster(t, 1))
	c.deployImage("a", `"per_agent":true`)
	c.deployImage("b", `"per_agent":true`)
	c.do("fail over")
	c.play(c.list())
	c.confirmRunning()
	c.elapse(1)
	c.fail("the registry is down")
	c.submit(RollBack{Job: frontend})
	c.elapse(5)
	require.Equal(t, []uint32{3, 3}, c.servedDeploys(frontend))
}

func TestPreflight_TheReplacementStartsWhereItsImageIs(t *testing.T) {
	c := withOtherSystems(newCluster(t, 4))
	c.renewsOffers = true
	c.deployImage("a", `"constraints":["host = a5"]`)
	c.submit(c.service("web/prod/other", 8, `"constraints":["host = a1"]`))
	c.fail("the registry is down")
	c.deployImage("a")
	require.Equal(t, []uint32{2}, c.servedDeploys(frontend))
	require.Equal(t, "a5", c.ready(frontend)[0].Host)
}

func TestPreflight_ADrainNamesAnImageThatIsGone(t *testing.T) {
	c := withOtherSystems(newCluster(t, 2))
	c.deployImage("a")
	c.result.Failures = []preflight.Failure{{Problem: "no such image", IsFault: true}}
	c.submit(HoldAgents{Hosts: []string{c.ready(frontend)[0].Host}, Drain: true})
	c.elapse(2)
	require.Contains(t, c.jobRecord(frontend).Dependency.Describe(), "no such image")
}

func TestRollback_StopsIfTheLoadBalancerRejectsItsPath(t *testing.T) {
	agents := newStorageCluster(t, 1)
	c := withOtherSystems(agents.cluster)
	for i, balancer := range []string{behindBalancer, strings.Replace(behindBalancer, "/shop", "/new", 1)} {
		c.submit(c.service(frontend, float64(1+i), balancer, `"update":{"stop_first":true}`))
		agents.run(40)
	}
	c.takenPath = "/shop"
	c.submit(RollBack{Job: frontend})
	agents.run(40)
	c.elapse(30)
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, "its load balancer did not register it")
}

func TestRollback_DoesNotGatherInstancesOnTheAgentWithTheCache(t *testing.T) {
	c := newCluster(t, 3)
	for _, digit := range []string{"a", "b"} {
		artifact := `"artifacts":[{"uri":"https://example.com/a.pex","sha256":"` + strings.Repeat(digit, 64) + `"}]`
		c.submit(c.service(frontend, 1, artifact, `"update":{"stop_first":true}`))
		c.pass(minute)
	}
	c.submit(ScaleJob{Job: frontend, Instances: 6})
	c.pass(minute)
	c.submit(RollBack{Job: frontend})
	c.pass(5 * minute)
	for _, a := range c.agents {
		require.Len(t, a.tasks, 1)
	}
}

func artifactsField(digits ...string) string {
	var all []string
	for _, digit := range digits {
		all = append(all, `{"uri":"https://example.com/`+digit+`.pex","sha256":"`+strings.Repeat(digit, 64)+`"}`)
	}
	return `"artifacts":[` + strings.Join(all, ",") + `]`
}

func TestPreflight_AMissingArtifactHoldsAStop_UnlessTheAgentHasIt(t *testing.T) {
	for gone, serving := range map[string]uint32{"a": 2, "b": 1} {
		c := withOtherSystems(newCluster(t, 4))
		c.submit(c.service(frontend, 1, artifactsField("a"), `"update":{"stop_first":true}`))
		c.elapse(1)
		old := c.ready(frontend)[0]
		c.result.Failures = []preflight.Failure{{Problem: "gone", Digest: strings.Repeat(gone, 64), IsFault: true}}
		c.submit(c.service(frontend, 1, artifactsField("a", "b"), `"update":{"stop_first":true}`))
		c.elapse(25)
		require.Equal(t, []uint32{serving}, c.servedDeploys(frontend))
		require.Equal(t, old.Host, c.ready(frontend)[0].Host)
		require.Equal(t, serving == 1, old.Id == c.ready(frontend)[0].Id)
		require.True(t, c.latestOf(frontend).State.Terminal())
	}
}

// heldDeploy returns a service whose second deploy has to stop first, and whose artifact is gone while *isGone.
func heldDeploy(t *testing.T, isGone *bool, fields ...string) *storageCluster {
	c := newStorageCluster(t, 1)
	c.cfg.Preflights, c.core.cfg.Preflights = true, true
	c.seen = func(r Ready) {
		for _, p := range r.Preflights {
			result := ReportPreflight{Preflight: p}
			if *isGone && p.Number == 2 {
				result.Failures = []preflight.Failure{{Problem: "404", IsFault: true}}
			}
			c.waiting = append(c.waiting, Request{Op: result})
		}
	}
	for _, digit := range []string{"a", "b"} {
		artifact := `"artifacts":[{"uri":"https://example.com/app.pex","sha256":"` + strings.Repeat(digit, 64) + `"}]`
		c.submit(c.service(frontend, 1, append(fields, artifact, `"update":{"stop_first":true,"deadline":"140s"}`)...))
		c.run(80)
	}
	require.Equal(t, []uint32{1}, c.servedDeploys(frontend))
	return c
}

func TestPreflight_ARestartDoesNotGetPastAHeldStop(t *testing.T) {
	c := heldDeploy(t, new(true))
	old := c.ready(frontend)
	c.submit(RestartInstance{Job: frontend})
	c.run(40)
	require.False(t, c.isUntouched(old))
	require.Equal(t, []uint32{1}, c.servedDeploys(frontend))
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
}

func TestPreflight_AHeldStopGivesItsSuccessorTheFullDeadline(t *testing.T) {
	isGone := true
	c := heldDeploy(t, &isGone, `"ready":{"after":"70s"}`)
	isGone = false
	c.run(200)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
}
