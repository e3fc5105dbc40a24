package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Tasks with images wait until an agent has reported that it supports them, and are then placed only there.
func TestImages_OnlyWhereTheyRun(t *testing.T) {
	t.Parallel()
	for name, in := range map[string]string{
		"job":     `"image":"registry.example.com/site:1"`,
		"sidecar": `"sidecars":[{"name":"a","image":"registry.example.com/site:1"}]`,
		"hook":    `"after":[{"name":"a","image":"registry.example.com/site:1"}]`,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); onlyWhereImagesRun(t, in) })
	}
}

func onlyWhereImagesRun(t *testing.T, in string) {
	c := newCluster(t, 2)
	const job = "web/prod/site"
	c.deploy(`{"job":"` + job + `","kind":"service","instances":3,` + in + `}`)
	c.pass(minute)
	require.Empty(t, c.countByAgent(job))
	reason := c.core.Observe().Pending[job][0]
	require.Equal(t, "images", reason.Refused[0].Filter)
	require.Equal(t, 4, reason.Refused[0].Agents)

	c.play(ImageSupport{"a1": {Mesos: placement.Support{Run: true}},
		"a2": {Mesos: placement.Support{Lacks: "is too old"}}})
	c.pass(minute)
	require.Equal(t, map[string]int{"a1": 3}, c.countByAgent(job))
	for _, a := range c.core.Observe().Agents {
		wantText := map[string]string{
			"a0": "has not reported yet whether it runs container images",
			"a2": "is too old",
			"a3": "has not reported yet whether it runs container images",
		}
		require.Equal(t, wantText[a.ID],
			a.Images.WhyNot(placement.Runtime{Containerizers: placement.AllContainerizers[:1]}))
	}
}

// A registry that is down does not matter to an instance that fails: it goes back to where its image is.
func TestImages_RestartWhereTheyAre(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 20)
	c.play(func() ImageSupport {
		support := ImageSupport{}
		for _, a := range c.agents {
			support[a.name] = placement.Images{Mesos: placement.Support{Run: true}}
		}
		return support
	}())
	const job = "web/prod/site"
	c.deploy(`{"job":"` + job + `","kind":"service","instances":2,"image":"registry.example.com/site:1"}`)
	c.pass(minute)
	ran := c.countByAgent(job)
	require.Len(t, ran, 2)
	for range 5 {
		for _, a := range c.agents {
			for task := range a.tasks {
				c.end(a, task, MesosFailed)
			}
		}
		c.pass(10 * minute)
		require.Equal(t, ran, c.countByAgent(job))
	}
}

func TestImages_AMoveThatStopsFirstLeavesTheirAgent(t *testing.T) {
	t.Parallel()
	c, runs := newCluster(t, 1), placement.Images{Mesos: placement.Support{Run: true}}
	c.play(ImageSupport{"a0": runs, "a1": runs})
	c.submit(HoldAgents{Hosts: []string{"a1"}})
	c.deploy(`{"job":"` + frontend + `","kind":"service","instances":2,"image":"registry.example.com/site:1",` +
		`"spread":"host",` + stopsFirst + `}`)
	c.pass(minute)
	require.Equal(t, map[string]int{"a0": 2}, c.countByAgent(frontend))
	c.submit(ReleaseAgents{Hosts: []string{"a1"}})
	c.pass(minute)
	require.Equal(t, map[string]int{"a0": 1, "a1": 1}, c.countByAgent(frontend))
}

// A launch with the agent's copy of the executor mounts the cache, and Mesos starts no container without that.
func TestImages_StartAgainAfterTheCacheWasDeleted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.play(ImageSupport{"a0": {Mesos: placement.Support{Run: true}}})
	c.deploy(`{"job":"` + frontend + `","kind":"service","instances":1,"image":"registry.example.com/site:1"}`)
	c.pass(minute)
	first := c.live(frontend)[0].Id
	c.play(Update{Task: first, Agent: "a0", State: MesosRunning, Source: SourceExecutor, UUID: []byte("cached"),
		Report: &api.Report{Phase: api.PhaseRun, Program: "/var/cache/perigee/program/1/perigee-executor"}})
	failures := 0
	c.intercept = func(call Call) {
		accept, ok := call.(Accept)
		if !ok || accept.Launches[0].Program == "" {
			c.react(call)
			return
		}
		failures++
		task := accept.Launches[0].Task
		c.agent("a0").offer = ""
		c.waiting = append(c.waiting, Accepted{Tasks: []string{task}}, Update{
			Task: task, Agent: "a0", State: MesosFailed, Source: SourceAgent, UUID: []byte(task),
			Reason: "CONTAINER_LAUNCH_FAILED", Message: "Path '/var/cache/perigee' in HOST_PATH volume does not exist",
		})
	}
	c.end(c.agent("a0"), first, MesosFailed)
	c.pass(60 * minute)
	require.Equal(t, 1, failures)
	require.Len(t, c.ready(frontend), 1)
}
