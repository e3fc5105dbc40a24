package core

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCached_TasksReturnToAnArtifactUntilOneFailsThere(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 20)
	c.renewsOffers = true
	// run runs a task of a new job until it ends in a state, and returns its agent.
	run := func(job string, end MesosState) string {
		c.deploy(`{"job":"` + job + `","kind":"batch","isolation":"fresh","artifacts":[` +
			`{"uri":"https://example.com/app.pex","sha256":"` + strings.Repeat("a", 64) + `"}]}`)
		c.submit(StartRuns{Job: job, Runs: make([]NewRun, 1)})
		a := c.agent(c.core.jobByKey[job].runs.first.task.rec.Agent)
		c.end(a, slices.Collect(maps.Keys(a.tasks))[0], end)
		c.pass(minute)
		return a.name
	}
	first := run("etl/prod/a", MesosFinished)
	require.Equal(t, first, run("etl/prod/b", MesosFinished))
	require.NotEqual(t, first, run("web/prod/b", MesosFinished), "another team has its own copies")
	require.Equal(t, first, run("etl/prod/c", MesosFailed))
	require.NotEqual(t, first, run("etl/prod/d", MesosFinished))
}
