package rollout

import (
	"iter"

	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Instance is an instance that is not ready on the version that the change moves to.
type Instance struct {
	Number  uint32
	Blocker Blocker
	// IsDue means that it belongs to the current step or an earlier one. Without steps, all instances are due.
	IsDue bool
	// FreshAt is when it last had to start afresh through no fault of the version, in Unix ms, or 0: its old task was
	// stopped for it, or the cluster took its new task away.
	FreshAt int64
	// HasRelapsed means that it has been ready on the version, and has stopped being so by its own fault.
	HasRelapsed bool
	// KeepsOthers means that it has a task of another version that is meant to stay.
	KeepsOthers bool
	// WasDown means that it has not served since before a rollback, and so uses none of its budget.
	WasDown bool
}

// awaitsOldTask reports whether the instance goes on only once its old task may stop, or has ended.
func (in *Instance) awaitsOldTask() bool {
	return in.Blocker == Turn || in.Blocker == Capacity && in.KeepsOthers
}

// Waits is what a change waits for.
type Waits struct {
	// Instances omits those that are given up. It may omit those that are not due, and only wait for their turn.
	Instances []Instance
	// Blocker is what the service as a whole waits for, or None.
	Blocker Blocker
	// Fault is a passing fault that may hold up any instance, or None.
	Fault Blocker
	// FitsNowhere means that no agent could run the version, not even one that is away.
	FitsNowhere bool
}

// BlamesVersion reports whether some instance does.
func (w *Waits) BlamesVersion() bool {
	for i := range w.Instances {
		if BlameOf(w.Instances[i].Blocker) == Version {
			return true
		}
	}
	return false
}

// StoppedBy returns the blocker that stops the stopwatch, or None if it runs.
func (w *Waits) StoppedBy() Blocker {
	switch {
	case BlameOf(w.Blocker) == Person:
		return w.Blocker
	case w.FitsNowhere, w.BlamesVersion():
		return None
	case BlameOf(w.Blocker) == PassingFault:
		return w.Blocker
	}
	for i := range w.Instances {
		if b := w.Instances[i].Blocker; BlameOf(b) == PassingFault {
			return b
		}
	}
	return w.Fault
}

// HasFreshStart reports whether an instance has started afresh since a time, and no other has been trying for longer.
func (w *Waits) HasFreshStart(since int64) (has bool) {
	for i := range w.Instances {
		switch in := &w.Instances[i]; {
		case BlameOf(in.Blocker) == Nobody:
		case in.FreshAt > since:
			has = true
		case BlameOf(in.Blocker) != PassingFault && !in.awaitsOldTask():
			return false
		}
	}
	return has
}

// Service describes a service to its rollout.
type Service struct {
	Job    *record.Job
	Deploy *record.Deploy
	Policy *steps.Policy

	Waits
	// GivenUp has the instances that are out of retries or skipped, and are neither ready nor excused.
	GivenUp []Instance
	// Works means that a due instance is ready on the version, and no sidecar has failed it.
	Works bool
	// Budget is how many instances the rollout may take down.
	Budget int
	// Repetitions counts the rollbacks to the same spec that have stopped right before this one.
	Repetitions int
	// KeepsData reports whether the version has run on a persistent volume, so that only a person may roll it back. That
	// is expensive to find out, and matters only after a failure.
	KeepsData func() bool
	// WasScaledByUser means that a user has scaled it since it began to leave a version that has worked.
	WasScaledByUser bool

	// Hook is read only before the first step, and Conditions only once the step is stable.
	Hook       HookRun
	Conditions Conditions
	// CanSwitchBack means that a return AwaitsSwitchBack, and that its set meets the service's availability, or is no
	// worse than the one that has the traffic.
	CanSwitchBack bool
}

// HookRun is the state of update.before.
type HookRun struct {
	State record.RunState
	// Allowance is how long it may take beyond the deadline, in ms.
	Allowance int64
}

func (h HookRun) hasFailed() bool {
	return h.State == record.RunState_RUN_STATE_FAILED || h.State == record.RunState_RUN_STATE_CANCELLED
}

// Conditions has what a stable step may still wait for. Times are Unix ms.
type Conditions struct {
	// BakeEnd is when Mesos will have vouched for the instances throughout the bake, if that is after its end.
	BakeEnd int64

	// TrialEnd is when the sidecars of all instances will have run for long enough to be judged.
	TrialEnd int64
	// These say what some instance's sidecars have shown. Passing is no proof if one of them was excused.
	HasCrashed, HasPassed, HasProof bool

	// NeedsSwitch means that a ServerSet or load balancer has yet to be asked to switch to the new set.
	NeedsSwitch bool
	// LacksOldSet means that a blue-green deploy has no task to keep: none runs the version that a rollback restores.
	LacksOldSet bool
	// Rejections counts the requests for the deploy's settings that its load balancer has failed.
	Rejections int
}

// IsRollback reports whether a rollout returns its job to an earlier spec, by undoing a deploy or by one of its own.
func IsRollback(rec *record.Rollout, d *record.Deploy) bool {
	return rec.Phase == returning || rec.Phase != keeping && d.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK
}

// Step returns the current step. A return has none, and moves all instances.
func (s *Service) Step(rec *record.Rollout) steps.Step {
	if rec.Phase == returning {
		return steps.Step{Targets: []int{s.size()}}
	}
	return s.Policy.Step(rec.Step, s.size())
}

func (s *Service) size() int { return int(s.Job.Instances) }

// Awaited returns the instances that the current step waits for. A rollback's batch does not wait for a machine, since
// that would keep later instances on the bad version.
func (s *Service) Awaited(rec *record.Rollout) iter.Seq[*Instance] {
	step := s.Step(rec)
	overtakes := IsRollback(rec, s.Deploy) && !step.Last() && !step.IsCanary
	return func(yield func(*Instance) bool) {
		for i := range s.Instances {
			in := &s.Instances[i]
			isOvertaken := overtakes && (in.Blocker == AgentAway || in.Blocker == Eviction)
			if in.IsDue && BlameOf(in.Blocker) != Nobody && !isOvertaken && !yield(in) {
				return
			}
		}
	}
}

// IsStable reports whether the current step waits for no instance.
func (s *Service) IsStable(rec *record.Rollout) bool {
	for range s.Awaited(rec) {
		return false
	}
	return !s.isStalled()
}

// isStalled reports whether no instance can move, so that their states say nothing.
func (s *Service) isStalled() bool { return s.lacksAgents() || s.Blocker == Unlisted }

func (s *Service) lacksAgents() bool { return s.Blocker == NoAgents || s.Blocker == NoAgentList }
