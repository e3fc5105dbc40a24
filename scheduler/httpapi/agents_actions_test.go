package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// A machine stays frozen after its agent is gone. It can still be activated, since another machine may
// take its name.
func TestActivate_GoneMachine(t *testing.T) { bubble.Run(t, testActivate_GoneMachine) }
func testActivate_GoneMachine(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agent is known", func() bool {
		return w.do("POST", "/v1/agents/freeze", `{"agents":["agent-4"]}`).status == http.StatusOK
	})
	w.deliver(core.AgentRemoved{Agent: "agent-4"})
	w.eventually("the agent is gone", func() bool {
		return strings.Contains(w.do("GET", "/v1/agents/host-4", "").body, `"gone":true`)
	})

	require.JSONEq(t, `{"hosts":["host-4"],"changed":true}`,
		w.do("POST", "/v1/agents/activate", `{"agents":["host-4"]}`).body)
	w.do("POST", "/v1/agents/activate", `{"agents":["host-4"]}`).problem(http.StatusNotFound)
}

// A machine without an agent has no attributes, so it would meet any negative condition.
func TestDrain_AConditionSkipsGoneMachines(t *testing.T) {
	bubble.Run(t, testDrain_AConditionSkipsGoneMachines)
}
func testDrain_AConditionSkipsGoneMachines(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agent is known", func() bool {
		return w.do("POST", "/v1/agents/decommission", `{"agents":["host-2"]}`).status == http.StatusOK
	})
	w.deliver(core.AgentRemoved{Agent: "agent-2"})
	w.eventually("the agent is gone", func() bool {
		return strings.Contains(w.do("GET", "/v1/agents/host-2", "").body, `"gone":true`)
	})

	require.JSONEq(t, `{"hosts":["host-3","host-4"],"changed":true}`,
		w.do("POST", "/v1/agents/drain", `{"where":["rack != r1"]}`).body)
}

func TestActivate_AConditionSkipsGoneMachines(t *testing.T) {
	bubble.Run(t, testActivate_AConditionSkipsGoneMachines)
}
func testActivate_AConditionSkipsGoneMachines(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agents are known", func() bool {
		return w.do("POST", "/v1/agents/drain", `{"agents":["host-1","host-2"]}`).status == http.StatusOK
	})
	w.deliver(core.AgentRemoved{Agent: "agent-2"})
	w.eventually("the agent is gone", func() bool {
		return strings.Contains(w.do("GET", "/v1/agents/host-2", "").body, `"gone":true`)
	})

	changed, err := w.ActivateAgents(ctx, api.AgentsRequest{Where: []string{"rack != r2"}}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"host-1"}, changed.Hosts)
	require.Len(t, changed.Warnings, 1)
	require.Contains(t, changed.Warnings[0], "host-2")
	p := w.do("POST", "/v1/agents/activate", `{"where":["rack != r2"]}`).problem(http.StatusNotFound)
	require.Contains(t, p.Detail, "host-2")

	require.JSONEq(t, `{"hosts":["host-2"],"changed":true}`,
		w.do("POST", "/v1/agents/activate", `{"where":["host != host-1"]}`).body, "its name is known")
}

// Draining a rack drains its machines, and shows what each task there waits for.
func TestDrain_Rack(t *testing.T) { bubble.Run(t, testDrain_Rack) }
func testDrain_Rack(t *testing.T) {
	w := begin(t)
	w.racks()
	w.put("web/prod/hello", strings.Replace(service, `"kind"`, `"ready":{"after":"1ms"},"kind"`, 1))
	w.eventually("both instances serve", func() bool {
		return read[api.Job](w, "/v1/jobs/web/prod/hello").Tasks.Ready == 2
	})
	w.eventually("the agents are known", func() bool {
		return w.do("POST", "/v1/agents/drain", `{"agents":["rack=r1"],"reason":"new switch"}`).status == http.StatusOK
	})
	agent := read[api.Agent](w, "/v1/agents/host-1")
	require.Equal(t, "rack=r1", agent.Hold.Area)
	require.Len(t, agent.Hold.Leaving, 2)
	require.Equal(t, "web/prod/hello", agent.Hold.Leaving[0].Job)
	require.Regexp(t, "^its replacement ", agent.Hold.Leaving[0].Waits)
	summary := read[api.Summary](w, "/v1/summary?by=rack")
	for _, p := range summary.Places {
		require.Equal(t, p.Value == "r1", p.Hold != nil, p.Value)
	}

	require.JSONEq(t, `{"hosts":["host-1"],"changed":true}`,
		w.do("POST", "/v1/agents/activate", `{"agents":["rack=r1"]}`).body)
	require.Nil(t, read[api.Agent](w, "/v1/agents/host-1").Hold)
	w.do("POST", "/v1/agents/drain", `{"agents":["rack=r9"]}`).problem(http.StatusNotFound)
}

