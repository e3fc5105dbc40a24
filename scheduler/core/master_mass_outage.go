package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/outage"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file follows a mass outage by the rules of package outage. Cluster.outage has its state.

func (s *state) outageState() outage.State {
	rec := s.cluster.Outage
	return outage.State{Since: s.countsFrom(rec.GetSince()), LastLossAt: s.countsFrom(rec.GetLastLossAt()),
		Agents: int(rec.GetAgents()),
		Return: outage.Return{From: rec.GetReturnFrom(), Until: rec.GetReturnUntil()}}
}

func (s *state) areAgentsReturning() bool {
	return s.cluster.Outage != nil && s.outageState().Return.IsOngoing(s.now)
}

// outageSigns is what has happened since the last call of updateOutage.
type outageSigns struct{ hasNewLoss, hasReturn bool }

// noteLoss records that the master has lost an agent unexpectedly. A new leader knows only those with tasks.
func (s *state) noteLoss(agent string, at int64) {
	s.connections.RecordLoss(agent, at)
	s.outageSigns.hasNewLoss = true
}

// noteSignOfLife records proof that the master has an agent, which need not have been lost.
func (s *state) noteSignOfLife(agent string) {
	if s.connections.ForgetLoss(agent) {
		s.outageSigns.hasReturn = true
	}
}

// updateOutage begins, continues or ends an outage after the inputs of a step.
func (m *master) updateOutage() {
	if m.outageSigns.hasNewLoss {
		m.recordAgentLosses()
	}
	if m.outageSigns.hasReturn && m.cluster.Outage != nil {
		m.extendReturn()
	}
	m.outageSigns = outageSigns{}
	if m.cluster.Outage != nil {
		m.maybeEndOutage()
	}
	if isReturning := m.areAgentsReturning(); isReturning != m.offers.holdsReplacements {
		m.offers.holdReplacements(isReturning)
		m.touchAffectedByOutage()
	}
}

// presentAgents counts the agents that the master has not given up on.
func (m *master) presentAgents() int {
	n := len(m.census.known)
	for id := range m.connections.Losses {
		if m.census.known[id] != nil {
			n--
		}
	}
	return n
}

func (m *master) recordAgentLosses() {
	var recent []int64
	for id, at := range m.connections.Losses {
		switch {
		case at >= m.now-outage.Window:
			recent = append(recent, at)
		case at < m.now-outage.Limit:
			m.connections.ForgetLoss(id)
		}
	}
	if len(recent) == 0 || len(m.unreachable.byAgent) == 0 {
		return
	}
	if m.cluster.Outage == nil {
		present, knowsAgents := m.presentAgents(), m.mesos.listed || len(m.census.known) > 0
		if !knowsAgents || !outage.Begins(len(recent), present) {
			return
		}
		m.editCluster().Outage = &record.Outage{Since: slices.Min(recent), Agents: uint32(len(recent) + present)}
		m.touchAffectedByOutage()
	}
	if last := slices.Max(recent); last > m.cluster.Outage.LastLossAt {
		m.editCluster().Outage.LastLossAt = last
	}
}

// noteShutdown records an agent whose removal has ended a task. It is known to be down, so it is no sign of a master
// that is cut off.
func (m *master) noteShutdown(t *task, end *Update) {
	isRemoved := end.Reason == "AGENT_REMOVED" || end.State == MesosGoneByOperator
	if isRemoved && m.census.known[t.rec.Agent] != nil {
		m.applyToAgent(t.rec.Agent, connection.TaskRemoved)
	}
}

// noteJoin records that the master has an agent that the census lacks. A leader that has inherited an outage does not
// know which idle agents were lost, so it takes each for a return.
func (s *state) noteJoin(id string) {
	s.noteSignOfLife(id)
	if rec := s.cluster.Outage; rec != nil && rec.Since < s.leader.ElectedAt {
		s.outageSigns.hasReturn = true
	}
}

func (m *master) extendReturn() {
	period := m.outageState().Return.Extended(m.now)
	rec := m.editCluster().Outage
	rec.ReturnFrom, rec.ReturnUntil = period.From, period.Until
}

