package ui

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func (s *Server) addAgentsActions() {
	s.addActions(areaRoute, holdActions(true)...) // registered before the page, since values may contain slashes
	s.addActions(agentRoute, holdActions(false)...)
	s.addActions("/ui/agents", bulkHoldActions()...)
}

// holdOp is an operation that holds agents or ends a hold.
type holdOp struct {
	name, label, done string
	drains            bool
	explain           string
	fields            []field
	send              func(
		*client.Client, context.Context, api.AgentsRequest, client.WriteOptions,
	) (*api.AgentsChanged, error)
}

// holdOps returns the operations on agents. Without several, they act on a single agent and have no
// batch size.
func holdOps(several bool) []holdOp {
	duration := durationField("for", "For", "Activates the agents after this time.")
	drainFields := []field{durationField("deadline", "Deadline", "Stops the remaining tasks after this time.")}
	if several {
		drainFields = append(drainFields, field{
			Name:  "batch",
			Label: "At a time",
			Type:  "number",
			Help:  "Drains at most this many agents at a time. Leave it empty to drain all.",
		})
	}
	return []holdOp{
		{name: "freeze", label: "Freeze", done: "frozen", send: (*client.Client).FreezeAgents,
			fields:  []field{reasonField(), duration},
			explain: "The agents get no new tasks. Running tasks stay."},
		{name: "drain", label: "Drain", done: "being drained", drains: true, send: (*client.Client).DrainAgents,
			fields: append([]field{reasonField(), duration}, drainFields...),
			explain: "The agents get no new tasks, and running tasks are moved. " +
				"Replacements of a service's instances start first, and as many keep serving as their job wants."},
		{name: "decommission", label: "Decommission", done: "being decommissioned", drains: true,
			send: (*client.Client).DecommissionAgents, fields: append([]field{reasonField()}, drainFields...),
			explain: "Drains the agents permanently: they get no new tasks until other agents have taken their place."},
		{
			name:    "activate",
			label:   "Activate",
			done:    "active",
			send:    (*client.Client).ActivateAgents,
			explain: "The agents get new tasks again.",
		},
	}
}

// holdActions returns the actions for the agent in the path, or for all agents of an area.
func holdActions(area bool) (all []*action) {
	for _, h := range holdOps(area) {
		a := h.action(func(v *visit, _ url.Values) []string { return []string{v.arg("agent")} })
		a.fields = func(*visit) ([]field, error) { return slices.Clone(h.fields), nil }
		if !area {
			a.explain = strings.NewReplacer("The agents get", "The agent gets",
				"the agents permanently: they get no new tasks until other agents have taken their place",
				"the agent permanently: it gets no new tasks until another has taken its place").Replace(h.explain)
		}
		all = append(all, a)
	}
	return all
}

// bulkHoldActions returns the actions for selected agents and areas, which are in the query parameter
// agent.
func bulkHoldActions() (all []*action) {
	for _, h := range holdOps(true) {
		a := h.action(func(_ *visit, form url.Values) []string { return strings.Fields(form.Get("agents")) })
		a.fields = func(v *visit) ([]field, error) {
			agents := slices.Compact(slices.Sorted(slices.Values(v.r.URL.Query()["agent"])))
			if len(agents) == 0 {
				return nil, &api.Problem{
					Status: 400, Title: "No agent is chosen", Detail: "Choose some agents in the list first.",
				}
			}
			return append([]field{{Name: "agents", Label: "Agents", Help: "Host names, or racks such as rack=r1.",
				Type: "textarea", Value: strings.Join(agents, "\n"), Required: true}}, h.fields...), nil
		}
		all = append(all, a)
	}
	return all
}

// action returns an action that performs h on the agents that a request names.
func (h *holdOp) action(agents func(*visit, url.Values) []string) *action {
	return &action{name: h.name, operation: h.name + "-agents", label: h.label, danger: h.drains, explain: h.explain,
		warn: func(v *visit, form url.Values) []string { return h.sourceWarnings(v, agents(v, form)) },
		do: func(v *visit, form url.Values) (string, string, error) {
			r := api.AgentsRequest{Agents: agents(v, form), Reason: form.Get("reason")}
			duration, err := formDuration(form, "for")
			if err != nil {
				return "", "", err
			}
			deadline, err := formDuration(form, "deadline")
			if err != nil {
				return "", "", err
			}
			if form.Get("batch") != "" {
				r.Batch, err = formInt(form, "batch", "the number of agents at a time")
				if err != nil {
					return "", "", err
				}
			}
			r.For, r.Deadline = api.Duration(duration), api.Duration(deadline)
			changed, err := h.send(v.Client, v.ctx(), r, writeOptions())
			if err != nil {
				return "", "", err
			}
			result := fmt.Sprintf("%d agents are %s.", len(changed.Hosts), h.done)
			if len(changed.Hosts) == 1 {
				result = changed.Hosts[0] + " is " + h.done + "."
			}
			if !h.drains && len(changed.Warnings) > 0 { // the form of a drain has shown its warnings
				result += " " + strings.Join(changed.Warnings, ". ") + "."
			}
			return result, "", nil
		}}
}

// sourceWarnings names the jobs that a drain would move, and that may not start elsewhere.
func (h *holdOp) sourceWarnings(v *visit, agents []string) []string {
	if !h.drains || !v.May("check-sources", "") {
		return nil
	}
	report, err := v.Client.CheckSources(v.ctx(), api.SourceCheckRequest{Agents: agents})
	if err != nil {
		return []string{"Images and artifacts were not checked: " + problemText(err)}
	}
	return report.Warnings
}
