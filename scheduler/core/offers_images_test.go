package core

import (
	"testing"

	"github.com/stretchr/testify/require"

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
