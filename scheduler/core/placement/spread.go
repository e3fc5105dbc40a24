package placement

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// layout counts the instances of a service as they will be after the changes in progress:
// a task that is stopping, or has a replacement on its way, no longer counts where it is.
// That keeps a service even across deploys. Limits count all live tasks instead; see
// Siblings.
type layout struct {
	pass  uint64 // in which it was computed
	class *Class // of the next task
	hosts tally
	// staying and leaving count tasks by the number of their domains in Class.levels, as a tally does.
	staying, leaving []int32
	// lowest is the lowest rank of the agents in a domain that have capacity in this pass, MaxInt64 if none has. It has
	// only domains that were searched completely.
	lowest map[*domain]int64
	shares shareCounts
	// maxTier is the highest tier allowed in this pass, because no lower one has capacity; see search.tier.
	maxTier int
}

// allowTier allows agents up to a tier.
func (l *layout) allowTier(tier int) {
	l.maxTier = tier
	clear(l.lowest)
}

// tally counts staying and leaving tasks by place.
type tally struct{ staying, leaving map[string]int }

func newTally(size int) tally {
	return tally{staying: make(map[string]int, size), leaving: map[string]int{}}
}

// rank orders places for the next instance, lowest first: by staying tasks, then by leaving ones.
func (t *tally) rank(value string) int { return rank(t.staying[value], t.leaving[value]) }

func rank(staying, leaving int) int { return staying<<leavingBits | min(leaving, 1<<leavingBits-1) }

const leavingBits = 8

func (t *tally) add(value string, stays bool, n int) {
	if stays {
		t.staying[value] += n
	} else {
		t.leaving[value] += n
	}
}

// location is where a task runs, or would.
type location struct {
	host    string
	domains [api.MaxSpread]int // by the attributes of Class.levels; 0 if no agent is there
	met     uint32             // conditions of Class.shares
}

// add adds n instances. n may be negative.
func (l *layout) add(loc location, stays bool, n int) {
	l.count(loc, stays, n)
	if stays && len(l.class.shares.all) > 0 {
		l.shares.evaluate(l.class)
		clear(l.lowest) // the tiers of agents may have changed
	}
}

func (l *layout) count(loc location, stays bool, n int) {
	l.hosts.add(loc.host, stays, n)
	counts := l.leaving
	if stays {
		counts = l.staying
	}
	for i := range l.class.levels {
		counts[loc.domains[i]] += int32(n)
	}
	if stays && len(l.class.shares.all) > 0 {
		l.shares.add(loc.met, n)
	}
}

// layoutOf returns the layout for the next task of a class. It is computed once a pass,
// after jobs were reconciled, and updated as tasks are placed.
func (p *Placer) layoutOf(cl *Class) *layout {
	if l := cl.siblings.layout; l != nil && l.pass == p.pass && l.class == cl {
		return l
	}
	return p.setLayout(cl)
}

func (p *Placer) setLayout(cl *Class) *layout {
	if cl.siblings.layout == nil {
		p.laidOut = append(p.laidOut, cl.siblings)
	}
	cl.siblings.layout = p.newLayout(cl)
	return cl.siblings.layout
}

// dropLayouts frees the layouts after a pass. Those with minimum shares stay, since the rule for shares reads them.
func (p *Placer) dropLayouts() {
	for _, s := range p.laidOut {
		if len(s.layout.class.shares.all) == 0 {
			s.layout = nil
		}
	}
	p.laidOut = nil
}

func (p *Placer) newLayout(cl *Class) *layout {
	l := &layout{pass: p.pass, class: cl, hosts: newTally(min(cl.siblings.live, cl.instances, len(p.all)))}
	if cl.hasPreference() {
		l.lowest = map[*domain]int64{}
	}
	if len(cl.levels) > 0 {
		n := 1 + len(p.grouping(cl.levelsKey, cl.levels).numbers)
		counts := make([]int32, 2*n)
		l.staying, l.leaving = counts[:n], counts[n:]
	}
	for t, stays := range cl.placed {
		l.count(p.taskLocation(t, cl), stays, 1)
	}
	l.shares.evaluate(cl)
	return l
}

// placed yields the reservations or launched tasks of a service, and whether each one will stay.
func (cl *Class) placed(yield func(*record.Task, bool) bool) {
	if !cl.isReserved() && cl.Launched != nil {
		cl.Launched(yield)
		return
	}
	for _, r := range cl.siblings.reserved {
		if !yield(r.At, true) {
			return
		}
	}
}

// prepareRules refreshes the state that a class's rules depend on, for use outside a pass.
func (p *Placer) prepareRules(cl *Class) {
	p.resolveAffinity(cl)
	if cl.isReserved() {
		p.rankAgents(cl)
	} else if len(cl.shares.all) > 0 {
		p.renewLayout(cl)
	}
}

// renewLayout computes the layout anew. The next pass does that again.
func (p *Placer) renewLayout(cl *Class) *layout {
	l := p.setLayout(cl)
	l.pass = 0
	return l
}

// taskLocation returns where a task runs.
func (p *Placer) taskLocation(t *record.Task, cl *Class) location {
	loc := location{host: t.Host}
	if len(cl.levels) > 0 {
		numbers, parent := p.grouping(cl.levelsKey, cl.levels).numbers, 0
		for i, attribute := range cl.levels {
			value, _ := p.valueOf(t, attribute)
			if parent = numbers[domainKey{parent, value}]; parent == 0 {
				break
			}
			loc.domains[i] = parent
		}
	}
	if len(cl.shares.all) > 0 {
		loc.met = p.sharesMetBy(t, cl)
	}
	return loc
}

// agentLocation returns the spot of an agent.
func (p *Placer) agentLocation(a *agent, cl *Class) location {
	loc := location{host: a.host, met: cl.shares.metBy(a)}
	if len(cl.levels) > 0 {
		numbers, parent := p.grouping(cl.levelsKey, cl.levels).numbers, 0
		for i, attribute := range cl.levels {
			value, _ := a.value(attribute)
			parent = numbers[domainKey{parent, value}]
			loc.domains[i] = parent
		}
	}
	return loc
}

// valueOf returns the value of an attribute where a task runs: the one recorded at its
// launch, or else the current one.
func (p *Placer) valueOf(t *record.Task, attribute string) (value string, ok bool) {
	if constraint.IsHost(attribute) {
		return t.Host, true
	}
	if value, ok := t.PlacedOn[attribute]; ok {
		return value, true
	}
	if a := p.agents[t.Agent]; a != nil {
		return a.value(attribute)
	}
	return "", false
}
