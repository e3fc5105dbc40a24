package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// phase is what a service should run in the current phase of its deploy, or without one. It is only data: package
// reconcile derives all starts and stops from it.
type phase struct {
	// instances is how many are wanted. The others stop.
	instances int
	// isFrozen means that the wanted instances stay as they are, because it is not known yet what they should run.
	isFrozen bool

	// next is the class that instances are updated to, or nil. It is the turn of the positions from first to end-1, and
	// the others have the turn rest.
	next       *class
	first, end int
	rest       reconcile.Turn
	batch      int // size that the limits of the update refer to
	isRollback bool
	// toleratesFailures means that the deploy goes on without the instances that it has given up on.
	toleratesFailures bool

	// serving is the class that has all traffic after the switch of a blue-green deploy, or nil.
	serving *class
	// standby is the class of the set without traffic, or nil. Positions below standbySize restart on it.
	standby     *class
	standbySize int
}

func (p *phase) turnOf(position int) reconcile.Turn {
	if p.first <= position && position < p.end {
		return reconcile.Now
	}
	return p.rest
}

// version returns the version of a class, which may be nil.
func (cl *class) version() reconcile.Version {
	if cl == nil {
		return reconcile.None
	}
	return reconcile.Version(cl.gen)
}

// goalOf returns the versions that the instance at a position should run.
func (sv *services) goalOf(j *job, p *phase, position int) reconcile.Goal {
	s := j.slot(j.rec.InstanceAt(position))
	if p.next == nil && p.standby == nil {
		return j.steadyGoal(s)
	}
	goal := reconcile.Goal{Standby: p.standby.version(), StandbyExpires: position >= p.standbySize}
	if p.next != nil {
		goal.Next, goal.Turn = p.next.version(), p.turnOf(position)
	}
	hasBegun := p.next != nil && s.onGen(p.next.gen) != nil
	if p.isRollback && hasBegun {
		goal.Turn = reconcile.Now
	}
	switch incumbent := s.incumbent(); {
	case p.serving != nil:
		goal.Current = p.serving.version()
	case incumbent != nil:
		goal.Current = incumbent.class.version()
	case p.next != nil && s.hasMovedTo(p.next, j.rollout.policy.StopFirst):
		goal.Turn = reconcile.Now
	case p.isRollback:
		goal.Current = j.interruptedByRollback(s)
		if goal.Current == reconcile.None {
			goal.Turn = reconcile.Now
		}
	case (goal.Turn == reconcile.Now || hasBegun) && !j.rollout.isUnprovenFor(s):
		goal.Current = j.rollout.interruptedByDeploy(s)
	default:
		goal.Current = sv.untilItsTurn(j, s, position).version()
	}
	return goal
}

// steadyGoal returns the goal of an instance that no deploy updates. A task stays on its version, and a new one gets
// the job's, unless that has not succeeded.
func (j *job) steadyGoal(s *slot) reconcile.Goal {
	target := j.target()
	isGivenUp := target.rec.State != deploySucceeded
	goal := reconcile.Goal{Current: target.class.version()}
	if !isGivenUp && !target.class.isStateful() { // with volumes, it would wait for a stop that never comes
		goal.Next = goal.Current
	}
	switch incumbent, other := s.incumbent(), s.onOtherGen(target.class.gen); {
	case incumbent != nil:
		goal.Current = incumbent.class.version()
	case target.rec.State == deploySuperseded:
		if old := j.restingClass(s, target, nil); j.canRestartOn(old) || s.onGen(old.gen) != nil {
			goal.Current = old.version()
		}
	case other != nil:
		goal.Current = other.class.version()
	case s.newest() != nil: // of the target
		if j.hasFailedRollback() && !s.hasMovedTo(target.class, target.class.spec.Update.StopFirst) {
			goal.Current = cmp.Or(j.interruptedByRollback(s), goal.Current)
		}
	case j.isRestartedSinceDeploy(s.last):
		goal.Current = s.last.class.version()
	case isGivenUp && !s.hasMovedTo(target.class, target.class.spec.Update.StopFirst):
		if old := j.restingClass(s, nil, target.class); j.canRestartOn(old) {
			goal.Current = old.version()
		}
	}
	return goal
}

// isRestartedSinceDeploy reports whether a task, which may be nil, was stopped for another of its version, and no
// deploy has ended since.
func (j *job) isRestartedSinceDeploy(t *task) bool {
	if t == nil || !t.wasRestarted() || !j.canRestartOn(t.class) {
		return false
	}
	return !slices.ContainsFunc(j.deploys, func(d *deploy) bool { return d.rec.EndedAt >= t.rec.StopAt })
}

