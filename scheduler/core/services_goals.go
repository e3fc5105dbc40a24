package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// phase is what a service should run in the current phase of its deploy, or without one. It is only data: package
// reconcile derives all starts and stops from it.
type phase struct {
	// instances is how many are wanted. The others stop.
	instances int
	// isFrozen means that the wanted instances stay as they are, because it is not known yet what they should run.
	isFrozen bool

	// next is the class that instances are updated to, or nil. It is the turn of the members of a deploy's step, or
	// of the positions from first on in a rollback. The others have the turn rest.
	next       *class
	members    steps.Members
	first      int
	rest       reconcile.Turn
	batch      int // size that the limits of the update refer to
	isRollback bool
	nextFits   *bool // see isTooLarge, which may visit all agents
	isCanary   bool
	// toleratesFailures means that the deploy goes on without the instances that it has given up on.
	toleratesFailures bool
	stopsBroken       bool // see reconcile.Service

	// serving is the class that has all traffic after the switch of a blue-green deploy, or nil.
	serving *class
	// set caches the version of job.classWithTraffic, which visits all instances.
	set *reconcile.Version
	// withheld is the class of the set without traffic, or nil. Positions below withheldSize restart on it.
	withheld     *class
	withheldSize int
	// keepsWithheld means that its tasks run on in instances that the service no longer has.
	keepsWithheld bool
}

func (p *phase) turnOf(position int) reconcile.Turn {
	if p.members.Has(position) || (p.isRollback && position >= p.first) {
		return reconcile.Now
	}
	return p.rest
}

// version returns the version of a class, which may be nil.
func (cl *class) version() reconcile.Version {
	if cl == nil {
		return reconcile.None
	}
	return reconcile.Version(cl.generation)
}

// goalOf returns the versions that the instance at a position should run.
func (sv *services) goalOf(j *job, p *phase, position int) reconcile.Goal {
	s := j.slot(j.rec.InstanceAt(position))
	if p.next == nil && p.withheld == nil {
		return j.steadyGoal(p, s)
	}
	goal := reconcile.Goal{Withheld: p.withheld.version(), WithheldExpires: position >= p.withheldSize}
	if p.next != nil {
		goal.Next, goal.Turn = p.next.version(), p.turnOf(position)
	}
	hasBegun := p.next != nil && s.onVersion(p.next.version()) != nil
	if hasBegun && j.rollout.isRollback() && goal.Turn == reconcile.Later { // it uses the surge, so it cannot wait
		goal.Turn = reconcile.Now
	}
	switch r, incumbent, state := j.rollout, s.incumbent(), s.state(); {
	case p.serving != nil:
		goal.Current = p.serving.version()
	case incumbent != nil:
		goal.Current = incumbent.class.version()
	case p.next != nil && state.Committed == goal.Next:
		goal.Turn = reconcile.Now
	case state.Basis == instance.Restarting && !p.isRollback: // the stop was checked for that version
		goal.Current = j.ifRestartable(state.Committed)
	case p.isRollback:
		goal.Current = j.ifRestartable(state.InRollback())
		if goal.Current == reconcile.None {
			goal.Turn = reconcile.Now
		}
	case (goal.Turn == reconcile.Now || hasBegun) && !r.isUnprovenFor(s):
		// The version that has served restarts, since the new one may never become ready.
		if old := state.BeforeItsTurn(j.baseVersion(p, s)); old == state.Served && !r.beganPaused() {
			goal.Current = j.ifRestartable(old)
		} else if s.onVersion(old) != nil && sv.isTooLarge(p) {
			goal.Current = old
		}
	default:
		goal.Current = sv.untilItsTurn(j, p, s, position).version()
	}
	if goal.Current != reconcile.None && j.rollout.hasLostTurn(p, position) {
		return reconcile.Goal{Current: goal.Current}
	}
	return goal
}

