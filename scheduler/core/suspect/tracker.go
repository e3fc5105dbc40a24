// Package suspect finds agents on which several jobs fail far more often than elsewhere. It only weighs the outcomes of
// tasks. Core decides which outcomes count, records the verdicts, and limits how many agents are suspect.
package suspect

import (
	"cmp"
	"maps"
	"slices"
)

const (
	// window is how long outcomes count, in ms.
	window = 60 * 60_000
	// agentOutcomes and workOutcomes are how many of the latest outcomes are kept for each agent and each Work.
	agentOutcomes = 32
	workOutcomes  = 128
	// maxFromOneAgent limits an agent's part of workOutcomes. Tasks end fastest where they fail, so a few broken
	// agents would otherwise make a good job look bad.
	maxFromOneAgent = 8
	// maxAgents and maxWorks bound the memory, and the cost of Review.
	maxAgents = 1000
	maxWorks  = 2000
	// successesToRecover is how many successes in a row show that an agent works again.
	successesToRecover = 5
)

// Work identifies tasks that should fail equally often on all agents.
type Work struct {
	Job     string
	Version uint32
	Group   string // the build or backfill of a run
}

// Outcome is the success or failure of a task.
type Outcome struct {
	Work
	Agent  string
	Since  int64 // when the task was launched, Unix ms
	At     int64 // Unix ms
	Failed bool
	// IsLocal means that the cause of the failure is known to be on the agent, such as its full disk.
	IsLocal bool
}

// Tracker remembers recent outcomes. Those of an agent or a Work count only from its first failure. So a healthy
// cluster costs nothing, and successes from before the outage of a database do not speak against the agent that
// happened to run its clients.
type Tracker struct {
	agents   map[string]*agent
	works    map[Work]*work
	failures int   // in the whole cluster, halved after each window
	agedAt   int64 // when that was done last
}

type agent struct {
	outcomes  []*outcome // oldest first
	failures  int        // its part of Tracker.failures
	successes int        // since its last failure
	isDue     bool       // several jobs have failed there, one of them since Settle
}

type work struct {
	samples  []sample   // oldest first
	doubtful []*outcome // its latest failures that an outage may explain
	failedAt int64
}

type sample struct {
	agent  string
	failed bool
}

// NewTracker returns a Tracker without outcomes.
func NewTracker() *Tracker { return &Tracker{agents: map[string]*agent{}, works: map[Work]*work{}} }

// Observe adds an outcome, and reports whether Review or HasRecovered may have a new result.
func (t *Tracker) Observe(o Outcome) (isRelevant bool) {
	t.age(o.At)
	if o.Failed {
		t.Watch(o.Agent)
		t.watchWork(o.Work)
		t.failures++
	}
	a, w := t.agents[o.Agent], t.works[o.Work]
	if a == nil && w == nil {
		return false
	}
	kept := newOutcome(o)
	if a != nil {
		a.add(kept)
	}
	if w != nil {
		w.add(o)
		w.ruleOutOutages(kept)
	}
	return len(t.works) >= minJobs
}

// Watch keeps the outcomes on an agent even if none has failed.
func (t *Tracker) Watch(id string) {
	if t.agents[id] != nil {
		return
	}
	if len(t.agents) >= maxAgents {
		dropLowerHalf(t.agents, func(a *agent) int64 { return int64(a.failures - a.successes) })
	}
	t.agents[id] = &agent{}
}

func (t *Tracker) watchWork(key Work) {
	if t.works[key] != nil {
		return
	}
	if len(t.works) >= maxWorks {
		dropLowerHalf(t.works, func(w *work) int64 { return w.failedAt })
	}
	t.works[key] = &work{}
}

// dropLowerHalf deletes the entries up to the median weight.
func dropLowerHalf[K comparable, V any](m map[K]V, weight func(V) int64) {
	all := slices.SortedFunc(maps.Values(m), func(a, b V) int { return cmp.Compare(weight(a), weight(b)) })
	median := weight(all[len(all)/2])
	maps.DeleteFunc(m, func(_ K, v V) bool { return weight(v) <= median })
}

// Settle leaves an agent out of reviews until another task has failed there.
func (t *Tracker) Settle(id string) {
	if a := t.agents[id]; a != nil {
		a.isDue = false
	}
}

// HasRecovered reports whether the latest tasks on an agent have all succeeded.
func (t *Tracker) HasRecovered(id string) bool {
	a := t.agents[id]
	return a != nil && a.successes >= successesToRecover
}

// age forgets old failures, once in each window.
func (t *Tracker) age(now int64) {
	t.agedAt = cmp.Or(t.agedAt, now)
	windows := (now - t.agedAt) / window
	if windows <= 0 {
		return
	}
	t.agedAt = now
	t.failures >>= windows
	for id, a := range t.agents {
		a.failures >>= windows
		if !slices.ContainsFunc(a.outcomes, func(o *outcome) bool { return o.Failed && now-o.At < window }) {
			delete(t.agents, id)
		}
	}
	maps.DeleteFunc(t.works, func(_ Work, w *work) bool { return now-w.failedAt >= window })
}

func (a *agent) add(o *outcome) {
	if len(a.outcomes) == agentOutcomes {
		i := a.leastTelling()
		a.outcomes = slices.Delete(a.outcomes, i, i+1)
	}
	a.outcomes = append(a.outcomes, o)
	if !o.Failed {
		a.successes++
		a.isDue = a.isDue && a.successes < successesToRecover
		return
	}
	a.failures++
	a.successes = 0
	a.isDue = slices.ContainsFunc(a.outcomes, func(other *outcome) bool { return other.Failed && other.Job != o.Job })
}

// leastTelling returns the index of the outcome to drop. That is the oldest, unless one job's failures are displacing
// those of all others.
func (a *agent) leastTelling() int {
	const middle = agentOutcomes / 2
	job := a.outcomes[middle].Job
	if slices.ContainsFunc(a.outcomes[middle:], func(o *outcome) bool { return !o.Failed || o.Job != job }) {
		return 0
	}
	return slices.IndexFunc(a.outcomes, func(o *outcome) bool { return o.Job == job })
}

func (w *work) add(o Outcome) {
	if o.Failed {
		w.failedAt = o.At
	}
	own, oldest := 0, 0
	for i, s := range slices.Backward(w.samples) {
		if s.agent == o.Agent {
			own++
			oldest = i
		}
	}
	if own == maxFromOneAgent {
		w.samples = slices.Delete(w.samples, oldest, oldest+1)
	} else if len(w.samples) == workOutcomes {
		w.samples = slices.Delete(w.samples, 0, 1)
	}
	w.samples = append(w.samples, sample{o.Agent, o.Failed})
}
