package suspect

import (
	"math"
	"slices"
)

// Placement packs tasks onto one agent, so the outage of a database can fail them all there. Their retries then succeed
// elsewhere only because they come later. Failures that one outage can explain are an incident, which counts once.

// never is the worksAt of a failure whose Work has not succeeded elsewhere since.
const never = math.MaxInt64

// outcome is an Outcome with what the Tracker has learned since.
type outcome struct {
	Outcome
	// worksAt is the first time, from a failure on, at which its Work ran on another agent in a task that succeeded.
	worksAt int64
}

func newOutcome(o Outcome) *outcome {
	if o.Failed && !o.IsLocal {
		return &outcome{o, never}
	}
	return &outcome{o, o.At}
}

// mayBeOutage reports whether an outcome is a failure that would have happened on any agent at that time.
func (o *outcome) mayBeOutage() bool { return o.worksAt > o.At }

// ruleOutOutages remembers a failure, or uses a success to bound the outages that earlier failures may be part of.
func (w *work) ruleOutOutages(o *outcome) {
	if o.mayBeOutage() {
		w.doubtful = append(w.doubtful[max(len(w.doubtful)+1-workOutcomes, 0):], o)
	}
	if o.Failed {
		return
	}
	for _, failure := range w.doubtful {
		if failure.Agent != o.Agent {
			failure.worksAt = min(failure.worksAt, max(o.Since, failure.At))
		}
	}
	w.doubtful = slices.DeleteFunc(w.doubtful, func(failure *outcome) bool { return !failure.mayBeOutage() })
}

// weights returns how much each of an agent's outcomes counts. Those of an incident add up to 1.
func (a *agent) weights() []float64 {
	weights := slices.Repeat([]float64{1}, len(a.outcomes))
	var incident []int
	endedAt := int64(never)
	for i, o := range a.outcomes {
		if !o.mayBeOutage() {
			continue
		}
		if o.At >= endedAt {
			incident, endedAt = nil, never
		}
		incident = append(incident, i)
		endedAt = min(endedAt, o.worksAt)
		for _, member := range incident {
			weights[member] = 1 / float64(len(incident))
		}
	}
	return weights
}
