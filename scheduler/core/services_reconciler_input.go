package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// maxPacedInstances limits the empty or surplus instances in a snapshot. It is more than a step's pace allows.
const maxPacedInstances = 2 * maxInstanceChanges

// snapshot builds the reconciler's input for a service. Its buffers are reused.
type snapshot struct {
	reconcile.Service
	tasks      []reconcile.Task
	hasRestart bool // an instance is about to get its only task
	paced      int  // how many more empty or surplus instances it takes
	awaitsList bool // whether the wanted instances serve is known only after the next list of agents
}

// takeSnapshot returns the goals and tasks of the instances that may need something. It is valid until the next call.
func (sv *services) takeSnapshot(j *job, p *phase) reconcile.Service {
	snap := &sv.snapshot
	snap.Service = reconcile.Service{Instances: snap.Instances[:0], PerAgent: j.roster != nil, IsCanary: p.isCanary}
	snap.tasks, snap.hasRestart, snap.awaitsList = snap.tasks[:0], false, false
	snap.paced = maxPacedInstances
	pauseEnd := sv.pauseEnd(j.pace.pause)
	if pauseEnd != 0 {
		snap.paced = 0
	}
	for i := len(j.slots) - 1; i >= int(j.rec.InstanceAt(p.instances)); i-- { // the highest first
		sv.addSurplus(j, p, uint32(i))
	}
	for _, instance := range j.rec.Vacant {
		if instance < j.rec.InstanceAt(p.instances) {
			sv.addSurplus(j, p, instance)
		}
	}
	if !p.isFrozen {
		sv.addWanted(j, p)
	}
	if snap.paced < 0 {
		sv.touchAt(j, max(pauseEnd, sv.now+minPause))
	}
	return snap.Service
}

// takePaced reports whether the snapshot has room for another instance whose change is paced.
func (snap *snapshot) takePaced() bool {
	snap.paced--
	return snap.paced >= 0
}

func (sv *services) addWanted(j *job, p *phase) {
	snap := &sv.snapshot
	isSettled := sv.settledTest(j, p)
	if snap.Serving < snap.Required {
		isSettled.startingStays = false // a pending task may need the capacity of a surplus one
	}
	givenUp := 0
	for i := range p.instances {
		position := i
		if p.isRollback {
			position = p.instances - 1 - i
		}
		instance := j.rec.InstanceAt(position)
		summary := j.summaryOf(instance)
		switch isOmitted := isSettled.holds(summary, position); {
		case isOmitted:
			if summary.phase != slotSteady {
				snap.Omitted.Restarting++
			}
		case summary.phase == slotEmpty && j.startsAllAtOnce(p) && !snap.takePaced():
			snap.Omitted.Updating++
		default:
			s := j.slot(instance)
			in := reconcile.Instance{Number: instance, Goal: sv.goalOf(j, p, position)}
			if len(s.live) == 0 && in.Upcoming() != reconcile.None {
				snap.hasRestart, j.restartsAt = true, sv.now
			}
			if p.next != nil && sv.isGivenUp(j.rollout, p, instance) {
				in.IsGivenUp = true
				givenUp++
			}
			in.IsExempt = s.agent != "" && p.next != nil && sv.isExempt(j.rollout, p, position)
			sv.addInstance(in, s, nil)
		}
	}
	if len(snap.Instances) > 0 {
		snap.Limits = j.limits(p, givenUp)
		snap.Limits.Restarts = sv.restartAllowance(j, p.instances)
		snap.StopsBroken = p.stopsBroken
		snap.ProtectsOnlyInstance = j.target().class.spec.ProtectsOnlyInstance(p.instances) && !j.rollout.isRollback()
		snap.StopFirst = j.stopFirstVersions()
		snap.Omitted.Disconnected = sv.absentInstances(j)
	}
}

// startsAllAtOnce reports whether all empty instances start, and no update depends on the state of the others.
func (j *job) startsAllAtOnce(p *phase) bool {
	if p.next == nil {
		return p.withheld == nil
	}
	return j.rollout.deploy.rec.From == 0
}

// settledTest finds the instances that need nothing in a phase, from their summaries alone.
type settledTest struct {
	*phase
	hasWithheldSet bool
	startingStays  bool
	stoppingStays  bool // no agent is absent, so an instance waits for the end of its only task
}

func (sv *services) settledTest(j *job, p *phase) settledTest {
	hasLeftovers := j.target().rec.State == deploySuperseded || j.target().isStoppedRollback() || j.hasFailedRollback()
	return settledTest{phase: p, hasWithheldSet: j.hasWithheldSet(),
		startingStays: j.startsAllAtOnce(p) && !hasLeftovers,
		stoppingStays: len(sv.absent) == 0}
}

func (t settledTest) holds(s slotSummary, position int) bool {
	switch {
	case t.hasWithheldSet:
		return false
	case s.phase == slotSteady:
		return t.next == nil || s.version == t.next.version() || t.turnOf(position) != reconcile.Now
	case s.phase == slotStopping:
		return t.startingStays && t.stoppingStays
	}
	return t.startingStays && s.phase == slotStarting
}

