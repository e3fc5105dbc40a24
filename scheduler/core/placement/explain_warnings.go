package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/nearest"
)

// Warnings returns warnings about an accepted spec that no known agent can run, or whose resources.max none can meet.
func (p *Placer) Warnings(cl *Class) []string {
	largest := cl.need.Minus(cl.requests).Plus(cl.maxRequests)
	totals, isEnough := p.agentTotals(cl, largest)
	switch {
	case isEnough:
		return nil
	case len(totals) == 0:
		return []string{p.noAgentCan() + " run this: " + p.whyNoneSuits(cl)}
	case !anyCovers(totals, cl.need):
		return []string{fmt.Sprintf("%s run this, even when idle: %s",
			p.noAgentCan(), p.shortage(cl.need, totals))}
	}
	// A run need not request the maximum of all resources at once.
	if short := p.shortages(largest, totals); short != "" {
		return []string{fmt.Sprintf("%s take a run that requests all of resources.max, even when idle: %s",
			p.noAgentCan(), short)}
	}
	return nil
}

// whyNoneSuits describes what keeps a class off all agents, whatever their size. It names the rule that rejects the
// agents which have passed the most others.
func (p *Placer) whyNoneSuits(cl *Class) string {
	if obstacle := cl.roleObstacle(p); cl.role != "" && obstacle != "" {
		return "its role " + cl.role + " " + obstacle
	}
	var last filter
	var example *agent
	for _, a := range p.all {
		f := cl.setAsideRejects(a)
		if !cl.meets(a) {
			f = byConstraint
		} else if f == fits {
			f = numFilters // it is only barred
		}
		if f > last {
			last, example = f, nil
		}
		if f == last {
			example = cl.betterExample(f, example, a)
		}
	}
	switch last {
	case byConstraint:
		return cl.detail(last, 0) + p.misspellingHint(cl)
	case numFilters:
		return "those that suit it get no new tasks, such as " + example.host + ", which is " +
			cmp.Or(example.held, example.barred.String())
	}
	return cl.detail(last, 0) + cl.example(last, example)
}

// noAgentCan returns the start of a warning, which a verb follows.
func (p *Placer) noAgentCan() string {
	if len(p.agents) == 1 {
		return "the only known agent cannot"
	}
	return fmt.Sprintf("none of the %d known agents can", len(p.agents))
}

// misspellingHint returns a suffix for a reason if a class names an attribute that no agent has, and some agent has a
// similar one. Otherwise it returns "".
func (p *Placer) misspellingHint(cl *Class) string {
	wanted := slices.Clone(cl.spread)
	for _, con := range cl.constraints.all {
		wanted = append(wanted, con.Name())
	}
	for _, l := range cl.limits {
		wanted = append(wanted, l.attribute)
	}
	unknown := slices.DeleteFunc(wanted, p.hasAttribute)
	if len(unknown) == 0 {
		return ""
	}
	names := p.attributeNames()
	for _, name := range unknown {
		if similar := nearest.Name(name, names); similar != "" {
			return fmt.Sprintf("; no agent has the attribute %s: did you mean %s?", name, similar)
		}
	}
	return ""
}

// FitsIdleAgent reports whether some agent could run a class if it were idle, and not held. That is assumed while the
// size of none is known.
func (p *Placer) FitsIdleAgent(cl *Class) bool {
	return !p.KnowsSizes() || slices.ContainsFunc(p.all, cl.fitsIdle)
}

// fitsIdle reports whether an agent could run a class if it were idle. Whether a task has a place now is for CheckStop.
func (cl *Class) fitsIdle(a *agent) bool {
	a = a.in(cl.role)
	return a.total.Max(a.free).covers(cl.need) && cl.suits(a)
}

// KnowsSizes reports whether the total resources of any agent are known.
func (p *Placer) KnowsSizes() bool {
	return slices.ContainsFunc(p.all, func(a *agent) bool { return a.total != Amounts{} })
}

// FirstOversized returns the index of the first of some requests that no known agent of a class can meet, even when
// idle, and what is missing. The index is -1 if there is none.
func (p *Placer) FirstOversized(cl *Class, requests []Amounts) (index int, shortage string) {
	overhead := cl.need.Minus(cl.requests)
	var largest Amounts
	for _, r := range requests {
		largest = largest.Max(r)
	}
	totals, isEnough := p.agentTotals(cl, largest.Plus(overhead))
	if isEnough || len(totals) == 0 {
		return -1, ""
	}
	index = slices.IndexFunc(requests, func(r Amounts) bool { return !anyCovers(totals, r.Plus(overhead)) })
	if index < 0 {
		return -1, ""
	}
	return index, p.shortage(requests[index].Plus(overhead), totals)
}

// agentTotals returns the resources of the largest agents that a class may use. It stops early and sets isEnough if one
// of them covers need, or if that is not known.
func (p *Placer) agentTotals(cl *Class, need Amounts) (totals []Amounts, isEnough bool) {
	for _, a := range p.all {
		a = a.in(cl.role)
		if cl.isReservedOn(a) {
			a = p.forPinned(a)
		}
		switch {
		case cl.isBarredFrom(a) || !cl.suits(a):
		case a.total == (Amounts{}) || a.total.covers(need):
			return nil, true
		case !anyCovers(totals, a.total):
			totals = append(slices.DeleteFunc(totals, a.total.covers), a.total)
		}
	}
	return totals, len(p.all) == 0
}

func anyCovers(totals []Amounts, need Amounts) bool {
	return slices.ContainsFunc(totals, func(total Amounts) bool { return total.covers(need) })
}

// shortage returns why none of some agents covers a need.
func (p *Placer) shortage(need Amounts, totals []Amounts) string {
	if short := p.shortages(need, totals); short != "" {
		return short
	}
	return "no single agent has enough of everything"
}

// shortages lists the resources of which a need exceeds all of some agents, "" if there are none.
func (p *Placer) shortages(need Amounts, totals []Amounts) string {
	var largest Amounts
	for _, total := range totals {
		largest = largest.Max(total)
	}
	if p.withGPUs == 0 {
		largest.GPUs = noGPUs
	}
	var short []string
	for _, r := range []struct {
		need, largest int64
		format        func(int64) string
		qualifier     string
	}{
		{need.CPUs, largest.CPUs, cpuCount, " with its executor"},
		{need.Memory, largest.Memory, memoryAmount, " with its executor"},
		{need.Disk, largest.Disk, diskAmount, ""},
		{need.GPUs, largest.GPUs, gpuCount, ""},
	} {
		if r.need <= max(r.largest, 0) {
			continue
		}
		obstacle := gpusAreOff
		if r.largest != noGPUs {
			obstacle = "the largest agent has " + r.format(r.largest)
		}
		short = append(short, fmt.Sprintf("a task needs %s%s, but %s", r.format(r.need), r.qualifier, obstacle))
	}
	return strings.Join(short, "; ")
}
