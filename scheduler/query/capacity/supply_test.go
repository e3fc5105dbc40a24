package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func dedicate(a *placement.Status) {
	a.Dedications = dedication.Set{{Selector: "rack=r0", Jobs: []string{"ml/*/*"}}}
}

// reserve gives all of an agent to the further role "public".
func reserve(a *placement.Status) {
	a.OtherRole = "public"
	a.Roles = []placement.RoleStatus{{}, {RoleSize: placement.RoleSize{Role: "public", Total: a.Total}}}
}

func shareWithOthers(a *placement.Status) { a.Neighbors.Used = a.Total }

func TestQueue_CountsOnlySharedCapacityAsSupply(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*placement.Status)
		need   int
	}{
		"open":             {func(*placement.Status) {}, 0},
		"dedicated":        {dedicate, 2},
		"reserved":         {reserve, 2},
		"used by others":   {shareWithOthers, 2},
		"in their reserve": {func(a *placement.Status) { shareWithOthers(a); a.Offered, a.Holds = a.Total, true }, 0},
	} {
		c := newCluster(t, 2)
		machine := c.state.Observed.Agents[0]
		for i := range c.state.Observed.Agents {
			test.change(&c.state.Observed.Agents[i])
		}
		c.job("web/prod/shop", `{"kind":"service"}`)
		c.add(20, "web/prod/shop", pending, 0, 0)
		require.Equal(t, test.need, Queue(&c.state, &machine, within).Need, name)
	}
}

func TestQueue_TasksOnDedicatedAgentsAreNoDemand(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	machine := c.state.Observed.Agents[2]
	c.job("ml/prod/train", `{"dedicated":true}`)
	for i := range 2 {
		dedicate(&c.state.Observed.Agents[i])
		c.add(16, "ml/prod/train", running, i, 5)
	}
	c.job("web/prod/shop", `{"kind":"service"}`)
	c.add(10, "web/prod/shop", pending, 0, 0)
	require.Zero(t, Queue(&c.state, &machine, within).Need)
}

func TestQueue_OnlyAMachineThatIsSetAsideHelpsItsJobs(t *testing.T) {
	t.Parallel()
	for fields, setAside := range map[string]func(*placement.Status){
		`{"kind":"service","dedicated":true}`:      dedicate,
		`{"kind":"service","mesos_role":"public"}`: reserve,
	} {
		c := newCluster(t, 20)
		setAside(&c.state.Observed.Agents[0])
		c.job("ml/prod/serve", fields)
		c.job("web/prod/shop", `{"kind":"service"}`)
		c.add(40, "ml/prod/serve", pending, 0, 0)
		c.add(1, "web/prod/shop", pending, 0, 0)

		q := Queue(&c.state, Emptied(&c.state.Observed.Agents[5]), within)
		require.Equal(t, []int{1, 0}, []int{q.Helped, q.Need}, fields)
		q = Queue(&c.state, Emptied(&c.state.Observed.Agents[0]), within)
		require.Equal(t, []int{40, 2}, []int{q.Helped, q.Need}, "%s: its agent has room for 16", fields)

		c.tasks = c.tasks[:40]
		require.NotEmpty(t, Idle(&c.state, within, 10).Items, "%s: it does not wait for shared agents", fields)
	}
}

func TestIdle_SparesNoAgentThatOthersNeed(t *testing.T) {
	t.Parallel()
	for why, change := range map[string]func(*placement.Status){
		"other frameworks have tasks that use 3 CPUs there": func(a *placement.Status) { a.Neighbors.Used.CPUs = 3000 },
		"other frameworks have 1 persistent volume there":   func(a *placement.Status) { a.Neighbors.Volumes = 1 },
		"other frameworks may have":                         func(a *placement.Status) { a.Neighbors.IsPartial = true },
		"it has a reservation for the role aurora": func(a *placement.Status) {
			a.Neighbors.Roles = []string{"aurora"}
		},
		"it has a reservation for the role public": reserve,
		"it is dedicated":                          dedicate,
	} {
		c := newCluster(t, 3)
		change(&c.state.Observed.Agents[0])
		idle := Idle(&c.state, within, 10)
		require.Equal(t, "host-1", idle.Items[0].Host, why)
		require.Contains(t, idle.Why, "host-0: "+why)
	}
}

func TestIdle_KeepsTheLastSharedAgent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	dedicate(&c.state.Observed.Agents[1])
	idle := Idle(&c.state, within, 10)
	require.Empty(t, idle.Items)
	require.Equal(t, "host-0: it is the last agent that is open to all jobs", idle.Why)
}
