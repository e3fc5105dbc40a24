package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
)

// Limits on active workflow runs. Each run is weighted by the number of tasks in its workflow, which determines the
// cost of storing and advancing it. Further runs wait, but the schedule of each workflow always gets one.
const (
	maxActiveTasks     = 100_000 // of a workflow
	maxTeamActiveTasks = 500_000
)

// pollInterval is how often to recheck a condition whose change triggers no wakeup, in ms.
const pollInterval = 1000

// reconcileWorkflow queues a workflow in its team's backlog, where its runs are started and timed out.
func (fs *workflows) reconcileWorkflow(j *job) {
	if j.reconciles > maxReconciles/2 { // each run ends as soon as it starts, since none of its tasks can run
		fs.touchAt(j, fs.now+1)
	} else if j.runs.n > 0 {
		fs.tenants.postpone(work{job: j})
	}
}

// beginRuns begins the waiting runs of a workflow that may begin, oldest first, until the turn is over. It reports
// whether it is done. A run that cannot begin is parked until its obstacle changes, so it costs nothing meanwhile.
func (fs *workflows) beginRuns(j *job) bool {
	q := &j.runs
	for !j.rec.Paused && !j.rec.Removing {
		if next := q.queued.first(); next != nil && fs.mayBeginRun(next) {
			q.promote(&q.queued)
		}
		if fs.hasCapacity(j) {
			q.promote(&q.overflow)
		}
		w := q.candidates.first()
		if w == nil {
			break
		}
		fs.beginOrPark(w)
		q.promoteBackfill(w)
		if fs.turnOver() {
			return false
		}
	}
	if q.queued.Len()+q.overflow.Len() > 0 && fs.tenants.forJob(j).activeTasks >= maxTeamActiveTasks {
		fs.touchAt(j, fs.now+pollInterval)
	}
	return true
}

// beginOrPark begins a run, or parks it and records the reason. A run that waits for other jobs does not block later
// ones.
func (fs *workflows) beginOrPark(w *run) {
	j, q := w.job, &w.job.runs
	fs.charge(unitsPerParking)
	reason, dep, blocked := fs.upstreamWait(w)
	switch backfill := q.backfillOf(w); {
	case reason != "":
		q.park(w, dep)
	case backfill == nil && !fs.mayBeginRun(w):
		q.enqueue(w, &q.queued)
	case backfill != nil && backfill.active >= int(w.rec.MaxParallel):
		q.enqueue(w, &backfill.waiting)
	case backfill != nil && !fs.hasCapacity(j):
		q.enqueue(w, &q.overflow)
	default:
		fs.beginWorkflow(w)
		return
	}
	reason = cmp.Or(reason, "waits for its turn, since earlier runs are active")
	if w.rec.Reason != reason || w.rec.Blocked != blocked {
		rec := fs.editRun(w)
		rec.Reason, rec.Blocked = reason, blocked
	}
}

// hasCapacity reports whether a workflow is within the limits of active runs.
func (fs *workflows) hasCapacity(j *job) bool {
	return j.children.activeTasks < maxActiveTasks && fs.tenants.forJob(j).activeTasks < maxTeamActiveTasks
}

// mayBeginRun reports whether a workflow may begin a run that belongs to no backfill. Runs with an interval still take
// turns after the schedule is removed.
func (fs *workflows) mayBeginRun(w *run) bool {
	j, limit := w.job, 1
	switch s := j.target().class.spec.Schedule; {
	case s == nil && w.rec.Instant == 0:
		limit = api.MaxItems
	case s != nil && s.Overlap == api.OverlapAllow:
		limit = s.MaxRuns
	}
	return j.runs.active == 0 || j.runs.active < limit && fs.hasCapacity(j)
}

// resume continues the runs of workflows that an earlier leader has begun.
func (fs *workflows) resume() {
	for _, key := range sortedKeys(fs.jobByKey) {
		for w := fs.jobByKey[key].runs.first; w != nil; w = w.next {
			if w.workflow == nil {
				continue
			}
			fs.trace.job(w.job, Loading)
			if max(w.rec.StartedAt, w.rec.TimedOutAt) > fs.now { // by a clock that was ahead
				rec := fs.editRun(w)
				rec.StartedAt, rec.TimedOutAt = min(rec.StartedAt, fs.now), min(rec.TimedOutAt, fs.now)
			}
			for s := range w.workflow.reached {
				if s.spec.Pool != "" {
					fs.pools.countSlots(w, s)
				}
			}
			fs.wakeWorkflow(w)
			fs.setDeadline(w)
		}
	}
}
