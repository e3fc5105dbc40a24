package ui

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addAgentActions() {
	for _, h := range holdOps() {
		s.addActions(areaRoute, h.onSeveral(func(v *visit) []string { return []string{v.arg("agent")} }))
	}
	for _, h := range holdOps() {
		s.addActions(agentRoute, h.onOne())
		s.addActions("/ui/agents", h.onSeveral(func(v *visit) []string { return v.selection("agent") }))
	}
}

// holdOp is an operation that holds agents or ends a hold.
type holdOp struct {
	name, label, verb string
	drains            bool
	explain           string
	fields            []field
	send              func(
		*client.Client, context.Context, api.AgentsRequest, client.WriteOptions,
	) (*api.AgentsChanged, error)
}

func holdOps() []holdOp {
	const volumesStay = "An instance with persistent volumes cannot move."
	duration := durationField("for", "For", "Ends this hold after that time.")
	deadline := durationField("deadline", "Deadline", "Stops the remaining tasks after this time.")
	return []holdOp{
		{name: "freeze", label: "Freeze", verb: "Froze", send: (*client.Client).FreezeAgents,
			fields: []field{reasonField(), duration},
			explain: "A frozen agent gets no new tasks. Running tasks stay. " +
				"Freezing an agent by name stops its drain, unless that would outlast the freeze."},
		{name: "drain", label: "Drain", verb: "Started to drain", drains: true, send: (*client.Client).DrainAgents,
			fields: []field{reasonField(), duration, deadline},
			explain: "A drained agent gets no new tasks, and its tasks are moved. " +
				"Replacements of a service's instances start first, and as many keep serving as their job wants. " +
				volumesStay},
		{name: "decommission", label: "Decommission", verb: "Started to decommission", drains: true,
			send: (*client.Client).DecommissionAgents, fields: []field{reasonField(), deadline},
			explain: "Drains an agent permanently: it gets no new tasks until another has taken its place. " +
				volumesStay},
		{name: "activate", label: "Activate", verb: "Activated", send: (*client.Client).ActivateAgents,
			explain: "Ends the drains of an agent or, if it has none, its freezes and decommissions. " +
				"For an area, ends only the holds that were requested for it."},
	}
}

// onOne returns the action for the agent in the path.
func (h holdOp) onOne() *action {
	a := h.action(func(v *visit) []string { return []string{v.arg("agent")} })
	a.basis = func(v *visit, _ url.Values) (subject, error) {
		agent, err := v.Agent(v.ctx(), v.arg("agent"))
		if err != nil {
			return subject{}, err
		}
		s := subject{Name: agent.Host, Facts: []fact{{"State", describeHolds(agent)}},
			settings: url.Values{"reason": {""}}}
		if agent.Hold != nil {
			s.settings.Set("reason", agent.Hold.Reason)
		}
		return s, nil
	}
	return a
}

// onSeveral returns the action for the agents and areas, such as rack=r1, that a request names.
func (h holdOp) onSeveral(selected func(*visit) []string) *action {
	if h.drains {
		h.fields = append(slices.Clone(h.fields), field{Name: "batch", Label: "At a time", Type: "number",
			Help: "Drains at most this many agents at a time. Leave it empty to drain all."})
	}
	a := h.action(selected)
	a.basis = func(v *visit, _ url.Values) (subject, error) { return v.agentsBasis(selected(v)) }
	return a
}

// agentsBasis has a fact for each state that the named agents are in.
func (v *visit) agentsBasis(names []string) (subject, error) {
	if len(names) == 0 {
		return subject{}, &api.Problem{
			Status: http.StatusBadRequest, Title: "No agent is chosen", Detail: "Choose some agents in the list first.",
		}
	}
	all, err := v.Agents(v.ctx())
	if err != nil {
		return subject{}, err
	}
	hostsByState := map[string][]string{}
	for i := range all {
		if a := &all[i]; slices.ContainsFunc(names, func(name string) bool { return namesAgent(name, a) }) {
			state := describeHolds(a)
			hostsByState[state] = append(hostsByState[state], a.Host)
		}
	}
	const maxHostsNamed = 8
	s := subject{Name: english.List(names, 3), version: digestOf(hostsByState)}
	for _, state := range slices.Sorted(maps.Keys(hostsByState)) {
		s.Facts = append(s.Facts, fact{english.List(hostsByState[state], maxHostsNamed), state})
	}
	return s, nil
}

// namesAgent reports whether a name is an agent's host, its ID, or an area that it is in.
func namesAgent(name string, a *api.Agent) bool {
	attribute, value, isArea := strings.Cut(name, "=")
	if !isArea {
		return name == a.Host || name == a.ID
	}
	actual, ok := attributeOf(a, attribute)
	return ok && actual == value
}

// describeHolds returns all that was requested for a machine, so that a form notices a hold that a stronger one hides.
func describeHolds(a *api.Agent) string {
	if len(a.Holds) <= 1 {
		return describeHold(a.Hold)
	}
	var all []string
	for i := range a.Holds {
		all = append(all, describeHold(&a.Holds[i]))
	}
	return strings.Join(all, "; ")
}

// describeHold returns what was requested for a machine, without its progress.
func describeHold(h *api.AgentHold) string {
	if h == nil {
		return "active"
	}
	text := holdVerb(h.State) + factIf(h.Area != "", " with "+h.Area) + factIf(h.By != "", " by "+h.By)
	text += factIf(h.Until != nil, ", until "+factTime(h.Until))
	text += factIf(h.Deadline != nil, ", deadline "+factTime(h.Deadline))
	return withRemark(text, h.Reason)
}

// action returns an action that performs h on the agents that a request names.
func (h holdOp) action(selected func(*visit) []string) *action {
	return &action{name: h.name, operation: h.name + "-agents", label: h.label, danger: h.drains, explain: h.explain,
		fields: staticFields(h.fields...),
		warn:   func(v *visit) []string { return h.sourceWarnings(v, selected(v)) },
		do: func(v *visit, in submission) (result, error) {
			r, err := agentsRequest(selected(v), in.Values)
			if err != nil {
				return result{}, err
			}
			changed, err := h.send(v.Client, v.ctx(), r, in.options())
			if err != nil {
				return result{}, err
			}
			if len(changed.Hosts) == 1 {
				return result{text: h.verb + " " + changed.Hosts[0] + "."}, nil
			}
			return result{text: h.verb + " " + english.Count(len(changed.Hosts), "agent") + "."}, nil
		}}
}

func agentsRequest(agents []string, values url.Values) (api.AgentsRequest, error) {
	r := api.AgentsRequest{Agents: agents, Reason: values.Get("reason")}
	duration, err := formDuration(values, "for")
	if err != nil {
		return r, err
	}
	deadline, err := formDuration(values, "deadline")
	if err != nil {
		return r, err
	}
	r.For = api.Duration(duration)
	r.Deadline = api.Duration(deadline)
	if values.Get("batch") == "" {
		return r, nil
	}
	r.Batch, err = formInt(values, "batch")
	if err == nil && r.Batch == 0 { // the API would read it as all
		err = fieldError{"batch", "enter at least 1, or leave it empty to drain all"}
	}
	return r, err
}

// sourceWarnings names the jobs that a drain would move, and that may not start elsewhere.
func (h holdOp) sourceWarnings(v *visit, agents []string) []string {
	if !h.drains {
		return nil
	}
	report, err := v.Client.CheckSources(v.ctx(), api.SourceCheckRequest{Agents: agents})
	if err != nil {
		return []string{"Images and artifacts were not checked: " + describeError(err)}
	}
	return report.Warnings
}
