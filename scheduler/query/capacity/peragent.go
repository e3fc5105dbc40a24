package capacity

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Instances of per-agent services come and go with their machines. So they are no demand: they make machines smaller.

// overhead is the share of an agent that per-agent services take.
type overhead struct {
	tasks int
	needs placement.Amounts
}

func (l *load) addPerAgent(s *State, t *record.Task) {
	if o := l.perAgent[t.Agent]; l.usesShared(s, t) {
		l.perAgent[t.Agent] = overhead{o.tasks + 1, o.needs.Plus(needsOf(s, t))}
	}
	if t.Deploy > l.perAgentJobs[t.Job].GetDeploy() {
		l.perAgentJobs[t.Job] = t
	}
}

// withoutOverhead returns a new machine without the resources that the running per-agent services would take there.
func (l *load) withoutOverhead(s *State, machine placement.Status) *placement.Status {
	for _, job := range slices.Sorted(maps.Keys(l.perAgentJobs)) {
		t := l.perAgentJobs[job]
		spec, needs := s.Spec(job, t.Deploy), needsOf(s, t)
		if spec == nil {
			continue
		}
		if trial, err := newTrial(s, []placement.Status{machine}, spec, t.Deploy, needs); err == nil && trial.Place() {
			machine = *Resized(machine, machine.Total.Minus(needs))
		}
	}
	return &machine
}
