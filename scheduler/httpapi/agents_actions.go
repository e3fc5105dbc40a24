package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/sources"
)

func (s agentHandlers) freezeAgents(
	ctx context.Context, _ *struct{}, in *api.AgentsRequest,
) (*opResponse[api.AgentsChanged], error) {
	return s.holdAgents(ctx, in, api.AgentFrozen)
}

func (s agentHandlers) drainAgents(
	ctx context.Context, _ *struct{}, in *api.AgentsRequest,
) (*opResponse[api.AgentsChanged], error) {
	return s.holdAgents(ctx, in, api.AgentDraining)
}

func (s agentHandlers) decommissionAgents(
	ctx context.Context, _ *struct{}, in *api.AgentsRequest,
) (*opResponse[api.AgentsChanged], error) {
	return s.holdAgents(ctx, in, api.AgentDecommissioned)
}

// maxBatch is well above the number of machines that anybody drains concurrently.
const maxBatch = 100_000

// holdAgents freezes, drains or decommissions the agents that a request selects.
func (s agentHandlers) holdAgents(
	ctx context.Context, in *api.AgentsRequest, state api.HoldState,
) (*opResponse[api.AgentsChanged], error) {
	selected, err := s.selectAgents(ctx, in, hasAgent)
	if err != nil {
		return nil, err
	}
	op := core.HoldAgents{Hosts: selected.single, Areas: selected.areas, Drain: state == api.AgentDraining,
		Decommission: state == api.AgentDecommissioned,
		Batch:        in.Batch, Reason: in.Reason, DrainTimeout: in.Deadline.Millis(), Unchecked: in.Unchecked}
	if len(in.Where) > 0 {
		op.Selection = core.SelectedByCondition
	}
	op.Until, err = expiryAfter("body.for", in.For)
	if err != nil {
		return nil, err
	}
	if _, err = expiryAfter("body.deadline", in.Deadline); err != nil {
		return nil, err
	}
	switch {
	case state == api.AgentFrozen && in.Deadline != 0:
		return nil, invalidInput("body.deadline", in.Deadline, "does not apply: tasks on a frozen agent keep running")
	case state == api.AgentFrozen && in.Unchecked:
		return nil, invalidInput("body.unchecked", true, "does not apply: tasks on a frozen agent keep running")
	case state == api.AgentFrozen && in.Batch != 0:
		return nil, invalidInput("body.batch", in.Batch, "does not apply: agents are frozen immediately")
	case state == api.AgentDecommissioned && in.For != 0:
		return nil, invalidInput("body.for", in.For,
			"does not apply: a decommissioned agent does not come back; see drain")
	case in.Batch < 0 || in.Batch > maxBatch:
		return nil, invalidInput("body.batch", in.Batch, "is %d: it must be from 1 to %d", in.Batch, maxBatch)
	}
	before := s.Scheduler.View()
	out, err := s.changeAgents(ctx, op, selected.hosts)
	if err != nil {
		return nil, err
	}
	if state == api.AgentFrozen {
		out.Body.Warnings = core.JoinWarnings(drainWarnings(s.Scheduler.View(), selected.hosts))
	} else {
		out.Body.Warnings = s.sourceWarnings(ctx, sources.JobsOn(before, selected.hosts)...)
	}
	replaced := core.JoinWarnings(replacementWarnings(before, s.Scheduler.View(), selected.hosts))
	out.Body.Warnings = slices.Concat(out.Body.Warnings, replaced, selected.warnings())
	return out, nil
}

func (s agentHandlers) activateAgents(
	ctx context.Context, _ *struct{}, in *api.AgentsRequest,
) (*opResponse[api.AgentsChanged], error) {
	selected, err := s.selectAgents(ctx, in, isHeldByUser)
	if err != nil {
		return nil, err
	}
	out, err := s.changeAgents(ctx, core.ReleaseAgents{Hosts: selected.single, Areas: selected.areas}, selected.hosts)
	if err != nil {
		return nil, err
	}
	active, warnings := withoutHeld(s.Scheduler.View(), selected.hosts)
	out.Body.Hosts, out.Body.Warnings = active, core.JoinWarnings(selected.warnings(), warnings)
	return out, nil
}

func (s agentHandlers) changeAgents(
	ctx context.Context, op core.Op, hosts []string,
) (*opResponse[api.AgentsChanged], error) {
	result, _, err := s.execute(ctx, op)
	if err != nil {
		return nil, err
	}
	volumes := volumesOn(s.Scheduler.View(), hosts)
	return reply(api.AgentsChanged{Hosts: hosts, Volumes: volumes, Changed: result.Changed}), nil
}

func (s agentHandlers) checkSources(
	ctx context.Context, _ *struct{}, in *api.SourceCheckRequest,
) (*opResponse[api.SourceReport], error) {
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	if len(in.Agents)+len(in.Where) == 0 {
		report, err := s.sources.Check(ctx, sources.AllJobs(v), allSourcesWait)
		return reply(report), err
	}
	selected, err := s.selectAgents(ctx, &api.AgentsRequest{Agents: in.Agents, Where: in.Where}, anyAgent)
	if err != nil {
		return nil, err
	}
	report, err := s.sources.Check(ctx, sources.JobsOn(v, selected.hosts), someSourcesWait)
	return reply(report), err
}

// agentFilter reports whether a request applies to an agent that it selects by an area or a condition.
type agentFilter func(*engine.View, *placement.Status) bool

func anyAgent(*engine.View, *placement.Status) bool { return true }

// hasAgent excludes held machines that are gone.
func hasAgent(_ *engine.View, a *placement.Status) bool { return a.ID != "" }

func isHeldByUser(v *engine.View, a *placement.Status) bool { return v.Hold(a.Host).IsHeldByUser() }

