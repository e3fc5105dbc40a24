package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// notExplained stands in for a pending reason until it is the class's turn to get one.
const notExplained = "the reason is not known yet, since many jobs are pending"

// explanation is the reason why the tasks of a class were pending after a step.
type explanation struct {
	reason  api.PendingReason
	isKnown bool // otherwise reason is a stand-in
	holders []api.Holder
	step    uint64 // 0 if it took no scan of the agents, and so is not worth keeping
}

// refreshExplanations explains the pending classes, the most outdated first, as far as explainBudget allows. It
// reports whether some are left.
func (c *Core) refreshExplanations() (partial bool) {
	type turn struct {
		class *placement.Class
		step  uint64
	}
	var outdated []turn
	unknown := cmp.Or(c.offers.launchWaitReason(), notExplained)
	all := make(map[*placement.Class]explanation, len(c.explanations))
	for cl := range c.placer.Waiting() {
		if _, seen := all[cl]; seen {
			continue
		}
		e := c.explanations[cl]
		if e.step == 0 {
			e = explanation{reason: api.PendingReason{Deploy: cl.Deploy, Summary: unknown}}
		}
		if all[cl] = e; e.step != c.step {
			outdated = append(outdated, turn{cl, e.step})
		}
	}
	c.explanations = all
	slices.SortStableFunc(outdated, func(a, b turn) int { return cmp.Compare(a.step, b.step) })
	limit := c.placer.Visits + c.explainBudget()
	for _, next := range outdated {
		cl, visits := next.class, c.placer.Visits
		if visits >= limit {
			return true
		}
		j := c.jobByKey[cl.Job]
		c.trace.job(j, Explaining)
		e := explanation{reason: c.offers.explain(j.deploy(cl.Deploy).class, cl), isKnown: true}
		if c.placer.Visits > visits {
			e.step, e.holders = c.step, c.placer.Holders(cl)
			limit -= visitsPerExplanation
		}
		all[cl] = e
	}
	return false
}

// explainBudget returns the visits of one Observe. Requests wait for it, so it is no larger than it takes to explain
// some classes each time.
func (c *Core) explainBudget() int { return min(max(scanBudget/5, 20*c.placer.Size()), scanBudget) }

// visitsPerExplanation is the cost of an explanation apart from its scan.
const visitsPerExplanation = 200
