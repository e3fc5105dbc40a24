package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// This file gathers what the instances of a deploy, rollback or scaling wait for. Package rollout names the blockers, and
// decides what they do to the deadline.

// evidenceOf returns what is known of an instance. t is its task of the version that it moves to, or nil.
func (s *state) evidenceOf(j *job, number uint32, t *task) rollout.Evidence {
	slot := j.slot(number)
	e := rollout.Evidence{Number: number, Task: recordOf(t), IsPerAgent: slot.agent != ""}
	if i := slices.IndexFunc(slot.live, func(other *task) bool { return other != t }); i >= 0 {
		e.Old = slot.live[i].rec
	}
	if t != nil && t.launched() {
		e.IsAway = s.isAway(t)
		e.AwaitsBalancer = t.rec.Proven && balancerOf(t) != nil && t.upstream != upstreamAdded
		e.OutlastsSystems = j.rec.Dependency != nil && j.rollout.isRollback()
		return e
	}
	e.IsAway = slices.ContainsFunc(slot.live, s.isAway)
	e.IsEvicted = s.isEvicted(j, number)
	e.IsInOutage = s.lacksAgentsInOutage(j)
	return e
}

// waitingInstance describes an instance that is not ready. t is as for evidenceOf.
func (s *state) waitingInstance(j *job, number uint32, t *task) rollout.Instance {
	evidence := s.evidenceOf(j, number, t)
	return rollout.Instance{Number: number, Blocker: evidence.Blocker(), FreshAt: j.slot(number).freshStartOf(t)}
}

// isAway reports whether a task is on a lost agent, or needs the volumes there.
func (s *state) isAway(t *task) bool {
	return s.isDisconnected(t) || s.hasUnreachableVolume(t)
}

// isEvicted reports whether a drain keeps an instance from its volumes.
func (s *state) isEvicted(j *job, number uint32) bool {
	isEvicted := func(v *volume) bool {
		isDown := v.rec.Evicted || (j.shouldServe(v) && s.userOf(v) == nil) // a pause ends an eviction
		return isDown && s.placer.IsDraining(v.rec.Host)
	}
	set := s.storage.byJob[j.rec.Key]
	return set != nil && slices.ContainsFunc(set.attached(number), isEvicted)
}

// freshStartOf returns rollout.Instance.FreshAt. t may be nil.
func (s *slot) freshStartOf(t *task) (at int64) {
	if state := s.state(); state.Exit == instance.MadeWay {
		at = state.LeftAt
	}
	if t == nil {
		return at
	}
	for _, tasks := range [][]*task{s.ended, s.presumedLost, s.live} {
		for _, last := range tasks {
			if last.rec.Attempt+1 == t.rec.Attempt && last.class.version() == t.class.version() && last.wasTakenAway() {
				return max(at, t.rec.CreatedAt)
			}
		}
	}
	return at
}

// wasTakenAway reports whether a task was lost, preempted or drained. A loss counts only once until it has been
// ready, since it may take its machines down.
func (t *task) wasTakenAway() bool {
	isLost := t.rec.Infrastructure || t.rec.IsPresumedLost()
	isFirstLoss := isLost && (t.rec.ReadyAt != 0 || t.rec.Restarts == 0)
	return isFirstLoss || t.draining
}

// addFault completes the waits of a change with the faults that may hold up any instance. That takes scans, which are
// spared while the version is to blame anyway.
func (s *state) addFault(j *job, w *rollout.Waits) {
	if w.BlamesVersion() {
		return
	}
	switch {
	case j.rec.Dependency != nil:
		w.Fault = rollout.Dependency
	case s.suffersOutage(j):
		w.Fault = rollout.Outage
	case s.awaitsGracePeriod(j):
		w.Fault = rollout.Grace
	}
	w.FitsNowhere = w.StoppedBy() != rollout.None && s.fitsNoAgent(j, j.target().class)
}

// suffersOutage reports whether a mass outage may be why the instances of a service do not become ready. A per-agent
// service may have caused it, so that is not assumed while it has any agent left.
func (s *state) suffersOutage(j *job) bool {
	if s.cluster.Outage == nil {
		return false
	}
	return s.lacksAgentsInOutage(j) || !j.isPerAgent() && !s.outageState().IsSettled(s.now)
}

// fitsNoAgent reports whether no agent's return would help a class that a job's deploy needs.
func (s *state) fitsNoAgent(j *job, cl *class) bool {
	hasPlace := func(t *task) bool { return t.launched() && t.class.version() == cl.version() }
	switch stable := j.deploy(j.rec.Stable); {
	case s.placer.FitsIdleAgent(cl.placing), cl.job.hasLiveTask(hasPlace):
		return false
	case s.cluster.Outage != nil:
		return !s.placer.NeedsLostAgent(cl.placing, int(s.cluster.Outage.Agents))
	default: // if the version that has worked fits nowhere either, this leader does not know the agents that matter
		return stable == nil || s.placer.FitsIdleAgent(stable.class.placing)
	}
}

// isOutgoing reports whether a task is stopping, and is of another version than the job's or was stopped for one.
func (t *task) isOutgoing() bool {
	wasUpdated := t.rec.Successor != 0 && !t.wasRestarted()
	return t.stopping() && (wasUpdated || t.class.version() != t.job.target().class.version())
}

// awaitsGracePeriod reports whether a task that is in the way takes the time to stop that its spec allows. It is in the
// way if it is outgoing, or was already stopping when a user last asked for its instance.
func (s *state) awaitsGracePeriod(j *job) bool {
	isAwaited := func(t *task) bool {
		isLeftover := t.rec.StopAt <= j.rec.UpdatedAt && j.rec.HasInstance(t.rec.Instance)
		return s.isInGrace(t) && (isLeftover || t.isOutgoing())
	}
	for number, slot := range j.slots {
		phase := j.summaryOf(uint32(number)).phase
		if phase != slotSteady && phase != slotStarting && slices.ContainsFunc(slot.live, isAwaited) {
			return true
		}
	}
	return false
}

// isInGrace reports whether a task is stopping, and has not used up the time that its spec allows for that.
func (s *state) isInGrace(t *task) bool {
	return t.stopping() && (t.isKillHeld || s.now <= t.rec.FirstKillAt()+shutdownGrace(t.class.spec))
}

// clockFor returns the clock of a job's deadline, whose stopwatch was last saved at a time.
func (s *state) clockFor(j *job, savedAt int64) rollout.Clock {
	c := rollout.Clock{Now: s.now, HasMaster: s.mesos.subscribed, ObservedSince: s.since(), CountsFrom: s.now}
	if !s.inRestoreGrace() {
		c.CountsFrom = s.awaitsProgressSince(j, savedAt)
	}
	return c
}

func (r *jobRollout) savedAt() int64 {
	return rollout.Deadline{ProgressAt: r.rec.ProgressAt, Watch: r.rec.Stopwatch}.SavedAt()
}