// expiryAfter validates d and returns the time d from now in Unix ms, or 0 if d is 0.
func expiryAfter(field string, d api.Duration) (int64, error) {
	if d == 0 {
		return 0, nil
	}
	if d.Std() < time.Second || d.Std() > api.MaxTimed {
		return 0, invalidInput(field, d, "is %s: it must be from 1s to %s", d, api.Duration(api.MaxTimed))
	}
	return time.Now().Add(d.Std()).UnixMilli(), nil
}

// agentSelection holds the agents that a request selects.
type agentSelection struct {
	hosts  []string // of all selected agents, sorted
	areas  []string // attribute=value
	single []string // the hosts that are selected by name or by a condition, sorted
	// Hosts that are left out because a condition tests their attributes, which are unknown.
	skipped []string
}

// maxSkippedNamed is how many skipped machines a warning names.
const maxSkippedNamed = 10

// warnings names the machines that were skipped, if there are any.
func (a *agentSelection) warnings() []string {
	if len(a.skipped) == 0 {
		return nil
	}
	return []string{"skipped machines whose attributes are unknown while their agents are away: " +
		english.List(a.skipped, maxSkippedNamed) + ". To include them, name them instead of using a condition"}
}

// selectAgents returns the agents that a request selects.
func (s agentHandlers) selectAgents(
	ctx context.Context, in *api.AgentsRequest, applies agentFilter,
) (selected agentSelection, err error) {
	if err := checkReason(in.Reason); err != nil {
		return selected, err
	}
	var parser constraint.Parser
	var where []constraint.Constraint
	for i, text := range in.Where {
		c, err := parser.Parse(text)
		if err != nil {
			return selected, invalidInput("body.where", in.Where[i], "%v", err)
		}
		where = append(where, c)
	}
	if len(in.Agents) == 0 == (len(where) == 0) {
		return selected, invalidInput("body.agents", nil, "or `where` says which agents: name one of the two")
	}
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return selected, err
	}
	agents, _, err := agentsAndHeldHosts(ctx, v)
	if err != nil {
		return selected, err
	}
	var names []string
	for i := range agents {
		for _, a := range agents[i].Attributes {
			names = append(names, a.Name)
		}
	}
	if err := constraint.CheckAttributes(where, names); err != nil {
		return selected, newProblem(http.StatusNotFound, "%v", err).withKind("not-found")
	}
	var named map[string]bool
	if len(where) > 0 {
		selected.addMatching(v, agents, where, applies)
	} else {
		named = selected.addNamed(v, agents, in.Agents, applies)
	}
	selected.hosts = slices.Compact(slices.Sorted(slices.Values(selected.hosts)))
	selected.single = slices.Compact(slices.Sorted(slices.Values(selected.single)))
	unknown := slices.DeleteFunc(slices.Clone(in.Agents), func(name string) bool { return named[name] })
	switch {
	case len(unknown) > 0:
		return selected, newProblem(http.StatusNotFound, "no agent is called %s, by id or host",
			strings.Join(unknown, ", ")).withKind("not-found")
	case len(selected.hosts)+len(selected.areas) == 0:
		details := append([]string{strings.Join(in.Where, " and ")}, selected.warnings()...)
		return selected, newProblem(http.StatusNotFound, "no agent meets %s", strings.Join(details, "; ")).
			withKind("not-found")
	}
	return selected, nil
}

// addMatching selects the agents that meet all conditions.
func (a *agentSelection) addMatching(
	v *engine.View, agents []placement.Status, where []constraint.Constraint, applies agentFilter,
) {
	testsAttributes := slices.ContainsFunc(where, func(c constraint.Constraint) bool { return c.Name() != "host" })
	for i := range agents {
		agent := &agents[i]
		isViolated := func(c constraint.Constraint) bool { return !c.Match(attributesWithHost{agent}) }
		if slices.ContainsFunc(where, isViolated) || !applies(v, agent) {
			continue
		}
		lacksAttributes := !agent.Active && len(agent.Attributes) == 0
		if testsAttributes && lacksAttributes { // it would meet any negative condition
			a.skipped = append(a.skipped, agent.Host)
			continue
		}
		a.hosts = append(a.hosts, agent.Host)
		a.single = append(a.single, agent.Host)
	}
}

// addNamed selects agents by their hosts, IDs and areas. It returns which of these names exist.
func (a *agentSelection) addNamed(
	v *engine.View, agents []placement.Status, names []string, applies agentFilter,
) (exists map[string]bool) {
	isWanted, exists := map[string]bool{}, map[string]bool{}
	for _, name := range names {
		if strings.Contains(name, "=") && !isWanted[name] {
			a.areas = append(a.areas, name)
			exists[name] = len(v.AreaRequests(name)) > 0
		}
		isWanted[name] = true
	}
	for i := range agents {
		agent := &agents[i]
		if isWanted[agent.Host] || agent.ID != "" && isWanted[agent.ID] {
			a.hosts = append(a.hosts, agent.Host)
			a.single = append(a.single, agent.Host)
			exists[agent.Host], exists[agent.ID] = true, true
		}
		for _, area := range a.areas {
			wasInArea := len(agent.Attributes) == 0 && isHeldWith(v.Hold(agent.Host), area) // its agent is away
			if !core.InArea(agent, area) && !wasInArea {
				continue
			}
			exists[area] = true
			if applies(v, agent) {
				a.hosts = append(a.hosts, agent.Host)
			}
		}
	}
	return exists
}

// attributesWithHost adds the host name to an agent's attributes.
type attributesWithHost struct{ *placement.Status }

// Attribute implements constraint.Attributes.
func (a attributesWithHost) Attribute(name string) (string, bool) { return a.Value(name) }
