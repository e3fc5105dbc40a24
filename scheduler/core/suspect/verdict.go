package suspect

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// An agent's latest outcomes have two explanations: it is broken, or each Work fails there as it does elsewhere. The
// odds are how much likelier the first makes them. A job that fails everywhere adds nothing, and a flaky one little.

const (
	// minJobs is how many jobs must fail on an agent.
	minJobs = 2
	// baseOdds condemn an agent while no task fails elsewhere. Each other failure is another chance for a streak of
	// bad luck, so the required odds grow with the square of their number.
	baseOdds = 300
	// priorOutcomes is added to both failures and successes, since a few successes do not show that a job never fails.
	priorOutcomes = 0.5
)

// brokenRates are the failure rates of a broken and of a half-broken agent.
var brokenRates = [...]float64{0.99, 0.5}

// Verdict is the evidence against an agent.
type Verdict struct {
	Agent           string
	Jobs            int // how many have failed there
	Here, Elsewhere Tally
	odds            float64
}

// String describes the evidence. It names no job, since all teams can read it.
func (v Verdict) String() string {
	return fmt.Sprintf("%d jobs failed there in %d of %d tasks, and elsewhere in %d of %d",
		v.Jobs, v.Here.Failed, v.Here.Total, v.Elsewhere.Failed, v.Elsewhere.Total)
}

// Tally counts outcomes.
type Tally struct{ Failed, Total int }

func (n Tally) plus(m Tally) Tally { return Tally{n.Failed + m.Failed, n.Total + m.Total} }

func tallyOf(failed bool) Tally {
	if failed {
		return Tally{1, 1}
	}
	return Tally{0, 1}
}

// failureRate estimates the probability that the next task fails.
func (n Tally) failureRate() float64 {
	return (float64(n.Failed) + priorOutcomes) / (float64(n.Total) + 2*priorOutcomes)
}

// Review returns the agents that the outcomes condemn, the clearest case first. Agents that are already suspect are
// no standard for others.
func (t *Tracker) Review(now int64, suspects map[string]bool) (all []Verdict) {
	r := review{Tracker: t, now: now, suspects: suspects, unexplained: t.failures, tallies: map[Work]*tallies{}}
	for id, a := range t.agents {
		if suspects[id] {
			r.unexplained -= a.failures
		}
	}
	for id, a := range t.agents {
		if !a.isDue {
			continue
		}
		weights := a.weights()
		for _, rate := range brokenRates {
			if v, ok := r.judge(id, weights, rate); ok {
				all = append(all, v)
				break
			}
		}
	}
	slices.SortFunc(all, func(a, b Verdict) int { return cmp.Or(cmp.Compare(b.odds, a.odds), cmp.Compare(a.Agent, b.Agent)) })
	return all
}

// review is one call of Review.
type review struct {
	*Tracker
	now         int64
	suspects    map[string]bool
	unexplained int               // failures on agents that are not suspect
	tallies     map[Work]*tallies // a cache
}

// tallies counts the samples of a Work.
type tallies struct {
	all     Tally
	byAgent map[string]Tally
}

// elsewhere counts the outcomes of a Work on the other agents that are not suspect.
func (r *review) elsewhere(key Work, id string) Tally {
	n := r.tallies[key]
	if n == nil {
		n = &tallies{byAgent: map[string]Tally{}}
		r.tallies[key] = n
		for _, s := range cmp.Or(r.works[key], &work{}).samples {
			if !r.suspects[s.agent] {
				n.all = n.all.plus(tallyOf(s.failed))
				n.byAgent[s.agent] = n.byAgent[s.agent].plus(tallyOf(s.failed))
			}
		}
	}
	own := n.byAgent[id]
	return Tally{n.all.Failed - own.Failed, n.all.Total - own.Total}
}

func (r *review) requiredOdds(id string) float64 {
	others := r.unexplained
	if !r.suspects[id] {
		others -= r.agents[id].failures
	}
	chances := float64(1 + max(others, 0))
	return baseOdds * chances * chances
}

// judge goes back through an agent's outcomes, since it may have broken at any time, until they condemn it.
func (r *review) judge(id string, weights []float64, brokenRate float64) (v Verdict, isCondemned bool) {
	v = Verdict{Agent: id, odds: 1}
	required := r.requiredOdds(id)
	here, oddsByJob, hasFailed := map[Work]Tally{}, map[string]float64{}, map[string]bool{}
	for i, o := range slices.Backward(r.agents[id].outcomes) {
		elsewhere := r.elsewhere(o.Work, id)
		worksNowhere := o.Failed && elsewhere.Failed == elsewhere.Total
		if worksNowhere || r.now-o.At >= window {
			continue
		}
		if here[o.Work].Total == 0 {
			v.Elsewhere = v.Elsewhere.plus(elsewhere)
		}
		usualRate := elsewhere.plus(here[o.Work]).failureRate()
		factor := min((1-brokenRate)/(1-usualRate), 1)
		if o.Failed {
			factor = math.Pow(brokenRate/usualRate, weights[i])
			hasFailed[o.Job] = true
		}
		here[o.Work] = here[o.Work].plus(tallyOf(o.Failed))
		oddsByJob[o.Job] = cmp.Or(oddsByJob[o.Job], 1) * factor
		v.Here = v.Here.plus(tallyOf(o.Failed))
		v.Jobs = len(hasFailed)
		v.odds *= factor
		// A job that cannot run on this agent must not condemn it with the help of another's one flaky test.
		if v.odds >= required && v.odds/highest(oddsByJob) >= math.Sqrt(required) {
			return v, true
		}
	}
	return v, false
}

func highest(odds map[string]float64) (top float64) {
	for _, n := range odds {
		top = max(top, n)
	}
	return top
}