// isTooLarge reports whether the class that instances are updated to fits on no agent.
func (sv *services) isTooLarge(p *phase) bool {
	if p.nextFits == nil {
		p.nextFits = new(sv.placer.FitsIdleAgent(p.next.placing))
	}
	return !*p.nextFits
}

// hasLostTurn reports whether a deploy no longer tries its version beside the old task of an instance: it tolerates the
// instance's failures, or a broken instance has become the canary in its place.
func (r *jobRollout) hasLostTurn(p *phase, position int) bool {
	number := r.job.rec.InstanceAt(position)
	s := r.job.slot(number)
	if p.next == nil || s.ready(p.next.version()) != nil {
		return false
	}
	awaitsOwnAgent := r.rec.Skipped[number] && (!r.isRollback() || s.blockedByAgent() != nil)
	if p.toleratesFailures && r.isOutOfRetries(number) && !awaitsOwnAgent {
		return true
	}
	t := s.onVersion(p.next.version())
	isQueued := t != nil && !t.launched()
	return p.isCanary && isQueued && !p.members.Has(position)
}

// steadyGoal returns the goal of an instance that no deploy updates. A live task stays on its version.
func (j *job) steadyGoal(p *phase, s *slot) reconcile.Goal {
	target, state := j.target(), s.state()
	var goal reconcile.Goal
	if target.rec.State == deploySucceeded && !target.class.isStateful() { // with volumes, it would never start
		goal.Next = target.class.version()
	}
	other := s.onOtherVersion(target.class.version())
	keepsOther := other != nil && (other.launched() || state.Served != reconcile.None) // a new instance loses nothing
	switch incumbent := s.incumbent(); {
	case incumbent != nil:
		goal.Current = incumbent.class.version()
	case j.setVersion(p) != reconcile.None:
		goal.Current = j.setVersion(p)
	case target.rec.State == deploySuperseded:
		if old := state.BeforeItsTurn(j.baseVersion(p, s)); s.onVersion(old) != nil {
			goal.Current = old
		} else {
			goal.Current = j.ifRestartable(old)
		}
	case keepsOther:
		goal.Current = other.class.version()
	case s.newest() != nil && state.InRollback() != reconcile.None: // a failed rollback has left its task
		goal.Current = j.ifRestartable(state.InRollback())
	case target.isStoppedRollback(), j.hasFailedRollback() && state.Served > j.settled().Through:
		goal.Current = j.ifRestartable(state.AfterStoppedRollback(target.class.version(), j.baseVersion(p, s)))
	default:
		goal.Current = j.ifRestartable(state.WithoutDeploy(target.class.version(), j.baseVersion(p, s)))
	}
	goal.Current = cmp.Or(goal.Current, target.class.version())
	return goal
}

// stableVersion returns the version of the last successful deploy, or None.
func (j *job) stableVersion() reconcile.Version {
	if stable := j.deploy(j.rec.Stable); stable != nil {
		return stable.class.version()
	}
	return reconcile.None
}

// baseVersion returns the version for an instance that remembers no other. That is the stable one, or that of a
// blue-green set with traffic. But once a rollback has begun to leave the stable one, that is only for instances that
// have served it, or may find its data.
func (j *job) baseVersion(p *phase, s *slot) reconcile.Version {
	if set := j.setVersion(p); set != reconcile.None {
		return set
	}
	d := j.unfinishedRollback()
	if d == nil || j.hasWithheldSet() || d.class.isStateful() || s.state().Served == j.stableVersion() {
		return j.stableVersion()
	}
	return d.class.version()
}

// setVersion returns the version that has all traffic of a blue-green service, or None. No other may join it.
func (j *job) setVersion(p *phase) reconcile.Version {
	servesAsSet := j.hasWithheldSet() || p.next == nil && j.latest().class.isBlueGreen()
	if !servesAsSet {
		return reconcile.None
	}
	if p.set == nil {
		p.set = new(j.classWithTraffic().version())
	}
	return *p.set
}