func TestHoldAgents_BadInput(t *testing.T) { bubble.Run(t, testHoldAgents_BadInput) }
func testHoldAgents_BadInput(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agents are known", func() bool {
		return len(read[api.Page[api.Agent]](w, "/v1/agents").Items) == 4
	})
	for _, c := range []struct{ path, body, want string }{
		{"freeze", `{"agents":["host-1"],"deadline":"1h"}`,
			"body.deadline: does not apply: tasks on a frozen agent keep running"},
		{"freeze", `{"agents":["host-1"],"batch":2}`, "body.batch: does not apply: agents are frozen immediately"},
		{"drain", `{"agents":["host-1"],"batch":-1}`, "body.batch: is -1: it must be from 1 to 100000"},
		{"decommission", `{"agents":["host-1"],"for":"1h"}`,
			"body.for: does not apply: a decommissioned agent does not come back; see drain"},
		{"drain", `{}`, "body.agents: or `where` says which agents: name one of the two"},
	} {
		p := w.do("POST", "/v1/agents/"+c.path, c.body).problem(http.StatusUnprocessableEntity)
		require.Equal(t, c.want, p.Errors[0].Location+": "+p.Errors[0].Message)
	}
	require.Nil(t, read[api.Agent](w, "/v1/agents/host-1").Hold)
}

func TestActivate_NamesMachinesThatAreStillFrozen(t *testing.T) {
	bubble.Run(t, testActivate_NamesMachinesThatAreStillFrozen)
}
func testActivate_NamesMachinesThatAreStillFrozen(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agents are known", func() bool {
		return w.do("POST", "/v1/agents/freeze", `{"agents":["host-3"],"reason":"bad disk"}`).status == http.StatusOK
	})
	both := api.AgentsRequest{Agents: []string{"host-2", "host-3"}, Batch: 1}
	_, err := w.DrainAgents(ctx, both, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, read[api.Agent](w, "/v1/agents/host-3").Barred, "bad disk", "while it waits for its turn")

	changed, err := w.ActivateAgents(ctx, api.AgentsRequest{Agents: both.Agents}, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, changed.Hosts, "host-2")
	require.NotContains(t, changed.Hosts, "host-3")
	require.Len(t, changed.Warnings, 1)
	require.Regexp(t, "^host-3 is still frozen by .*: bad disk", changed.Warnings[0])
}

func TestActivate_ARackKeepsTheHoldsOfItsMachines(t *testing.T) {
	bubble.Run(t, testActivate_ARackKeepsTheHoldsOfItsMachines)
}
func testActivate_ARackKeepsTheHoldsOfItsMachines(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agents are known", func() bool {
		const request = `{"agents":["host-3"],"reason":"bad disk"}`
		return w.do("POST", "/v1/agents/decommission", request).status == http.StatusOK
	})
	rack := api.AgentsRequest{Agents: []string{"rack=r2"}}
	changed, err := w.FreezeAgents(ctx, api.AgentsRequest{Agents: rack.Agents, For: api.Duration(time.Hour)},
		client.WriteOptions{})
	require.NoError(t, err)
	require.Regexp(t, "^host-3 is still decommissioned by .*: bad disk$", changed.Warnings[0])
	agent := read[api.Agent](w, "/v1/agents/host-3")
	require.Equal(t, api.AgentDecommissioned, agent.Hold.State)
	require.Nil(t, agent.Hold.Until)
	require.Len(t, agent.Holds, 2)
	require.Equal(t, "rack=r2", agent.Holds[1].Area)
	require.NotNil(t, agent.Holds[1].Until)

	w.deliver(core.AgentRemoved{Agent: "agent-2"})
	w.eventually("the agent is gone", func() bool { return read[api.Agent](w, "/v1/agents/host-2").Gone })
	changed, err = w.ActivateAgents(ctx, rack, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"host-2"}, changed.Hosts)
	require.Len(t, changed.Warnings, 1)
	require.Regexp(t, "^host-3 is still decommissioned .*`perigee agent activate host-3`$", changed.Warnings[0])

	changed, err = w.ActivateAgents(ctx, rack, client.WriteOptions{})
	require.NoError(t, err)
	require.False(t, changed.Changed)
	require.Len(t, read[api.Agent](w, "/v1/agents/host-3").Holds, 1)
}

func TestFreeze_ByAConditionStopsNoDrain(t *testing.T) {
	bubble.Run(t, testFreeze_ByAConditionStopsNoDrain)
}
func testFreeze_ByAConditionStopsNoDrain(t *testing.T) {
	w := begin(t)
	w.racks()
	w.eventually("the agents are known", func() bool {
		return w.do("POST", "/v1/agents/drain", `{"agents":["host-1"]}`).status == http.StatusOK
	})
	require.Contains(t, w.do("POST", "/v1/agents/freeze", `{"where":["rack=r1"]}`).body, "host-1 is still drained")
	require.Regexp(t, `^{"hosts":\["host-1"\],"changed":true,"warnings":\["host-1 is no longer drained[^"]*"\]}`,
		w.do("POST", "/v1/agents/freeze", `{"agents":["host-1"]}`).body)
	require.Equal(t, api.AgentFrozen, read[api.Agent](w, "/v1/agents/host-1").Hold.State)
}
