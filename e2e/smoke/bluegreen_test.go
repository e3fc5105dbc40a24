package smoke

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// deploysOf returns the deploys of a set of endpoints, without duplicates.
func deploysOf(set []api.Endpoint) []uint32 {
	var deploys []uint32
	for _, e := range set {
		deploys = append(deploys, e.Deploy)
	}
	slices.Sort(deploys)
	return slices.Compact(deploys)
}

// The endpoints switch from one complete set to the other, and back.
func TestDeploy_BlueGreenSwitchesAtomically(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", e2e.FastUpdate)))
	first, _ := w.LiveTasks(job)
	s := w.WatchEndpoints(job)
	out := w.Must("deploy",
		w.JobFile("shop", e2e.SleeperVersion("v2", "{strategy: blue-green, keep: 1h, deadline: 60s}")))
	require.Contains(t, out, "Deploy 2 of "+job+" succeeded")
	on := func(deploy uint32) func([]api.Endpoint) bool {
		return func(now []api.Endpoint) bool { return slices.Equal(deploysOf(now), []uint32{deploy}) }
	}
	s.Await(w, "the new set serves", on(2))
	require.Len(t, w.AllTasks(job), 8, "the old set is kept beside the new one")

	w.Must("rollback", job, "--yes")
	s.Await(w, "the old set serves again", on(1))
	w.AwaitDeployEnd(job, 2, api.DeployRolledBack)
	w.AwaitReady(job, 4)
	back, _ := w.LiveTasks(job)
	require.Equal(t, first, back, "the tasks that were kept serve again")
	for _, set := range s.Sets() {
		require.Len(t, set, 4, "not a whole set serves")
		require.Len(t, deploysOf(set), 1, "instances of both sets serve at the same time")
	}
}

func TestRollback_BlueGreenCompletesTheOldSetFirst(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v1", "{strategy: blue-green, deadline: 60s}")))
	first, _ := w.LiveTasks(job)
	s := w.WatchEndpoints(job)
	w.Must("deploy", w.JobFile("shop", e2e.SleeperVersion("v2", "{strategy: blue-green, keep: 1h, deadline: 60s}")))
	w.Must("kill", first[0])

	w.Must("rollback", job, "--yes")
	w.AwaitDeployEnd(job, 2, api.DeployRolledBack)
	s.Await(w, "the old set serves again", func(now []api.Endpoint) bool {
		return slices.Equal(deploysOf(now), []uint32{1}) && now[0].Task != first[0]
	})
	for _, set := range s.Sets() {
		require.Len(t, set, 4, "not a whole set serves")
		require.Len(t, deploysOf(set), 1, "instances of both sets serve at the same time")
	}
}
