package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestDedicate_PrintsHostsAndWarnings(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"POST /v1/agents/dedicate":   api.AgentsChanged{Hosts: []string{"a"}, Warnings: []string{"matches no job"}},
		"POST /v1/agents/undedicate": api.AgentsChanged{Hosts: []string{"a"}, Changed: true},
		"GET /v1/dedications": api.Page[api.Dedication]{Items: []api.Dedication{
			{Agents: "dedicated=ml", Hosts: []string{"b"}},
			{Agents: "pool=ml", Jobs: []string{"ml/*/*"}, Hosts: []string{"a"}, By: "ann", Reason: "GPUs"},
		}},
	})
	code, out, errs := r.run("agent", "dedicate", "a,host=b", "dedicated=x,y",
		"--to", "ml/*/*", "--to", "ops/prod/logs")
	require.Zero(t, code, errs)
	require.Contains(t, r.lastWrite(), `{"agents":["a","host=b","dedicated=x,y"],"jobs":["ml/*/*","ops/prod/logs"]}`)
	require.Equal(t, "a is dedicated to ml/*/*, ops/prod/logs.\n"+
		"The dedication applies to agents that join with dedicated=x,y later.\n", out)
	require.Contains(t, errs, "matches no job")

	_, out, _ = r.run("agent", "undedicate", "a")
	require.Equal(t, "a is no longer dedicated.\n", out)
	_, out, _ = r.run("agent", "dedications")
	require.Regexp(t, `dedicated=ml +other teams' jobs +b +\(attribute\).*\npool=ml +ml/\*/\* +a +ann +GPUs\n`, out)
	code, _, errs = r.run("agent", "dedicate", "a")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "--to")
}

func TestDedicate_AsksBeforeItTakesMostAgents(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/agents":           api.Page[api.Agent]{Items: drainingAgents(0, 0, 0)},
		"POST /v1/agents/dedicate": api.AgentsChanged{},
	})
	p := openPTY(t)
	code := p.run(r, "agent", "dedicate", "rack=r1", "host=new", "--to", "ml/*/*")
	p.await("Dedicate 3 of 3 agents?")
	_, err := p.master.WriteString("n\n")
	require.NoError(t, err)
	require.NotZero(t, <-code)
	require.Empty(t, r.lastWrite())
}

const othersRemain = "other frameworks have tasks that use 3 CPUs there"

func TestAgents_ShowWhoHasAPart(t *testing.T) {
	t.Parallel()
	agent := api.Agent{ID: "S1", Host: "h1",
		Dedications: []api.Dedication{{Agents: "pool=ml", Jobs: []string{"ml/*/*"}, By: "ann", Reason: "GPUs"}},
		Intruders:   []api.Intruder{{Job: "web/prod/shop", Instance: new(2), Leaves: "is stopping"}},
		Roles:       []api.RoleReservation{{Role: "public", Resources: api.Resources{CPUs: 2, Memory: api.GiB}}},
		Others:      &api.OtherFrameworks{ReservedFor: []string{"aurora"}, Remains: othersRemain},
	}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/agents": api.Page[api.Agent]{Items: []api.Agent{agent}}, "GET /v1/agents/S1": agent,
		"GET /v1/tasks": api.Page[api.Task]{},
	})
	_, out, _ := r.run("agent", "list")
	require.Contains(t, out, "dedicated to ml/*/*; 1 intruder; reserves for public, aurora; "+othersRemain)
	_, out, _ = r.run("agent", "show", "h1")
	for _, want := range []string{
		"to ml/*/*, through pool=ml, by ann: GPUs", "1GiB for the role public", "does not use: aurora", othersRemain,
		"Perigee has no tasks here.", "web/prod/shop/2  is stopping",
	} {
		require.Contains(t, out, want)
	}
}

func TestDrain_CallsNoSharedMachineEmpty(t *testing.T) {
	t.Parallel()
	drained := drainingAgents(0)
	drained[0].Others = &api.OtherFrameworks{Remains: othersRemain}
	event, err := json.Marshal(
		api.Event{Type: api.EventPrefix + "agent.drained", Data: api.EventData{Host: "10.0.0.0", Reason: othersRemain}})
	require.NoError(t, err)
	polled := map[string]any{
		"GET /v1/events": []*api.Deploy{}, "GET /v1/agents": api.Page[api.Agent]{Items: drained},
		"POST /v1/agents/drain": api.AgentsChanged{Hosts: []string{"10.0.0.0"}},
		"GET /v1/summary": api.Summary{
			By: "rack", Agents: api.AgentCounts{Barred: 1}, Places: []api.Place{{Value: "r1"}},
		},
	}
	streamed := map[string]any{
		"GET /v1/events": "data: " + string(event) + "\n\n",
		"GET /v1/agents": api.Page[api.Agent]{Items: drainingAgents(1)},
	}
	const lastLine = "Perigee's tasks have left 10.0.0.0; " + othersRemain + "\n"
	for _, test := range []struct {
		responses     map[string]any
		command, want string
	}{
		{polled, "agent drain 10.0.0.0", lastLine},
		{polled, "agent list --watch", lastLine},
		{streamed, "agent list --watch --timeout 10s", lastLine},
		{polled, "agent list", "Drained agents: 1 shared with other frameworks"},
		{polled, "status --cluster", "1 shared with other frameworks"},
	} {
		code, out, errs := newFakeAPI(t, test.responses).run(strings.Fields(test.command)...)
		require.Zero(t, code, errs)
		require.Contains(t, out+errs, test.want, test.command)
		require.NotRegexp(t, "is empty|empty for|1 empty|1 of 1 drained|switched off", out+errs, test.command)
	}
}

func TestRebalance_CountsServicesNotIntruders(t *testing.T) {
	t.Parallel()
	moves := []api.Move{{Job: "web/prod/shop"}, {Job: "web/prod/shop", Instance: 1}}
	r := newFakeAPI(t, map[string]any{"POST /v1/rebalance": api.Rebalanced{Moves: moves, Began: true}})
	p := openPTY(t)
	code := p.run(r, "rebalance")
	p.await("Move instances of 1 service?")
	_, err := p.master.WriteString("y\n")
	require.NoError(t, err)
	require.Zero(t, <-code)
	require.Contains(t, r.lastWrite(), `{"jobs":["web/prod/shop"]}`)
}