// hasFailedRollback reports whether the last deploy that has moved instances may have ended halfway back to the job's
// target.
func (j *job) hasFailedRollback() bool {
	for _, d := range slices.Backward(j.deploys) {
		if !d.rec.AwaitsBefore() {
			return d.rec.State == deployFailed && j.target().rec.State == deploySucceeded
		}
	}
	return false
}

// untilItsTurn returns the class that an instance without an established task runs until a deploy reaches it. It
// returns nil if the instance has to wait for that.
func (sv *services) untilItsTurn(j *job, p *phase, s *slot, position int) *class {
	r := j.rollout
	isNew := s.state().Served == reconcile.None && s.onOtherVersion(r.deploy.class.version()) == nil
	if s.agent == "" && isNew && r.adds(position) {
		return nil
	}
	old := j.classOf(s.state().BeforeItsTurn(j.baseVersion(p, s)))
	if old == nil {
		old = cmp.Or(j.deploy(r.deploy.rec.From), r.deploy).class
	}
	if s.agent == "" || s.onVersion(old.version()) != nil {
		return old
	}
	isEligible := sv.placer.Eligibility(old.placing, s.agent) >= placement.Retained
	isNewAgent := s.state().RanIn == 0 && !old.spec.PerAgent
	if !isEligible || isNewAgent || old.isStateful() {
		return nil
	}
	return old
}

// adds reports whether the deploy itself has added the instance at a position, and not a scale.
func (r *jobRollout) adds(position int) bool {
	spec := r.deploy.class.spec
	setsCount := (r.rec.InstancesChanged || spec.Autoscale != nil) && !r.job.hasTimed(timedScale)
	return setsCount && int(r.rec.InstancesBefore) <= position && position < spec.InitialInstances()
}

// isUnprovenFor reports whether an instance has joined a deploy whose version is not ready anywhere yet. It starts on
// baseVersion, which has worked before.
func (r *jobRollout) isUnprovenFor(s *slot) bool {
	back, began := r.fallback(), r.deploy.rec.CreatedAt
	if r.rec.HasBeenReady || back == nil || r.beganPaused() || back.class.spec.PerAgent != r.job.isPerAgent() {
		return false
	}
	wasThereAtStart := func(t *task) bool { return t.rec.CreatedAt <= began }
	return s.state().Served == reconcile.None && !slices.ContainsFunc(s.live, wasThereAtStart)
}

func (r *jobRollout) beganPaused() bool { return r.rec.FromPause || r.rec.Resumed }

// isStoppedRollback reports whether the job's target is a rollback that has ended halfway.
func (d *deploy) isStoppedRollback() bool {
	hasStopped := d.rec.State == deployFailed || d.rec.State == deployCancelled
	return hasStopped && d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK
}

func (d *deploy) isUndone() bool {
	return d.rec.State == deployRolledBack || d.rec.State == deployCancelled
}

// ifRestartable returns a version if the job's instances can still get tasks of it, and otherwise None.
func (j *job) ifRestartable(v reconcile.Version) reconcile.Version {
	if cl := j.classOf(v); cl != nil && (cl.spec.PerAgent || !j.isPerAgent()) {
		return v
	}
	return reconcile.None
}

// classOf returns the newest class of a version, or nil if its deploys are no longer kept. It is that of new tasks, and
// has the policies of all tasks of the version, since those can change in place.
func (j *job) classOf(v reconcile.Version) *class {
	if target := j.target().class; target.version() == v {
		return target
	}
	var undone *class
	isRolledBack := false // a rollback also undoes the unfinished changes before its deploy
	for _, d := range slices.Backward(j.deploys) {
		isRolledBack = isRolledBack || d.isUndone()
		if d.class.version() != v || d.rec.AwaitsBefore() {
			continue
		}
		if !isRolledBack || d.rec.State == deploySucceeded {
			return d.class
		}
		undone = cmp.Or(undone, d.class)
	}
	return undone
}
