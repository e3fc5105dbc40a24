package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
)

// Nothing rebalances a volume. So its agent must be as good as any that may have room soon: one that is held or
// disconnected, has made no offer yet, or whose tasks will end or can be preempted. This is a rule, so that preemption
// and explanations follow it too.

const (
	maxChoiceTimeout = 5 * 60_000 // ms
	// choiceOfferWait is how long agents have to make an offer after the timeout, and after each choice, in ms.
	choiceOfferWait = 5_000
)

// ChoiceTimeout returns how long a new instance of a spec with defaults waits for the best agent, in ms.
func ChoiceTimeout(spec *api.Spec) int64 {
	if spec.Update == nil {
		return maxChoiceTimeout
	}
	return min(maxChoiceTimeout, spec.Update.Deadline.Millis()/2)
}

// choice is the search of a class for the agent of its next reservation.
type choice struct {
	timeout, until int64 // ms, and Unix ms
	madeAt         int64 // when the last one ended, Unix ms
	avoid          string
	orphans        map[[2]string]int // instances that may return, by the attribute of a limit or the host, and its value

	layout  *layout
	numbers numbers // of the layout's domains
	best    *agent  // nil if no agent may have room soon
	lowest  cost
}

// cost orders agents by minimum shares, spread, whether a limit would keep an instance from its orphaned volume, the
// agent to avoid, preferences, and the instances and orphans on the host.
type cost [6 + api.MaxSpread]int64

func (c *choice) costOf(cl *Class, a *agent) (k cost) {
	k[0] = int64(c.layout.unmetShares(a))
	parent, onHost := 0, int64(c.layout.hosts.staying[a.host])
	for i, attribute := range cl.levels {
		value, _ := a.value(attribute)
		if parent = c.numbers[domainKey{parent, value}]; parent == 0 {
			break // the master has lost all agents of this domain
		}
		k[1+i] = int64(c.layout.staying[parent])
	}
	if cl.spreadsHosts {
		k[len(cl.spread)] = onHost
	}
	copy(k[1+api.MaxSpread:], []int64{int64(boolDelta(false, c.displacesOrphan(cl, a))),
		int64(boolDelta(false, a.id == c.avoid || a.isSuspect)), cl.penalty(a), onHost,
		int64(c.orphans[[2]string{constraint.Host, a.host}])})
	return k
}

// displacesOrphan reports whether one more instance on an agent leaves too little of a limit for those that may return.
func (c *choice) displacesOrphan(cl *Class, a *agent) bool {
	return len(c.orphans) > 0 && slices.ContainsFunc(cl.limits, func(l limit) bool {
		value, _ := a.value(l.attribute)
		n := c.orphans[[2]string{l.attribute, value}]
		return n > 0 && n+cl.siblings.countsBy(a.placer, l.attribute)[value] >= l.maxTasks
	})
}

// countOrphans returns choice.orphans for some hosts.
func (p *Placer) countOrphans(cl *Class, hosts []string) map[[2]string]int {
	counts := map[[2]string]int{}
	for _, host := range hosts {
		counts[[2]string{constraint.Host, host}]++
		for _, l := range cl.limits {
			if value, ok := p.valueOnHost(host, l.attribute); ok && l.attribute != constraint.Host {
				counts[[2]string{l.attribute, value}]++
			}
		}
	}
	return counts
}

// beginChoice prepares the search for a task without a reservation, and reports whether there is any point in it.
func (p *Placer) beginChoice(t Task) bool {
	cl, d := t.Class(), p.Reserver.DemandOf(t)
	c := &cl.volumes.choice
	c.avoid, c.orphans, c.until = d.Avoid, p.countOrphans(cl, d.Orphans), d.Since+c.timeout
	if cl.blocked && !slices.ContainsFunc(p.fresh, func(a *agent) bool { return a.free.covers(cl.need) }) {
		return false
	}
	cl.blocked = false
	if d.Wait != "" || d.Agent != "" {
		return false
	}
	p.rankAgents(cl)
	return true
}

// rankAgents finds the best agent that may have room soon.
func (p *Placer) rankAgents(cl *Class) {
	c := &cl.volumes.choice
	c.best, c.layout, c.numbers = nil, p.setLayout(cl), p.grouping(cl.levelsKey, cl.levels).numbers
	p.Visits += len(cl.siblings.reserved)
	var best *agent
	for _, a := range p.withMissingAgents() {
		p.Visits++
		if k := c.costOf(cl, a); (best == nil || slices.Compare(k[:], c.lowest[:]) < 0) && p.mayTakeSoon(cl, a) {
			best, c.lowest = a, k
		}
		if best != nil && c.lowest == (cost{}) {
			break
		}
	}
	c.best = best
}

func (p *Placer) mayTakeSoon(cl *Class, a *agent) bool {
	c := &cl.volumes.choice
	switch f, _ := cl.wouldReject(a); {
	case f == fits, f == byStarts:
		return true
	case f == byOffer:
		return p.now < max(c.until, c.madeAt)+choiceOfferWait
	case p.now >= c.until, a.id == c.avoid, a.isSuspect, p.retired[a.host], a.barred == BarredGPUs, f == byRegion:
		return false
	}
	a = new(*p.reclaimed(cl, a.in(cl.role)))
	a.barred, a.claim = BarredNot, nil
	free := cl.usable(a, a.available().Max(a.unused()))
	return cl.rulesReject(a) == fits && free.Plus(p.reclaimable(cl, a)).covers(cl.need)
}

// awaitsBetter reports whether a class waits for a better agent than a.
func (cl *Class) awaitsBetter(a *agent) bool {
	c := &cl.volumes.choice
	if c.best == nil {
		return false
	}
	k := c.costOf(cl, a)
	return slices.Compare(k[:], c.lowest[:]) > 0
}

func (cl *Class) choiceText() string {
	c := &cl.volumes.choice
	state := cmp.Or(c.best.held, c.best.barred.String(), "busy")
	if !c.best.active && c.best.barred == BarredNot {
		state = noContact
	} else if f, _ := cl.wouldReject(c.best); f == byOffer {
		state = "not on offer from Mesos"
	}
	return fmt.Sprintf("a volume never moves, so it waits up to %s for %s, which suits its spread and preferences "+
		"better but is %s", api.Duration(time.Duration(c.timeout)*time.Millisecond), c.best.host, state)
}

// SetRetired records whether a machine is being decommissioned, so that nothing waits for it.
func (p *Placer) SetRetired(host string, isRetired bool) {
	if isRetired {
		p.retired[host] = true
	} else {
		delete(p.retired, host)
	}
}
