package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// aversion is how much a task would rather not run on an agent. It takes precedence over all other preferences, but
// excludes no agent. It is 0 for most.
type aversion int

// The parts of an aversion. Each outweighs those before it.
const (
	toFailing  aversion = 1 << 0 // only for retries: the last task there has failed, of whichever job
	toLeaving  aversion = 1 << 1 // it is about to be drained, or has lost or evicted the last attempt
	toFailedOn aversion = 1 << 2 // times its position in Retry.failed_on, so that retries take such agents in turn
	toSuspect  aversion = 1 << 16
)

const (
	// failingFor is how long retries avoid an agent after a failure, unless a task succeeds there, in ms.
	failingFor = 60_000
	// maxFailing limits such agents, so that a job that fails everywhere does not make each search a full scan.
	maxFailing = 64
)

// aversionOf returns a task's aversion to an agent. rec is nil for any first attempt.
func aversionOf(rec *record.Task, a *agent) (n aversion) {
	if a.isSuspect {
		n += toSuspect
	}
	if a.lastResort || a.id == rec.GetAvoid() {
		n += toLeaving
	}
	if failedOn := rec.GetRetry().GetFailedOn(); len(failedOn) > 0 {
		n += toFailedOn * aversion(slices.Index(failedOn, a.id)+1)
		if a.isFailing() {
			n += toFailing
		}
	}
	return n
}

// isForFailures reports whether a task is likely to fail on the agent.
func (n aversion) isForFailures() bool { return n&^toLeaving != 0 }

func (a *agent) isFailing() bool { return a.placer.now < a.failingUntil }

// NoteOutcome records that a task has failed or succeeded on an agent. That protects retries from a broken agent
// before it is suspect.
func (p *Placer) NoteOutcome(id string, failed bool) {
	a := p.agents[id]
	if a == nil || !failed && a.failingUntil == 0 {
		return
	}
	a.failingUntil = 0
	p.failing = slices.DeleteFunc(p.failing, func(other *agent) bool { return other == a })
	if !failed {
		return
	}
	if len(p.failing) == maxFailing {
		p.failing[0].failingUntil = 0
		p.failing = slices.Delete(p.failing, 0, 1)
	}
	a.failingUntil = p.now + failingFor
	p.failing = append(p.failing, a)
}

// SetSuspect makes an agent the very last choice for all tasks, or ends that.
func (p *Placer) SetSuspect(id string, isSuspect bool) {
	if a := p.agents[id]; a != nil {
		a.isSuspect = isSuspect
	}
}

// considerAvoided compares an agent that fits with the others that the task would rather not use.
func (s *search) considerAvoided(a *agent, n aversion, f filter) {
	if f == byStarts {
		s.avoidsBusy = true
		return
	}
	isTied := s.avoided != nil && n == s.aversion
	if s.avoided == nil || n < s.aversion || isTied && s.siblingScore(a) < s.siblingScore(s.avoided) {
		s.avoided, s.aversion = a, n
	}
}