// limits returns the limits of a phase. Instances that are given up count only against an explicit availability.
func (j *job) limits(p *phase, givenUp int) reconcile.Limits {
	limits := reconcile.Limits{Unavailable: j.unavailableLimit(p.instances)}
	if p.next != nil {
		limits.Surge, limits.UpdateUnavailable = j.rollout.policy.MoveLimits(p.instances, p.batch, givenUp)
		limits.Surge = max(limits.Surge, 1) // despite stop_first, an instance may be between two other versions
		limits.UpdateUnavailable = max(limits.UpdateUnavailable, j.rollout.inheritedLimit(p.instances))
	}
	return limits
}

// stopFirstVersions returns the versions that allow no overlap.
func (j *job) stopFirstVersions() (versions []reconcile.Version) {
	for _, d := range j.deploys {
		v := d.class.version()
		if steps.ForbidsOverlap(d.class.spec, j.target().class.spec) && j.classOf(v) == d.class {
			versions = append(versions, v)
		}
	}
	return versions
}

// addInstance adds an instance with the live tasks of its slot that pass a filter, which may be nil.
func (sv *services) addInstance(in reconcile.Instance, s *slot, filter func(*task) bool) {
	snap := &sv.snapshot
	first := len(snap.tasks)
	for _, t := range s.live {
		if filter == nil || filter(t) {
			snap.tasks = append(snap.tasks, sv.observe(t))
		}
	}
	in.Tasks = snap.tasks[first:]
	snap.Instances = append(snap.Instances, in)
}

func (sv *services) observe(t *task) reconcile.Task {
	return reconcile.Task{
		ID:             t.rec.Id,
		Version:        t.class.version(),
		State:          service.StateOf(t.rec),
		Mark:           t.mark(),
		HasRun:         t.rec.RunningAt != 0,
		IsStopping:     t.stopping(),
		IsDraining:     sv.isDraining(t),
		IsBroken:       sv.countsAsBroken(t),
		IsWithheld:     t.isWithheld(),
		IsDisconnected: sv.isDisconnected(t),
		IsOverlapped:   t.rec.Overlapped,
		HasVolumes:     t.class.isStateful(),
		IsExclusive:    t.class.replaceAfter < 0,
	}
}

func (t *task) mark() reconcile.Mark {
	switch {
	case !t.rec.Replace:
		return reconcile.Unmarked
	case t.draining && !t.isPinned():
		return reconcile.Drain
	case t.rec.Moves:
		return reconcile.Rebalance
	case !t.rec.MustRestart && t.isEstablished() && !t.isPinned(): // the move has outlasted its drain
		return reconcile.Drain
	}
	return reconcile.Restart
}

// countsAsBroken reports whether the reconciler should treat a task as broken: it is to be replaced, and has had its
// time to recover. If that time is still running, it sets a timer.
func (sv *services) countsAsBroken(t *task) bool {
	j := t.job
	isAwaited := t.rec.Replace || (j.rollout != nil && t.class.version() != j.target().class.version())
	if !isAwaited {
		return false
	}
	health := sv.watchHealth(t)
	isLeftover := health == instance.Starting && j.slot(t.rec.Instance).isLeftover(t)
	return isLeftover || health.IsBroken()
}

// isLeftover reports whether an earlier deploy or rollback has taken an instance down for t's version, which has not
// served it since.
func (s *slot) isLeftover(t *task) bool {
	if t.rec.ReadyAt != 0 {
		return false
	}
	served := s.state().Served
	if served == reconcile.None {
		return t.class.deploy.rec.State != deploySucceeded
	}
	return served != t.class.version()
}

// isGivenUp reports whether an instance is down, and an update goes on without it.
func (sv *services) isGivenUp(r *jobRollout, p *phase, number uint32) bool {
	s := r.job.slot(number)
	if r.isRollback() { // those that it has taken down use its budget
		t := s.onVersion(p.next.version())
		lacksMachine := sv.isStranded(s) || sv.isEvicted(r.job, number)
		isHopeless := r.isOutOfRetries(number) || lacksMachine || t != nil && sv.isCrashLooping(t)
		return isHopeless && s.agent == "" && r.wasDown(s) || sv.isUnplaced(r, s)
	}
	isTolerated := p.toleratesFailures && r.isOutOfRetries(number) && s.agent == "" && s.serving() == nil
	return isTolerated || sv.isUnplaced(r, s)
}

// isUnplaced reports whether an instance has had no capacity since a deploy began.
func (sv *services) isUnplaced(r *jobRollout, s *slot) bool {
	t := s.newest()
	if t == nil || t.launched() || s.agent != "" || sv.placer.PinOf(t) != "" {
		return false
	}
	state := s.state()
	hasRunInDeploy := state.RanIn >= r.deploy.rec.Number || slices.ContainsFunc(s.live, (*task).launched)
	if hasRunInDeploy || state.Exit == instance.MadeWay {
		return false
	}
	if !t.foundNoRoom && t.Queued() && sv.mesos.subscribed && !sv.inRestoreGrace() && sv.hasScanBudget(t.job) {
		t.foundNoRoom = sv.fitsNowhere(t)
	}
	return t.foundNoRoom
}