func (m *master) maybeEndOutage() {
	state := m.outageState()
	due := state.EndsAt(outage.Cluster{Present: m.presentAgents(), Unreachable: m.unreachable.count,
		Spared: m.unreachable.spared}, m.now)
	if due <= m.now {
		m.editCluster().Outage = nil
		m.touchAffectedByOutage()
		return
	}
	if m.areAgentsReturning() {
		due = min(due, state.Return.Until)
	}
	if due != m.outageTimerAt {
		m.outageTimerAt = due
		m.timers.add(timer{at: due, kind: timerOutage})
	}
}

// touchAffectedByOutage reconciles the services with unreachable tasks or a deadline, within the budget for timers.
func (s *state) touchAffectedByOutage() {
	for _, j := range s.jobsWithUnreachable() {
		s.timers.add(timer{at: s.now, kind: timerTouch, job: j})
	}
	s.touchRollouts()
}

// lacksAgentsInOutage reports whether an outage keeps a service from starting any task for now: agents are returning,
// or only a lost one could run it. The outage is not to blame for a version that none of its agents could run either.
func (s *state) lacksAgentsInOutage(j *job) bool {
	if s.cluster.Outage == nil {
		return false
	}
	cl, last := j.target().class, &s.unreachable.lastFit
	if last.class != cl || last.step != s.step {
		*last = classFit{cl, s.step, s.placer.NeedsLostAgent(cl.placing, int(s.cluster.Outage.Agents))}
	}
	return s.areAgentsReturning() || last.needsLostAgent
}

// classFit caches a scan of all agents, which each task of a service would repeat.
type classFit struct {
	class          *class
	step           uint64
	needsLostAgent bool
}

// isHeldForReturn reports whether a pending task stays out of the queue, since the one that it replaces may be about to
// return.
func (o *offers) isHeldForReturn(t *task) bool {
	if !o.holdsReplacements || t.run != nil {
		return false
	}
	return slices.ContainsFunc(t.job.slot(t.rec.Instance).presumedLost, func(lost *task) bool {
		mayStillServe := lost.rec.Waits.GetWasServing() && !lost.isWithheld()
		return lost.class.version() == t.class.version() || mayStillServe
	})
}

// pendingReplacements returns the pending tasks of the instances with a task that is presumed lost.
func (s *state) pendingReplacements() (pending []*task) {
	for _, j := range s.jobsWithUnreachable() {
		for _, slot := range j.slots {
			for _, t := range slot.live {
				if len(slot.presumedLost) > 0 && !t.launched() {
					pending = append(pending, t)
				}
			}
		}
	}
	return pending
}

// holdReplacements takes these out of the queue, or puts them back.
func (o *offers) holdReplacements(holds bool) {
	o.holdsReplacements = holds
	for _, t := range o.pendingReplacements() {
		if o.isHeldForReturn(t) {
			o.placer.Dequeue(t)
		} else {
			o.enqueue(t)
		}
	}
}

// explainHeldReplacements adds them to the reasons of pending tasks, by job.
func (o *offers) explainHeldReplacements(pending map[string][]api.PendingReason) {
	if !o.holdsReplacements {
		return
	}
	for _, t := range o.pendingReplacements() {
		if !t.Queued() && t.rec.NotBefore <= o.now {
			pending[t.rec.Job] = withPending(pending[t.rec.Job], api.PendingReason{Deploy: t.rec.Deploy, Tasks: 1,
				Summary: "waits while agents return from an outage, since its old task may still be running; " +
					"`perigee kill` of that task ends the wait"})
		}
	}
}

// isOutageBeyondDeploy reports whether an outage has taken all agents of a per-agent service, including one that its
// deploy had not reached, or had finished with. Its version is then not the cause.
func (s *state) isOutageBeyondDeploy(r *jobRollout) bool {
	j, version := r.job, r.deploy.class.version()
	if s.cluster.Outage == nil || !s.placer.NeedsLostAgent(r.deploy.class.placing, int(s.cluster.Outage.Agents)) {
		return false
	}
	return j.hasLiveTask(func(t *task) bool {
		slot := j.slot(t.rec.Instance)
		isUnreached := slot.onVersion(version) == nil && slot.state().RanIn < r.deploy.rec.Number
		return t.rec.State == taskUnreachable && t.rec.Waits.GetWasServing() &&
			(isUnreached || t.class.version() == version)
	})
}
