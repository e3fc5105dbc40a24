package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The deadline of a deploy, rollback or scaling judges its version. It does not run while only the cluster holds the
// change up.

// awaitDeadline reports whether the deadline of a rollout is still ahead, and sets a timer if so.
func (ro *rollouts) awaitDeadline(r *rollout, step steps.Step) bool {
	due := r.policy.FailsAt(r.rec, step, ro.deadlineStart(r))
	if due <= ro.now {
		return false
	}
	if w := ro.nextStopwatch(r.deadline()); w != nil {
		ro.editRollout(r).Stopwatch = w
	}
	ro.touchAt(r.job, due)
	return true
}

// awaitsEndOfOutage reports whether a mass outage explains why the instances of a service do not become ready. A
// per-agent service may have caused it, so its deadline runs while any agent is left.
func (ro *rollouts) awaitsEndOfOutage(j *job) bool {
	if ro.lacksAgentsInOutage(j) {
		return !ro.areAgentsReturning() || !ro.hasFailingTask(j)
	}
	return ro.cluster.Outage != nil && !j.isPerAgent() && !ro.hasFailingTask(j)
}

// holdDeadline records whether a rollout waits for a lost agent. Its deadline starts over once that wait ends.
func (ro *rollouts) holdDeadline(r *rollout) (isHeld bool) {
	isHeld = ro.awaitsEndOfOutage(r.job) || ro.awaitsLostAgent(r.job)
	ro.setAwaitsAgent(r, isHeld)
	return isHeld
}

func (ro *rollouts) setAwaitsAgent(r *rollout, isHeld bool) {
	if isHeld != r.rec.AwaitsAgent {
		ro.editRollout(r).AwaitsAgent = isHeld
		ro.restartDeadline(r)
	}
	if isHeld {
		ro.touchAt(r.job, ro.now+capacityWait) // nothing touches the job when an agent reconnects
	}
}

func (ro *rollouts) restartDeadline(r *rollout) {
	rec := ro.editRollout(r)
	rec.ProgressAt = ro.now
	rec.FirstStableAt = 0
}

// awaitsLostAgent reports whether an instance's agent is away, and nothing speaks against the version that the job
// moves to. A per-agent service skips such agents instead, within update.failures.
func (ro *rollouts) awaitsLostAgent(j *job) bool {
	mayLackAgent := ro.isAnyAgentAway() || j.target().class.isStateful()
	if !mayLackAgent || j.isPerAgent() {
		return false
	}
	isWaiting := func(s *slot) bool {
		return s.ready(j.target().class.version()) == nil && slices.ContainsFunc(s.live, ro.isAway)
	}
	wanted := j.slots[:min(len(j.slots), int(j.rec.Instances))]
	if !slices.ContainsFunc(wanted, isWaiting) || ro.hasFailingTask(j) {
		return false
	}
	for number := range j.rollout.instancesOf(j.rollout.step(int(j.rec.Instances))) {
		if isWaiting(j.slot(number)) {
			return true
		}
	}
	return j.isRollingBack() || ro.placer.FitsIdleAgent(j.target().class.placing) // or no agent's return would help
}

// isAway reports whether a task is on a lost agent, or needs the volumes there.
func (s *state) isAway(t *task) bool {
	return s.isDisconnected(t) || s.hasUnreachableVolume(t)
}

// hasFailingTask reports whether a task of the job's version is not ready, and may be to blame for that itself.
func (ro *rollouts) hasFailingTask(j *job) bool {
	return slices.ContainsFunc(j.slots, func(s *slot) bool {
		t := s.onVersion(j.target().class.version())
		switch health, _ := ro.healthOf(t); {
		case health == instance.Missing, health == instance.Healthy:
			return false
		case ro.isAway(t): // a version that takes machines down must not get one after the other
			return t.rec.ReadyAt == 0 && t.rec.Restarts > 0 && !t.isPinned()
		}
		return t.launched() || service.OwnQuickFailures(t.rec) > 0
	})
}

// excusesDelay reports whether a change that has reached its deadline waits for a drain, a grace period or another
// system, and for nothing that is its own fault.
func (ro *rollouts) excusesDelay(j *job) bool {
	isExcused := ro.hasEvictedInstance(j) || ro.awaitsGracePeriod(j) || j.rec.DependencyWait != ""
	return isExcused && !ro.hasFailingTask(j)
}

// extendDeadline restarts a deadline that has passed, if the delay is excused, and reports whether it did.
func (ro *rollouts) extendDeadline(r *rollout) bool {
	isHeldRollback := r.isRollback() && r.job.rec.DependencyWait != ""
	if !isHeldRollback && !ro.excusesDelay(r.job) {
		return false
	}
	ro.restartDeadline(r)
	ro.touch(r.job)
	return true
}

