package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// Tasks keep running and ending while no scheduler is subscribed, or their agent is disconnected. The agent resends
// those updates afterwards, one at a time. Until then the absence of an update proves nothing, so a timer must not
// conclude that a task is running.

// resendTime is how long Mesos takes to resend all earlier updates, in ms.
const resendTime = 5_000

// maxUnobserved is how much of the end of ready.after or a bake may follow the last sign of a task's agent, in ms. The
// driver lists the agents no more often.
const maxUnobserved = 1_000

// markReported records that Mesos has sent an update for a task.
func (m *master) markReported(t *task) {
	isFirst := t.updateRound < m.mesos.firstRound
	t.updateRound = m.mesos.round
	if isFirst {
		t.reportedAt = m.now
		if t.awaitsReadyAfter() {
			m.tasks.maybeMarkReady(t) // sets its timer, even if the update is a duplicate
		}
	}
}

// isReported reports whether Mesos has launched or reported a task in this subscription, and has not reported its end.
func (s *state) isReported(t *task) bool {
	return s.mesos.subscribed && t.updateRound >= s.mesos.firstRound && t.endReportedAt == 0
}

// awaitsReadyAfter reports whether an instance has yet to show that it keeps running for ready.after.
func (t *task) awaitsReadyAfter() bool {
	return t.run == nil && t.isUnproven() && t.readyAfter() > 0
}

// confirmRunning returns when the absence of updates will show that a reported task was running until a time. It allows
// a wait for resent updates. If the result is in the future, the caller asks again then.
func (s *state) confirmRunning(t *task, until, wait int64) (due int64) {
	if t.rec.AnswersPings && t.countsForDeploy() {
		return s.confirmByPing(t, until)
	}
	if s.absent.Has(t.rec.Agent) {
		t.reportedAt = s.now + pollInterval // the wait begins once the agent is back
		return t.reportedAt
	}
	due = max(until, t.reportedAt+wait)
	if due <= s.now && t.replacesStable() && s.awaitListSince(t, until-maxUnobserved) {
		return s.now + listPoll
	}
	return due
}

// replacesStable reports whether a task belongs to a deploy that is to replace a successful one.
func (t *task) replacesStable() bool {
	r := t.job.rollout
	return r != nil && t.class.version() == r.deploy.class.version() && t.job.rec.Stable != 0
}

// awaitListSince requests a list of agents if nothing shows that a task's agent was connected since a time, and reports
// whether to wait for it. Mesos sends no event when an agent disconnects.
func (s *state) awaitListSince(t *task, since int64) bool {
	hasLists := s.listing.asOf != 0
	if !hasLists || max(s.listing.asOf, t.rec.RunningAt) >= since {
		return false
	}
	s.requestList()
	return s.now < s.listing.wantedAt+maxUpdateWait
}

// confirmBake is confirmRunning for the ready tasks of a deploy's first n instances.
func (ro *rollouts) confirmBake(r *jobRollout, step steps.Step, until int64) (due int64) {
	for number := range r.instancesOf(step) {
		switch t := r.job.slot(number).ready(r.deploy.class.version()); {
		case t == nil:
		case ro.isReported(t):
			due = max(due, ro.confirmRunning(t, until, resendTime))
		default:
			due = max(due, ro.now+pollInterval)
		}
	}
	return due
}

// mayLackUpdates reports whether Mesos may have yet to resend updates for the tasks of a run.
func (s *state) mayLackUpdates(r *run) bool {
	if s.inRestoreGrace() {
		return false // the updates since the backup were acknowledged, and never come again
	}
	predatesSubscription := r.rec.CreatedAt < s.mesos.since
	return !s.mesos.subscribed || predatesSubscription && s.now < s.mesos.since+resendTime
}

// awaitsAgentOfRun reports whether an unfinished run of a scheduled job may have ended on an agent that is away, or
// has only just returned.
func (rn *runs) awaitsAgentOfRun(j *job) (awaits bool) {
	dueAt := cmp.Or(j.postponedAt, rn.now)
	for r := j.runs.oldest; r != nil; r = r.next {
		for _, t := range r.launchedTasks() {
			if rn.isAway(t) {
				j.runAwayAt = rn.now
			}
			isResending := rn.now < j.runAwayAt+resendTime
			awaits = awaits || isResending || rn.awaitListSince(t, dueAt-listFreshFor)
		}
	}
	return awaits
}

// launchedTasks returns the tasks of a run, or of a workflow's child runs, that are on agents.
func (r *run) launchedTasks() (tasks []*task) {
	if t := r.task; t != nil && t.live() && t.launched() {
		return []*task{t}
	}
	if r.workflow == nil {
		return nil
	}
	for _, wt := range r.workflow.tasks {
		if wt == nil || wt.active == 0 {
			continue
		}
		for _, child := range wt.runs {
			tasks = append(tasks, child.launchedTasks()...)
		}
	}
	return tasks
}
