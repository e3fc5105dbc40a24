package ui

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/constraint"
)

// maxAgentsShown is the maximum number of agents on a page.
const maxAgentsShown = 250

const (
	agentRoute = "/ui/agents/{agent}"
	// areaRoute matches all agents with the same value of an attribute, such as rack=r1.
	areaRoute = "/ui/agents/{agent:[^/=]+=.*}"
)

// agentsPage shows the capacity of all agents, the held agents, the dedications, and one page of the list of agents.
type agentsPage struct {
	Agents      list[api.Agent]
	Summary     *api.Summary
	Held        list[api.Agent]
	Dedications list[api.Dedication]
	Drains      holdCounts // counts all held agents
	By          []string   // attributes to group agents by
	places      map[string]holdCounts
}

// At returns the number of held agents in a place.
func (p *agentsPage) At(place string) holdCounts { return p.places[place] }

// areaPage shows all agents with the same value of an attribute.
type areaPage struct {
	Area      string
	Agents    []api.Agent
	Drains    holdCounts
	api.Place // has no agents if all of them are gone
}

// Route returns the route for actions on the area.
func (p *areaPage) Route() string { return areaRoute }

// IsHeld reports whether a hold was requested for the area. Its activation ends no others.
func (p *areaPage) IsHeld() bool {
	isForArea := func(h api.AgentHold) bool { return h.Area == p.Area }
	hasAreaHold := func(a api.Agent) bool { return slices.ContainsFunc(a.Holds, isForArea) }
	return p.Hold != nil || slices.ContainsFunc(p.Agents, hasAreaHold)
}

// IsDedicated reports whether the area's attribute dedicates some of its agents.
func (p *areaPage) IsDedicated() bool {
	isForArea := func(d api.Dedication) bool { return d.Agents == p.Area }
	isDedicatedWithArea := func(a api.Agent) bool { return slices.ContainsFunc(a.Dedications, isForArea) }
	return slices.ContainsFunc(p.Agents, isDedicatedWithArea)
}

// leavingTask is a task that has yet to leave a machine.
type leavingTask struct {
	api.LeavingTask
	Host string
}

// Leaving returns the tasks that have yet to leave the area.
func (p *areaPage) Leaving() (all []leavingTask) {
	for _, a := range p.Agents {
		if a.Hold != nil {
			for _, t := range a.Hold.Leaving {
				all = append(all, leavingTask{t, a.Host})
			}
		}
	}
	return all
}

type agentPage struct {
	*api.Agent
	Tasks       []api.Task
	waitReasons map[string]string // what tasks wait for before leaving a drained machine, by ID
	usages
}

// Leaving reports whether tasks have yet to leave the machine. Leaves returns what a task waits for.
func (p *agentPage) Leaving() bool             { return len(p.waitReasons) > 0 }
func (p *agentPage) Leaves(task string) string { return p.waitReasons[task] }

func (s *Server) addAgentPages() {
	s.addPage("/ui/agents", "agents", func(v *visit) (string, any, error) {
		l, err := readPage(v, "cursor", maxAgentsShown, func(cursor string, limit int) (*api.Page[api.Agent], error) {
			return v.AgentPage(v.ctx(), limit, cursor)
		})
		if err != nil {
			return "", nil, err
		}
		p := &agentsPage{Agents: l}
		p.Summary, err = v.Summary(v.ctx(), v.query("by"))
		if err != nil {
			return "", nil, err
		}
		p.By = attributeNames(l.Listed, p.Summary.By)
		dedications, err := v.Dedications(v.ctx())
		if err != nil {
			return "", nil, err
		}
		p.Dedications = slicePage(v, "dedications", maxAgentsShown, dedications)
		return "Agents", p, v.addHeld(p)
	})
	s.addPage(areaRoute, "area", func(v *visit) (string, any, error) { return v.loadArea(v.arg("agent")) })
	s.addPage(agentRoute, "agent", func(v *visit) (string, any, error) { return v.loadAgent(v.arg("agent")) })
}

// addHeld adds the held agents, those with tasks first. If the summary shows none, it sends no request.
func (v *visit) addHeld(p *agentsPage) error {
	isHeld := func(a api.Agent) bool { return a.Hold != nil }
	if p.Summary.Agents.Barred == 0 && !slices.ContainsFunc(p.Agents.Listed, isHeld) {
		return nil
	}
	all, err := v.Agents(v.ctx())
	if err != nil {
		return err
	}
	held := slices.DeleteFunc(all, func(a api.Agent) bool { return !isHeld(a) })
	p.places = map[string]holdCounts{}
	for i := range held {
		a := &held[i]
		p.Drains.add(a)
		if value, ok := attributeOf(a, p.Summary.By); ok || !a.Gone {
			counts := p.places[value]
			counts.add(a)
			p.places[value] = counts
		}
	}
	slices.SortStableFunc(held, func(a, b api.Agent) int { return cmp.Compare(holdRank(&a), holdRank(&b)) })
	p.Held = slicePage(v, "held", maxAgentsShown, held)
	return nil
}

// attributeOf returns an attribute of an agent as placement sees it. For a machine that is gone, only the
// attribute in its area is known.
func attributeOf(a *api.Agent, name string) (string, bool) {
	if constraint.IsHost(name) {
		return a.Host, true
	}
	if value, ok := a.Attributes[name]; ok || a.Hold == nil {
		return value, ok
	}
	attribute, value, _ := strings.Cut(a.Hold.Area, "=")
	return value, attribute == name
}

// attributeNames returns the sorted names of all attributes of the agents, plus extra.
func attributeNames(agents []api.Agent, extra string) []string {
	names := map[string]bool{extra: true}
	for _, a := range agents {
		for name := range a.Attributes {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func (v *visit) loadArea(area string) (string, any, error) {
	name, value, _ := strings.Cut(area, "=")
	summary, err := v.Summary(v.ctx(), name)
	if err != nil {
		return "", nil, err
	}
	all, err := v.Agents(v.ctx())
	if err != nil {
		return "", nil, err
	}
	p := &areaPage{Area: area}
	for i := range all {
		if actual, ok := attributeOf(&all[i], name); ok && actual == value {
			p.Agents = append(p.Agents, all[i])
			p.Drains.add(&all[i])
		}
	}
	idx := slices.IndexFunc(summary.Places, func(p api.Place) bool { return p.Value == value })
	if idx >= 0 {
		p.Place = summary.Places[idx]
	} else if len(p.Agents) == 0 {
		return "", nil, &api.Problem{
			Status: http.StatusNotFound, Title: "Not found", Detail: "No agent has " + area + ".",
		}
	}
	return area, p, nil
}

func (v *visit) loadAgent(name string) (string, any, error) {
	a, err := v.Agent(v.ctx(), name)
	if err != nil {
		return "", nil, err
	}
	p := &agentPage{Agent: a, waitReasons: map[string]string{}, usages: v.loadUsage(client.UsageFilter{Host: a.Host})}
	if a.Hold != nil {
		for _, t := range a.Hold.Leaving {
			p.waitReasons[t.Task] = t.Waits
		}
	}
	p.Tasks, err = readAll(func(cursor string, limit int) (*api.Page[api.Task], error) {
		return v.Client.Tasks(v.ctx(), client.TaskFilter{Agent: a.ID, Limit: limit, Cursor: cursor})
	})
	return a.Host, p, err
}

// agentPath returns the path of an agent's page. For a machine that is gone, the API needs the host name.
func agentPath(a *api.Agent) string {
	if a.Gone {
		return pathOf("ui/agents", a.Host)
	}
	return pathOf("ui/agents", a.ID)
}
