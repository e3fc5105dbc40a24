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
	op := core.HoldAgents{Hosts: selected.hostsOutsideAreas(), Areas: selected.areas, Drain: state == api.AgentDraining,
		Decommission: state == api.AgentDecommissioned,
		Batch:        in.Batch, Reason: in.Reason, DrainTimeout: in.Deadline.Millis(), Unchecked: in.Unchecked}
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
	if err == nil && state != api.AgentFrozen {
		out.Body.Warnings = s.sourceWarnings(ctx, sources.JobsOn(before, selected.hosts)...)
	}
	if err == nil {
		out.Body.Warnings = append(out.Body.Warnings, selected.warnings()...)
	}
	return out, err
}

func (s agentHandlers) activateAgents(
	ctx context.Context, _ *struct{}, in *api.AgentsRequest,
) (*opResponse[api.AgentsChanged], error) {
	selected, err := s.selectAgents(ctx, in, func(v *engine.View, a *placement.Status, area string) bool {
		hold := core.UserHold(v.Hold(a.Host))
		// Else it was held individually.
		return hold != nil && (hold.Area == area || v.AreaHold(area) == nil)
	})
	if err != nil {
		return nil, err
	}
	out, err := s.changeAgents(ctx, core.ReleaseAgents{Hosts: selected.hosts, Areas: selected.areas}, selected.hosts)
	if err != nil {
		return nil, err
	}
	active, warnings := withoutHeld(s.Scheduler.View(), selected.hosts)
	out.Body.Hosts, out.Body.Warnings = active, core.JoinWarnings(selected.warnings(), warnings)
	return out, nil
}

// withoutHeld returns the hosts that no user holds after their activation, and a warning for each of the others.
func withoutHeld(v *engine.View, hosts []string) (active, warnings []string) {
	active = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		hold := core.UserHold(v.Hold(host))
		if hold != nil {
			warnings = append(warnings, host+" is still "+core.HoldReason(hold)+"; to end that too, activate it again")
		}
		return hold != nil
	})
	return active, warnings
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

func anyAgent(*engine.View, *placement.Status, string) bool { return true }

// hasAgent excludes held machines that are gone.
func hasAgent(_ *engine.View, a *placement.Status, _ string) bool { return a.ID != "" }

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
	inArea map[string]bool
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

// hostsOutsideAreas returns the hosts that are in none of the areas.
func (a *agentSelection) hostsOutsideAreas() []string {
	return slices.DeleteFunc(slices.Clone(a.hosts), func(host string) bool { return a.inArea[host] })
}

// selectAgents returns the agents that a request selects. Agents selected by an area or a
// condition are included only if applies returns true; its area is "" for a condition.
func (s agentHandlers) selectAgents(
	ctx context.Context, in *api.AgentsRequest, applies func(v *engine.View, a *placement.Status, area string) bool,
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
	testsAttributes := slices.ContainsFunc(where, func(c constraint.Constraint) bool { return c.Name() != "host" })
	named := map[string]bool{}
	selected.inArea = map[string]bool{}
	for i := range agents {
		a := &agents[i]
		found := slices.Contains(in.Agents, a.Host) || a.ID != "" && slices.Contains(in.Agents, a.ID)
		for _, name := range in.Agents {
			if core.InArea(a, name) {
				named[name], found = true, found || applies(v, a, name)
				selected.inArea[a.Host] = true
			}
		}
		matches := len(where) > 0 &&
			!slices.ContainsFunc(where, func(c constraint.Constraint) bool { return !c.Match(attributesWithHost{a}) })
		if !found && !(matches && applies(v, a, "")) {
			continue
		}
		lacksAttributes := !a.Active && len(a.Attributes) == 0
		if testsAttributes && lacksAttributes { // it would meet any negative condition
			selected.skipped = append(selected.skipped, a.Host)
			continue
		}
		selected.hosts = append(selected.hosts, a.Host)
		named[a.Host], named[a.ID] = true, true
	}
	for _, name := range in.Agents {
		if strings.Contains(name, "=") && (named[name] || v.AreaHold(name) != nil) {
			selected.areas = append(selected.areas, name)
			named[name] = true
		}
	}
	slices.Sort(selected.hosts)
	selected.hosts = slices.Compact(selected.hosts)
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

// attributesWithHost adds the host name to an agent's attributes.
type attributesWithHost struct{ *placement.Status }

// Attribute implements constraint.Attributes.
func (a attributesWithHost) Attribute(name string) (string, bool) { return a.Value(name) }
