package core

import "github.com/perigee-sched/perigee/scheduler/core/placement"

// A task that allows no overlap with its replacement becomes lost after unreachable.replace_after, and is killed if it
// returns. In a mass outage it probably still serves. So it is spared while its loss would gain no replacement.

// setSpared records whether only an outage keeps a task from being lost.
func (u *unreachableSet) setSpared(t *task, isSpared bool) {
	if t.isSpared == isSpared {
		return
	}
	t.isSpared = isSpared
	if isSpared {
		u.spared++
	} else {
		u.spared--
	}
}

// checkLoss reports whether an outage postpones the loss of a task. If not, it returns the agent that the loss counts
// on for the replacement, or "" if it needs none.
func (ts *tasks) checkLoss(t *task) (agent string, isSpared bool) {
	if ts.cluster.Outage == nil || !t.rec.Waits.GetWasServing() || t.stopping() {
		return "", false
	}
	if ts.lacksAgentsInOutage(t.job) {
		return "", true
	}
	if t.job.isPerAgent() { // it has no replacement
		r := t.job.rollout
		// A deploy stops an old per-agent task when its turn comes, but it would wait for a new one.
		holdsUpDeploy := r != nil && !r.rec.IsPaused() && t.class.version() == t.job.target().class.version()
		return "", !holdsUpDeploy && !t.draining
	}
	replacement := t.job.slot(t.rec.Instance).newest()
	if replacement != t && replacement.launched() {
		return "", false
	}
	agent = ts.findPlaceAfterLoss(t, replacement)
	return agent, agent == ""
}

// findPlaceAfterLoss returns an agent on which the instance of a task could start once that is lost, as for any stop
// before a replacement. Otherwise it returns "", and schedules the job again. newest is the instance's newest task.
func (ts *tasks) findPlaceAfterLoss(t, newest *task) (agent string) {
	j := t.job
	if ts.now < t.placeCheckAt {
		ts.touchAt(j, t.placeCheckAt)
		return ""
	}
	if ts.costs.lossVisits >= scanBudget {
		ts.touchAt(j, ts.now+sharedPassInterval)
		return ""
	}
	next := j.target().class
	if newest != t {
		next = newest.class
	}
	visits := ts.placer.Visits
	agent, _ = ts.placer.CheckStop(placement.Stop{Task: t.rec, Class: t.Class(), Next: next.placing,
		Priority: ts.priority(j, int32(next.spec.Priority)), IsQueued: newest != t})
	ts.costs.lossVisits += ts.placer.Visits - visits
	if ts.isConnected(agent) && !ts.inRestoreGrace() {
		return agent
	}
	t.placeCheckAt = ts.now + capacityWait
	ts.touchAt(j, t.placeCheckAt) // nothing touches the job when resources become free
	return ""
}
