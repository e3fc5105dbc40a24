package ui_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// renderWithAgent returns a page of a cluster with one agent, h1.
func renderWithAgent(t *testing.T, address string, a api.Agent) string {
	t.Helper()
	a.ID, a.Host, a.Attributes = "S1", "h1", map[string]string{"pool": "ml"}
	return renderOver(t, address, map[string]any{
		"/v1/agents": api.Page[api.Agent]{Items: []api.Agent{a}}, "/v1/agents/h1": a,
		"/v1/dedications": api.Page[api.Dedication]{Items: a.Dedications},
		"/v1/summary":     api.Summary{By: "pool"}, "/v1/tasks": api.Page[api.Task]{},
	})
}

var agentPages = []string{"/ui/agents", "/ui/agents/h1", "/ui/agents/pool=ml"}

func TestAgentPages_CallNoSharedMachineEmpty(t *testing.T) {
	t.Parallel()
	hold := &api.AgentHold{State: api.AgentDraining, At: time.Now(), DrainedAt: new(time.Now())}
	others := &api.OtherFrameworks{Remains: "other frameworks have 1 persistent volume there"}
	for _, address := range agentPages {
		require.Contains(t, renderWithAgent(t, address, api.Agent{Hold: hold}), "can be switched off", address)
		text := renderWithAgent(t, address, api.Agent{Hold: hold, Others: others})
		require.Contains(t, text, "frameworks have 1 persistent volume there", address)
		require.NotRegexp(t, "switched off|>empty<|1 empty|No task runs", text, address)
	}
}

func TestAgentPages_ShowDedicationsAndRoles(t *testing.T) {
	t.Parallel()
	agent := api.Agent{
		Dedications: []api.Dedication{{Agents: "pool=ml", Jobs: []string{"ml/*/*"}, Hosts: []string{"h1"}}},
		Intruders:   []api.Intruder{{Task: "t1", Job: "web/prod/shop", Instance: new(2), Leaves: "is stopping"}},
		Roles:       []api.RoleReservation{{Role: "slave_public"}},
		Others:      &api.OtherFrameworks{ReservedFor: []string{"aurora"}},
		Actions:     api.Actions{"dedicate-agents"},
	}
	for _, address := range agentPages {
		text := renderWithAgent(t, address, agent)
		for _, want := range []string{"edicated to ml/*/*", "ntruder", "slave_public", "aurora"} {
			require.Contains(t, text, want, address)
		}
	}
	require.Regexp(t, `(?s)/do/dedicate.*web/prod/shop.*is stopping`, renderWithAgent(t, "/ui/agents/h1", agent))
}

func TestDedicateForm_DedicatesAnAttributeThatNoAgentHasYet(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	b := s.browse()
	form := b.click(b.open("/ui/agents"), "Dedicate")
	form = b.send(form, url.Values{"agents": {"pool=ml"}, "jobs": {"ML/*/*"}})
	require.Contains(t, form.text, "can match no job")
	done := b.send(form, url.Values{"jobs": {"ml/*/* web/*/*"}})
	require.Contains(t, done.text, "Dedicated pool=ml.")
	require.Contains(t, b.open("/ui/agents/do/dedicate?agent=pool%3Dml").text, `value="ml/*/* web/*/*"`)

	done = b.send(b.click(done, "Undedicate"), nil)
	require.Contains(t, done.text, "Ended the dedication of pool=ml.")
	all, err := c.Dedications(t.Context())
	require.NoError(t, err)
	require.Empty(t, all)
}