// hasFailedRollback reports whether the last deploy may have ended halfway back to the job's target.
func (j *job) hasFailedRollback() bool {
	return j.latest().rec.State == deployFailed && j.target().rec.State == deploySucceeded
}

// untilItsTurn returns the class that an instance without an established task runs until a deploy reaches it. It
// returns nil if the instance has to wait for that.
func (sv *services) untilItsTurn(j *job, s *slot, position int) *class {
	r := j.rollout
	if s.agent == "" && r.adds(position) && s.onOtherGen(r.deploy.class.gen) == nil {
		return nil
	}
	old := j.restingClass(s, j.deploy(r.deploy.rec.From), r.deploy.class)
	if s.agent == "" || s.onGen(old.gen) != nil {
		return old
	}
	isEligible := sv.placer.Eligibility(old.placing, s.agent) >= placement.Retained
	isNewAgent := s.last == nil && !old.spec.PerAgent
	if !isEligible || isNewAgent || old.isStateful() {
		return nil
	}
	return old
}

// adds reports whether the deploy itself has added the instance at a position, and not a scale.
func (r *rollout) adds(position int) bool {
	spec := r.deploy.class.spec
	setsCount := (r.rec.InstancesChanged || spec.Autoscale != nil) && !r.job.hasTimed(timedScale)
	return setsCount && int(r.rec.InstancesBefore) <= position && position < spec.InitialInstances()
}

// isUnprovenFor reports whether an instance has joined a deploy whose version is not ready anywhere yet. It starts on
// the old version, or a scale would add nothing that serves.
func (r *rollout) isUnprovenFor(s *slot) bool {
	back, began := r.fallback(), r.deploy.rec.CreatedAt
	if r.rec.MaxStable > 0 || back == nil || r.beganPaused() || back.class.spec.PerAgent != r.job.isPerAgent() {
		return false
	}
	wasThereAtStart := func(t *task) bool { return t.rec.CreatedAt <= began && (t.live() || t.rec.EndedAt >= began) }
	return s.latest(wasThereAtStart) == nil
}

func (r *rollout) beganPaused() bool { return r.rec.FromPause || r.rec.Resumed }

// interruptedByDeploy returns the old version of an instance whose turn it is, if its task has ended before the
// deploy stopped it. It restarts, since the new version may never become ready.
func (r *rollout) interruptedByDeploy(s *slot) reconcile.Version {
	old := r.job.lastServed(s, r.deploy.class)
	if old == nil || r.beganPaused() || !r.job.canRestartOn(old) {
		return reconcile.None
	}
	hasServed, hasRunInDeploy := false, false
	for t := range s.history() {
		if t.class.gen == old.gen {
			hasServed = hasServed || t.rec.ReadyAt != 0
			hasRunInDeploy = hasRunInDeploy || t.live() || t.rec.EndedAt >= r.deploy.rec.CreatedAt
		}
	}
	if !hasServed || !hasRunInDeploy {
		return reconcile.None
	}
	return old.version()
}

// interruptedByRollback returns the version that is being rolled back if an instance restarts on it: its task was
// only moved, or served beside a replacement that is not ready. After any other end, the instance rolls back.
func (j *job) interruptedByRollback(s *slot) reconcile.Version {
	back := j.target().class
	served := s.latest((*task).hasBeenReady)
	if served == nil || !j.canRestartOn(served.class) {
		return reconcile.None
	}
	if cl := served.class; cl.gen < back.gen || cl.isBlueGreen() || cl.deploy.isUndone() {
		return reconcile.None
	}
	ranBeside := func(t *task) bool {
		overlaps := t.rec.LaunchedAt < served.leftAt() && t.leftAt() > served.rec.ReadyAt
		return t.class.gen == back.gen && t.rec.LaunchedAt != 0 && t.rec.ReadyAt == 0 && overlaps
	}
	wasMoved := served.wasRestarted() && j.rollout != nil && served.rec.StopAt > j.rollout.rec.StepAt
	if !wasMoved && s.latest(ranBeside) == nil {
		return reconcile.None
	}
	return served.class.version()
}

func (d *deploy) isUndone() bool {
	return d.rec.State == deployRolledBack || d.rec.State == deployCancelled
}

// canRestartOn reports whether the job's instances can still get tasks of an earlier class.
func (j *job) canRestartOn(cl *class) bool {
	return j.classOf(cl.version()) != nil && (cl.spec.PerAgent || !j.isPerAgent())
}

// classOf returns the class for new tasks of a version, or nil if its deploys are no longer kept.
func (j *job) classOf(v reconcile.Version) *class {
	if target := j.target().class; target.version() == v {
		return target
	}
	for i := len(j.deploys) - 1; i >= 0; i-- {
		if d := j.deploys[i]; d.class.version() == v && !d.rec.AwaitsBefore() {
			return d.class
		}
	}
	return nil
}
