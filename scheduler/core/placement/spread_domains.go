package placement

import (
	"cmp"
	"slices"
	"strings"
)

// domain has the agents with the same value of an attribute, within another domain. The outermost domain
// has all agents.
type domain struct {
	value        string
	number       int // see grouping; 0 for the outermost
	agents       []*agent
	cursor       int       // where the next search in it starts
	children     []*domain // by the next attribute, sorted by value; agents without it are in none
	childNumbers []int32   // the numbers of children, which searches read together
	parent       *domain
	index        int // index in parent.children
	nextChild    int // which child is searched first
}

// grouping is all agents, grouped by some attributes.
type grouping struct {
	*domain
	numbers numbers
}

// numbers has a number, from 1, for each domain of a grouping.
type numbers map[domainKey]int

// domainKey identifies a domain by its parent's number and its attribute value.
type domainKey struct {
	parent int
	value  string
}

// divide groups the agents of a domain by the value of an attribute, and those groups by the
// next attribute, and so on.
func (d *domain) divide(levels []string, numbers numbers) {
	if len(levels) == 0 {
		return
	}
	byValue := map[string]*domain{}
	bySet := map[int]*domain{} // many agents have the same attributes
	for _, a := range d.agents {
		child, known := bySet[a.set]
		if !known {
			child = d.childFor(a, levels[0], byValue, numbers)
			bySet[a.set] = child
		}
		if child != nil {
			child.agents = append(child.agents, a)
		}
	}
	slices.SortFunc(d.children, func(a, b *domain) int { return cmp.Compare(a.value, b.value) })
	d.childNumbers = make([]int32, len(d.children))
	for i, child := range d.children {
		child.index, d.childNumbers[i] = i, int32(child.number)
		child.divide(levels[1:], numbers)
	}
}

// childFor returns the subdomain for an agent's value of an attribute, creating it if needed; nil if the agent lacks
// the attribute.
func (d *domain) childFor(a *agent, attribute string, byValue map[string]*domain, numbers numbers) *domain {
	value, ok := a.value(attribute)
	if !ok || byValue[value] != nil {
		return byValue[value]
	}
	key := domainKey{d.number, value}
	if numbers[key] == 0 {
		numbers[key] = len(numbers) + 1
	}
	child := &domain{value: value, number: numbers[key], parent: d}
	byValue[value] = child
	d.children = append(d.children, child)
	return child
}

// maxGroupings limits the number of cached groupings.
const maxGroupings = 100

// group returns all agents, grouped by attributes. The result is cached until agents change.
func (p *Placer) group(levels []string) *grouping {
	if len(levels) == 1 {
		return p.grouping(levels[0], levels)
	}
	return p.grouping(strings.Join(levels, ","), levels)
}

func (p *Placer) grouping(key string, levels []string) *grouping {
	if g := p.groupings[key]; g != nil {
		return g
	}
	if p.groupings == nil || len(p.groupings) >= maxGroupings {
		p.groupings = map[string]*grouping{}
	}
	g := &grouping{domain: &domain{}, numbers: numbers{}}
	if len(levels) > 0 {
		g.agents = p.group(nil).agents
		g.divide(levels, g.numbers)
	} else {
		g.agents = slices.Clone(p.all)
	}
	p.groupings[key] = g
	return g
}

// rotate makes the next search begin after a domain that was searched. Otherwise the first domains would
// get the first instances of all services.
func (d *domain) rotate() {
	for ; d.parent != nil; d = d.parent {
		d.parent.nextChild = (d.index + 1) % len(d.parent.children)
	}
}

// agentAt returns the agent on a host, nil if there is none. If the host was set up anew, it returns the
// new agent.
func (p *Placer) agentAt(host string) *agent {
	if p.hosts == nil {
		p.hosts = make(map[string]*agent, len(p.all))
		for _, a := range p.all {
			if b := p.hosts[a.host]; b == nil || a.supersedes(b) {
				p.hosts[a.host] = a
			}
		}
	}
	return p.hosts[host]
}

// supersedes reports whether an agent is more likely than another one to be the current agent of their machine.
func (a *agent) supersedes(b *agent) bool {
	return cmp.Or(boolDelta(b.active, a.active), len(a.attributes)-len(b.attributes), cmp.Compare(a.id, b.id)) > 0
}
