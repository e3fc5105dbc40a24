package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// handleLingering handles an executor that waits for another run after its task has ended. Executors that another
// leader started exit by themselves. The update may be old: Mesos resends it until it is acknowledged.
func (o *offers) handleLingering(t *task, u *Update) {
	if t.executor == nil {
		return
	}
	t.executor.KeepsLimit = u.Report.KeepsLimit
	if t.job.gone || t.job.rec.Removing || t.job.target().class != t.class ||
		!o.placer.AddLingering(t, t.executor, endedAt(u, o.now)) {
		o.dismiss([]placement.Dismissed{{Agent: t.rec.Agent, Executor: t.executor.ID}})
		return
	}
	o.expireExecutors()
}

// endedAt returns when a task ended. The clock of its agent may be ahead.
func endedAt(u *Update, now int64) int64 {
	if u.Timestamp == 0 {
		return now
	}
	return min(u.Timestamp, now)
}

// dismissOthers ends the executors that wait for runs of deploys of a job other than d, which
// is nil when the job is removed.
func (o *offers) dismissOthers(j *job, d *deploy) {
	for _, other := range j.deploys {
		if other != d {
			o.dismiss(o.placer.Dismiss(other.class.placing))
		}
	}
}

// expireExecutors forgets executors that have ended by themselves.
func (o *offers) expireExecutors() {
	if next := o.placer.Expire(); next != 0 && o.timers.pending[timerLinger] == 0 {
		o.timers.add(timer{at: next, kind: timerLinger})
	}
}

// dismiss ends executors that are no longer needed.
func (o *offers) dismiss(all []placement.Dismissed) {
	if !o.mesos.subscribed {
		return
	}
	for _, x := range all {
		o.call(Dismiss(x))
	}
}