func (ro *rollouts) hasEvictedInstance(j *job) bool {
	isEvicted := func(v *volume) bool {
		isDown := v.rec.Evicted || (j.shouldServe(v) && ro.userOf(v) == nil) // a pause ends an eviction
		return isDown && ro.placer.IsDraining(v.rec.Host)
	}
	set := ro.storage.byJob[j.rec.Key]
	return set != nil && slices.ContainsFunc(set.all, isEvicted)
}

// isOutgoing reports whether a task is stopping, and is of another version than the job's or was stopped for one.
func (t *task) isOutgoing() bool {
	wasUpdated := t.rec.Successor != 0 && !t.wasRestarted()
	return t.stopping() && (wasUpdated || t.class.version() != t.job.target().class.version())
}

// isInTheWay reports whether a task is outgoing, or was already stopping when a user last asked for its instance.
func (t *task) isInTheWay() bool {
	isLeftover := t.stopping() && t.rec.StopAt <= t.job.rec.UpdatedAt && t.job.rec.HasInstance(t.rec.Instance)
	return isLeftover || t.isOutgoing()
}

// awaitsGracePeriod reports whether an old task is taking the time to stop that its spec allows.
func (ro *rollouts) awaitsGracePeriod(j *job) bool {
	isAwaited := func(t *task) bool { return t.isInTheWay() && ro.isInGrace(t) }
	return slices.ContainsFunc(j.slots, func(s *slot) bool { return slices.ContainsFunc(s.live, isAwaited) })
}

// isInGrace reports whether a task is stopping, and has not used up the time that its spec allows for that.
func (s *state) isInGrace(t *task) bool {
	return t.stopping() && (t.isKillHeld || s.now <= t.rec.FirstKillAt()+shutdownGrace(t.class.spec))
}

// creditStop restarts the deadlines of a job's changes once an old task has ended after a long stop. Its instance or
// its capacity may have held them up.
func (ro *rollouts) creditStop(old *task) {
	j, r := old.job, old.job.inProgress()
	if r == nil && !j.isScaling() || !old.isInTheWay() {
		return
	}
	credits := func(d progressDeadline, progressAt int64) bool {
		isLong := ro.now-old.rec.StopAt >= d.length/longStopDivisor
		return progressAt != ro.now && isLong && !ro.hasFailingTask(j)
	}
	if r != nil && credits(r.deadline(), r.rec.ProgressAt) {
		ro.editRollout(r).ProgressAt = ro.now
	}
	for _, rec := range []*record.Scaling{j.rec.Scaling, j.rec.Scale} {
		if rec.GetState() == deployInProgress && credits(j.scalingDeadline(rec), rec.ProgressAt) {
			ro.restartScalingDeadline(j, rec)
		}
	}
}

// longStopDivisor divides update.deadline into the shortest stop that creditStop makes up for.
const longStopDivisor = 10

// progressDeadline is the update.deadline of a rollout or a scaling. It pauses while no leader is subscribed.
type progressDeadline struct {
	job        *job
	progressAt int64
	length     int64             // ms
	stopwatch  *record.Stopwatch // may be nil
}

func (r *rollout) deadline() progressDeadline {
	return progressDeadline{r.job, steps.LastProgress(r.rec), r.policy.Deadline.Millis(), r.rec.Stopwatch}
}

func (j *job) scalingDeadline(rec *record.Scaling) progressDeadline {
	return progressDeadline{j, rec.ProgressAt, j.target().class.spec.Update.Deadline.Millis(), rec.Stopwatch}
}

// startOf returns the time from which a deadline counts.
func (s *state) startOf(d progressDeadline) int64 {
	return s.awaitsProgressSince(d.job, d.progressAt) - s.carriedOver(d)
}

func (s *state) carriedOver(d progressDeadline) int64 {
	if s.inRestoreGrace() {
		return 0
	}
	startedAt := max(d.progressAt, d.job.throttling.launchedAt, s.graceEndedAt, s.clockJumpedAt)
	return steps.CarriedOver(d.stopwatch, startedAt, s.mesos.since, d.length)
}

// nextStopwatch returns a new record of the time that has elapsed, or nil if the last one is recent enough.
func (s *state) nextStopwatch(d progressDeadline) *record.Stopwatch {
	start, interval := s.startOf(d), steps.CheckpointInterval(d.length)
	if due := max(start, d.stopwatch.GetAt(), s.mesos.since) + interval; due > s.now {
		s.touchAt(d.job, due)
		return nil
	}
	s.touchAt(d.job, s.now+interval)
	return &record.Stopwatch{At: s.now, Elapsed: s.now - start, Carried: s.carriedOver(d)}
}
