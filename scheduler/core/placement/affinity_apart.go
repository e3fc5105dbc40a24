package placement

import (
	"fmt"
	"slices"
	"strings"
)

// isApartFrom is the rule of apart: it reports whether a class must not start here while another one has a task, a
// reservation, a claim or a kept place there. A search gets the same result for all tasks at once from the indexes.
//
// A reservation met the rule when it was placed. Its task is only kept off if production has since taken the place of
// another stage on that machine, or the reverse.
func (cl *Class) isApartFrom(other *Class, here, there *agent) bool {
	if cl.binding != nil {
		isContested := cl.Production != other.Production && here.host == there.host
		wouldWaitForever := cl.Production && !here.placer.Preempts
		if cl.binding.IsOneOff || !isContested || wouldWaitForever {
			return false
		}
	}
	return cl.repels(other, here, there) || other.repels(cl, here, there)
}

// repels reports whether an entry of a class's apart is about another class, and about a domain with both agents.
func (cl *Class) repels(other *Class, a, b *agent) bool {
	return slices.ContainsFunc(cl.apart, func(r relation) bool {
		value, ok := a.value(r.attribute)
		otherValue, _ := b.value(r.attribute)
		return ok && value == otherValue && new(r.key(cl.Job, true)).matches(other.Job)
	})
}

// violatesApart reports whether a task must not run on an agent because of the tasks of another job.
func (cl *Class) violatesApart(a *agent) bool {
	if cl.binding != nil {
		return cl.repellerOn(a) != nil
	}
	for i := range cl.apart {
		if cl.apart[i].index.excludes(cl, a) {
			return true
		}
	}
	for _, c := range cl.siblings.repelledBy {
		if c.excludes(cl, a) {
			return true
		}
	}
	return false
}

// hasApart reports whether any entry of apart concerns a class.
func (p *Placer) hasApart(cl *Class) bool {
	p.linkAffinities(cl.siblings)
	return len(cl.apart)+len(cl.siblings.repelledBy) > 0
}

// repellerOn returns a class on an agent that a bound class must be apart from, or nil.
func (cl *Class) repellerOn(a *agent) *Class {
	if cl.binding == nil || !a.placer.hasApart(cl) {
		return nil
	}
	for _, r := range a.residents {
		if !r.class.isReserved() && cl.isApartFrom(r.class, a, a) {
			return r.class
		}
	}
	for _, r := range a.reservations() {
		if !r.yieldsTo(cl, a) && cl.isApartFrom(r.class, a, a) {
			return r.class
		}
	}
	return nil
}

// excludes reports whether an index of apart keeps a class off an agent.
func (c *affinityIndex) excludes(cl *Class, a *agent) bool {
	value, ok := a.value(c.attribute)
	n := c.values[value]
	if !ok || n == 0 {
		return false
	}
	for _, r := range a.rivals() {
		if !r.class.isReserved() {
			n -= c.weightOf(r.class)
		}
	}
	for _, r := range a.reservations() {
		if r.yieldsTo(cl, a) {
			n -= c.weightOf(r.class)
		}
	}
	return n > 0
}

// weightOf returns how often an index counts a task or a reservation of a class.
func (c *affinityIndex) weightOf(cl *Class) int {
	if c.repeller == "" {
		return boolDelta(false, c.matches(cl.Job))
	}
	return boolDelta(false, slices.ContainsFunc(cl.apart, func(r relation) bool {
		return r.claimKey(cl.Job) == c.affinityKey
	}))
}

func (cl *Class) apartTexts() string {
	var texts []string
	for _, r := range cl.apart {
		if r.index != nil && !r.index.empty() {
			texts = append(texts, fmt.Sprintf("must not be on the same %s as a task of %s", r.attribute, r.jobs))
		}
	}
	for _, c := range cl.siblings.repelledBy {
		if !c.empty() {
			repeller := cl.nameOf(c.repeller)
			texts = append(texts, fmt.Sprintf("%s keeps this job off each %s that it runs on", repeller, c.attribute))
		}
	}
	return strings.Join(texts, "; ")
}
