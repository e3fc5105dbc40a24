package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// describeStop words the cause of a stop for users.
func (sv *services) describeStop(stop reconcile.Stop) string {
	t := sv.taskByID[stop.Task]
	j := t.job
	switch stop.Cause {
	case reconcile.Surplus:
		return j.stopReason()
	case reconcile.Replaced:
		return sv.replacedReason(t, sv.taskByID[stop.Other])
	case reconcile.Obsolete:
		return t.obsoleteReason(stop.Successor)
	case reconcile.Redundant:
		return "this replacement is no longer needed: the old task's machine is active again"
	case reconcile.Postponed:
		return "postponed: the old task of its instance restarts first"
	case reconcile.Premature:
		return "postponed: the old task of its instance stops first"
	case reconcile.Yields:
		if !j.wantsInstance(t.rec.Instance) {
			return fmt.Sprintf("%s, and task %s needs its capacity", j.stopReason(), stop.Other)
		}
		if t.rec.ReadyAt == 0 {
			return fmt.Sprintf("it has not become ready, and task %s needs its capacity", stop.Other)
		}
		return fmt.Sprintf("it gets no traffic, and task %s needs its capacity", stop.Other)
	case reconcile.MoveCancelled:
		return "the move of its instance was cancelled: there is no capacity while the old task runs"
	case reconcile.Update:
		return j.updateReason()
	case reconcile.UpdateNeedsCapacity:
		return j.updateReason() + ", whose task does not fit while this one runs"
	case reconcile.MarkedNeedsCapacity:
		return sv.restartReason(t) + "; its new task does not fit while this one runs"
	case reconcile.Marked:
		return sv.restartReason(t)
	}
	panic("core: no such cause: " + stop.Cause)
}

func (j *job) stopReason() string {
	switch {
	case j.rec.Removing:
		return "the job is removed"
	case j.rec.Paused:
		return "the job is paused"
	case j.isPerAgent():
		return "the job runs one instance per agent, and this task's agent has left the cluster, no longer meets " +
			"the constraints, or has another instance"
	}
	return fmt.Sprintf("scaled down to %d", j.rec.Instances)
}

func (j *job) isRollingBack() bool {
	return j.rollout != nil && j.rollout.rec.Phase == phaseRollingBack
}

// isRolledBack reports whether the job is returning to another version than the task's.
func (t *task) isRolledBack() bool {
	return t.job.isRollingBack() && t.class.version() != t.job.target().class.version()
}

func (j *job) updateReason() string {
	if j.isRollingBack() {
		return fmt.Sprintf("rolling back to deploy %d", j.rec.Deploy)
	}
	return fmt.Sprintf("replaced by deploy %d", j.rec.Deploy)
}

func (sv *services) replacedReason(old, next *task) string {
	if old.isRolledBack() && old.class.version() != next.class.version() {
		return old.job.updateReason()
	}
	reason := fmt.Sprintf("replaced by %s of deploy %d", next.rec.Id, next.rec.Deploy)
	if old.draining {
		reason += "; " + sv.restartReason(old)
	}
	return reason
}

func (t *task) obsoleteReason(successor reconcile.Version) string {
	if t.isRolledBack() || successor == t.job.target().class.version() {
		return t.job.updateReason()
	}
	return abandonedReason(t.class.deploy, t.class.deploy.rec.State)
}

// abandonedReason returns the reason for stopping a task of a deploy that has ended in a state.
func abandonedReason(d *deploy, state record.DeployState) string {
	if state == deployFailed || state == deploySuperseded {
		return fmt.Sprintf("deploy %d %s", d.rec.Number, group.DescribeOutcome(state))
	}
	return fmt.Sprintf("its instance is no longer moving to deploy %d", d.rec.Number)
}

// restartReason returns the reason why a task is replaced outside a deploy.
func (sv *services) restartReason(t *task) string {
	if t.draining && !t.isPinned() {
		return "its machine is " + sv.placer.HoldReason(t.rec.Host)
	}
	return "restarted"
}

// unavailableNote returns a message suffix about the first instance that does not serve, unless it is just starting.
func (sv *services) unavailableNote(j *job) string {
	r := j.rollout
	if r == nil {
		return ""
	}
	for i := range int(j.rec.Instances) {
		instance := j.rec.InstanceAt(i)
		if _, isSteady := j.steadyOn(instance); isSteady {
			continue
		}
		s := j.slot(instance)
		t := s.newest()
		if t == nil || s.serving() != nil {
			continue
		}
		lacksAgent := !t.launched() || t.rec.State == taskUnreachable
		isFailing := sv.isCrashLooping(t) || t.rec.CheckFailure() != ""
		if lacksAgent || isFailing {
			return validText("; " + sv.describeInstance(r, t.class.version(), instance, nil, unexplained))
		}
	}
	return ""
}

// describeInstance describes what keeps an instance from serving on a version. explain says why a task is pending.
func (sv *services) describeInstance(
	r *jobRollout, version reconcile.Version, instance uint32, wait *record.Wait, explain func(*task) string,
) string {
	s := r.job.slot(instance)
	evidence := sv.evidenceOf(r.job, instance, s.onVersion(version))
	evidence.Ended = recordOf(s.lastOn(version))
	return evidence.Describe(rollout.Context{
		Wait: wait, StopsFirst: r.policy.StopFirst, IsOnly: r.job.rec.Instances == 1,
		Rejection: r.job.sentUpstreams().Rejection(),
		Pending:   func(rec *record.Task) string { return explain(sv.taskByID[rec.Id]) },
	})
}

// unexplained gives no reason for a pending task. It is for texts that every reconciliation builds and records.
func unexplained(*task) string { return "" }
