package core

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/suspect"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// suspectFor is how long an agent stays a last resort, in ms. It may get no task that could show its recovery.
	suspectFor = 15 * 60_000
	// agentsPerSuspect limits the suspects. If more agents fail, the cause is hardly in the machines.
	agentsPerSuspect = 10
	// reviewDelay is how long outcomes are collected for one review, in ms.
	reviewDelay = 500
)

// suspicion is what a leader knows about broken agents. Only verdicts are recorded: the next leader keeps them, and
// collects its own outcomes.
type suspicion struct {
	tracker  *suspect.Tracker
	agents   map[string]bool // those whose record has a Suspicion
	reviewAt int64           // when the next timerSuspects is due, 0 if none is set
	expiryAt int64           // of the last timerSuspects that was set for the end of a suspicion
}

// observeEnd learns about an agent from a task that has ended.
func (s *state) observeEnd(t *task) {
	fault := t.fault()
	if fault == faultMachine || fault == faultDownload {
		s.placer.ForgetCached(t)
	} else if t.rec.RunningAt != 0 {
		s.placer.RememberCached(t)
	}
	isRepeated := slices.Contains(t.rec.Retry.GetFailedOn(), t.rec.Agent) // a crash loop is one piece of evidence
	if t.mayWorkElsewhere() && !isRepeated {
		s.observeOutcome(t, true)
	} else if t.run != nil && t.rec.State == taskFinished {
		s.observeOutcome(t, false)
	}
}

// observeOutcome counts a task that has failed, or else has finished its run or become ready.
func (s *state) observeOutcome(t *task, failed bool) {
	agent := t.rec.Agent
	s.placer.NoteOutcome(agent, failed)
	work := suspect.Work{Job: t.rec.Job, Version: t.class.generation, Group: t.rec.Group}
	isRelevant := s.suspicion.tracker.Observe(suspect.Outcome{Work: work, Agent: agent, Since: t.rec.LaunchedAt,
		At: s.now, Failed: failed, IsLocal: failed && t.fault() == faultMachine})
	if isRelevant || s.suspicion.agents[agent] {
		s.scheduleReview()
	}
}

func (s *state) scheduleReview() {
	if s.suspicion.reviewAt == 0 {
		s.suspicion.reviewAt = s.now + reviewDelay
		s.timers.add(timer{at: s.suspicion.reviewAt, kind: timerSuspects})
	}
}

// resumeSuspects takes over the verdicts of the last leader.
func (c *census) resumeSuspects() {
	for id, rec := range c.known {
		if rec.Suspicion != nil {
			c.suspicion.agents[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.suspicion.agents)) {
		c.placer.SetSuspect(id, true)
		c.suspicion.tracker.Watch(id)
		c.scheduleReview()
		if old := c.known[id].Suspicion; old.Until > c.now+suspectFor { // that leader's clock was ahead
			c.setSuspicion(id, &record.Suspicion{Since: c.now, Until: c.now + suspectFor, Evidence: old.Evidence})
		}
	}
}

// reviewSuspects begins, renews and ends suspicions.
func (c *census) reviewSuspects() {
	s := &c.suspicion
	if s.reviewAt <= c.now {
		s.reviewAt = 0
	}
	limit := max(len(c.known)/agentsPerSuspect, 1)
	verdicts := s.tracker.Review(c.now, s.agents)
	for _, v := range verdicts {
		if old := c.known[v.Agent].GetSuspicion(); old != nil && old.Until <= c.now {
			c.condemn(v, old.Since)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.agents)) {
		if c.known[id].Suspicion.Until <= c.now || s.tracker.HasRecovered(id) || len(s.agents) > limit {
			c.setSuspicion(id, nil)
		}
	}
	for _, v := range verdicts {
		if c.known[v.Agent] != nil && !s.agents[v.Agent] && len(s.agents) < limit {
			c.condemn(v, c.now)
			c.scheduleReview() // without this agent's failures, those of another may stand out
		}
	}
	c.scheduleExpiry()
}

func (c *census) scheduleExpiry() {
	s := &c.suspicion
	if len(s.agents) == 0 || s.expiryAt > c.now {
		return
	}
	s.expiryAt = c.now + suspectFor
	for id := range s.agents {
		s.expiryAt = min(s.expiryAt, c.known[id].Suspicion.Until)
	}
	c.timers.add(timer{at: s.expiryAt, kind: timerSuspects})
}

func (c *census) condemn(v suspect.Verdict, since int64) {
	c.setSuspicion(v.Agent, &record.Suspicion{Since: since, Until: c.now + suspectFor, Evidence: v.String()})
}

// setSuspicion records that an agent is suspect or, with nil, that it no longer is.
func (c *census) setSuspicion(id string, suspicion *record.Suspicion) {
	rec := proto.CloneOf(c.known[id])
	rec.Suspicion = suspicion
	c.save(rec)
	c.suspicion.tracker.Settle(id)
	c.placer.SetSuspect(id, suspicion != nil)
	if suspicion == nil {
		delete(c.suspicion.agents, id)
	} else {
		c.suspicion.agents[id] = true
	}
}

// forgetSuspicion handles the loss of any agent, which also lowers the limit of suspects.
func (c *census) forgetSuspicion(id string) {
	if len(c.suspicion.agents) > 0 {
		delete(c.suspicion.agents, id)
		c.placer.SetSuspect(id, false)
		c.scheduleReview()
	}
}
