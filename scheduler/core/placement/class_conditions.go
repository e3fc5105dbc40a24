package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// conditions are the constraints, preferences or shares of a class.
type conditions struct {
	all    []constraint.Constraint // at most 31, unless joined
	joined bool                    // they count as one condition, which holds if all do
	cost   int                     // see matchCost
	// met caches a bit mask of the conditions that each set of attributes meets, with cachedBit set. It is not used if
	// a condition is on the host.
	met     []uint32
	byHosts bool
	byAgent []agentResult // see matchHost
}

const cachedBit = 1 << 31

// parseConditions returns conditions with empty caches.
func parseConditions(texts []string) (c conditions, err error) {
	for _, text := range texts {
		con, err := constraint.Parse(text)
		if err != nil {
			return c, err
		}
		c.all, c.cost = append(c.all, con), c.cost+matchCost(con, text)
		c.byHosts = c.byHosts || constraint.IsHost(con.Name())
	}
	return c, nil
}

// metBy returns which conditions an agent meets, by bit.
func (c *conditions) metBy(a *agent) uint32 {
	if len(c.all) == 0 {
		return 0
	}
	if c.byHosts {
		return c.matchHost(a)
	}
	for len(c.met) <= a.set {
		c.met = append(c.met, 0)
	}
	if c.met[a.set] == 0 {
		c.met[a.set] = c.match(a) | cachedBit
	}
	return c.met[a.set] &^ cachedBit
}

func (c *conditions) metAt(attrs constraint.Attributes) (met uint32) {
	if c.joined {
		if slices.ContainsFunc(c.all, func(con constraint.Constraint) bool { return !con.Match(attrs) }) {
			return 0
		}
		return 1
	}
	for i, con := range c.all {
		if con.Match(attrs) {
			met |= 1 << i
		}
	}
	return met
}

// taskAttributes has the attributes of the agent that a task runs on.
type taskAttributes struct {
	placer *Placer
	task   *record.Task
}

func (x taskAttributes) Attribute(name string) (string, bool) { return x.placer.valueOf(x.task, name) }

// sharesMetBy returns which shares a launched task meets. It uses the result for its agent, unless that has changed.
func (p *Placer) sharesMetBy(t *record.Task, cl *Class) uint32 {
	a := p.agents[t.Agent]
	unchanged := a != nil && a.described && a.host == t.Host
	for _, con := range cl.shares.all {
		if recorded, ok := t.PlacedOn[con.Name()]; ok && unchanged {
			value, known := a.value(con.Name())
			unchanged = known && value == recorded
		}
	}
	if unchanged {
		return cl.shares.metBy(a)
	}
	return cl.shares.metAt(taskAttributes{p, t})
}
