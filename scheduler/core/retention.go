package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (k *retentionState) state() *retentionState { return k }
func (t *task) endedAt() int64                   { return t.rec.EndedAt }
func (r *run) endedAt() int64                    { return r.rec.EndedAt }

// How many finished tasks to keep of an instance and of a run, and how many finished runs of
// a cron. Otherwise one that keeps ending would displace all others.
const (
	instanceTasksKept = 10
	runTasksKept      = 100
	cronRunsKept      = 100
)

// markRecorded marks the records that every history has, up to the step through, and
// drops the surplus ones. It returns how many it marked.
func markRecorded[T finishedRecord](l *finishedList[T], through uint64, drop func(T)) (n int) {
	for ; l.recorded < len(l.all); l.recorded++ {
		e := l.all[l.recorded]
		k := e.state()
		switch {
		case e.isGone(): // dropping it counts as an edit
			continue
		case e.lastEdit() > through:
			return n
		}
		n++
		k.recorded = true
		if k.surplus {
			drop(e)
		}
	}
	return n
}

// dropWhile drops records from the start of the list while expired returns true. left is the number of records from e
// on.
func dropWhile[T finishedRecord](l *finishedList[T], expired func(e T, left int) bool, drop func(T)) {
	n := 0
	for ; n < len(l.all) && (l.all[n].isGone() || expired(l.all[n], len(l.all)-n)); n++ {
		if !l.all[n].isGone() {
			drop(l.all[n])
		}
	}
	l.all, l.recorded = l.all[n:], max(0, l.recorded-n)
}

// compact removes dropped records from the list.
func (l *finishedList[T]) compact() {
	for _, e := range l.all[:l.recorded] {
		if e.isGone() {
			l.recorded--
		}
	}
	l.all = slices.Clip(slices.DeleteFunc(l.all, T.isGone))
}

// prune drops finished records that are old enough, and the oldest ones beyond the limit.
func (rt *retention) prune() {
	if rt.rolloutEnded {
		rt.rolloutEnded = false
		rt.dropHeld()
	}
	// Records that expire together, such as those of a cancelled backlog, are dropped over several steps.
	limit := rt.costs.spent.plus(pruneBudget)
	hasBudget := func(j *job) bool {
		if !rt.costs.spent.below(limit) && rt.pause.until <= rt.now {
			rt.pause = rt.pauseAfter(j.team, pruneBudget)
		}
		end := rt.pauseEnd(rt.pause)
		if end != 0 {
			rt.stepAt(end)
		}
		return end == 0
	}
	for len(rt.heldRuns) > 0 && hasBudget(rt.heldRuns[0].job) {
		rt.dropRun(rt.heldRuns[0])
		rt.heldRuns[0], rt.heldRuns = nil, rt.heldRuns[1:]
	}
	if rt.costs.jobRemoved {
		rt.compact()
	}
	if rt.cfg.FinishedFor > 0 {
		before := rt.now - rt.cfg.FinishedFor
		dropWhile(&rt.tasks, func(t *task, _ int) bool {
			return t.recorded && t.rec.EndedAt <= before && hasBudget(t.job)
		},
			rt.dropUnlessUsed)
		dropWhile(&rt.runs, func(r *run, _ int) bool {
			return r.recorded && r.rec.EndedAt <= before && hasBudget(r.job)
		},
			rt.dropRunUnlessUsed)
		rt.armExpiryTimer()
	}
	dropWhile(&rt.tasks, func(_ *task, left int) bool { return left > rt.cfg.FinishedKeep },
		func(t *task) { rt.countUnrecorded(&t.retentionState); rt.dropTask(t) })
	dropWhile(&rt.runs, func(_ *run, left int) bool { return left > rt.cfg.FinishedKeep },
		func(r *run) { rt.countUnrecorded(&r.retentionState); rt.dropRunUnlessUsed(r) })
	if rt.dropped > 1000 && rt.dropped > (len(rt.tasks.all)+len(rt.runs.all))/2 {
		rt.compact()
	}
}

// dropUnlessUsed drops a task unless a deploy in progress may need it to explain a failure.
func (rt *retention) dropUnlessUsed(t *task) {
	if t.run == nil && t.job.rollout != nil {
		rt.heldTasks = append(rt.heldTasks, t)
		return
	}
	rt.dropTask(t)
}

// dropRunUnlessUsed drops a run unless it belongs to a workflow's run that has not ended.
func (rt *retention) dropRunUnlessUsed(r *run) {
	if r.parent != nil && r.parent.workflow != nil {
		r.parent.workflow.held = append(r.parent.workflow.held, r)
		return
	}
	rt.dropRun(r)
}

// dropHeld drops the tasks that were held for rollouts that have ended.
func (rt *retention) dropHeld() {
	held := rt.heldTasks
	rt.heldTasks = nil
	for _, t := range held {
		if !t.gone {
			rt.dropUnlessUsed(t)
		}
	}
}

// countUnrecorded counts a record that is dropped although a history may lack it.
func (rt *retention) countUnrecorded(k *retentionState) {
	if rt.cfg.History && !k.recorded {
		rt.unrecorded++
		k.recorded = true // an earlier entry has it, so this one need not repeat it
	}
}

// expiryCheckInterval is the minimum time between two checks for old records, ms.
const expiryCheckInterval = 1000

// armExpiryTimer sets a timer for when the oldest recorded task or run expires.
func (rt *retention) armExpiryTimer() {
	if rt.timers.pending[timerFinished] > 0 {
		return
	}
	at := min(oldestRecordedEnd(&rt.tasks), oldestRecordedEnd(&rt.runs)) + rt.cfg.FinishedFor
	if at < never {
		rt.timers.add(timer{at: max(at, rt.now+expiryCheckInterval), kind: timerFinished})
	}
}

const never = int64(1) << 60

func oldestRecordedEnd[T finishedRecord](l *finishedList[T]) int64 {
	if l.recorded == 0 {
		return never
	}
	return l.all[0].endedAt()
}

// dropSurplus drops a finished record beyond the limit of its instance, run or cron, once
// every history has it.
func dropSurplus[T finishedRecord](history bool, e T, drop func(T)) {
	if k := e.state(); history && !k.recorded {
		k.surplus = true
		return
	}
	drop(e)
}

// retainTask retains a finished task, and drops the oldest of its instance or run beyond the limit. A task whose
// attempt another one has taken over goes straight to the history.
func (rt *retention) retainTask(t *task) {
	if t.relaunched {
		rt.dropTask(t)
		return
	}
	rt.tasks.all = append(rt.tasks.all, t)
	if r := t.run; r != nil {
		r.ended = append(r.ended, t)
		if n := len(r.ended); n > runTasksKept {
			dropSurplus(rt.cfg.History, r.ended[n-1-runTasksKept], rt.dropTask)
		}
		if len(r.ended) >= 2*runTasksKept {
			r.ended = slices.DeleteFunc(r.ended, func(t *task) bool { return t.gone })
		}
		return
	}
	s := t.job.slot(t.rec.Instance)
	s.ended = append(s.ended, t)
	if len(s.ended) > instanceTasksKept {
		oldest := s.ended[0]
		s.ended = slices.Delete(s.ended, 0, 1) // first, since dropping it would also remove it here
		dropSurplus(rt.cfg.History, oldest, rt.dropTask)
	}
}

// retainRun retains a finished run, and drops the oldest of its cron beyond the limit.
func (rt *retention) retainRun(r *run) {
	rt.runs.all = append(rt.runs.all, r)
	j := r.job
	j.finished.add(r)
	if j.cron == nil {
		return
	}
	j.ended = append(j.ended, r)
	if len(j.ended) > cronRunsKept {
		dropSurplus(rt.cfg.History, j.ended[0], rt.dropRun)
		j.ended = slices.Delete(j.ended, 0, 1)
	}
}

func (r *retention) compact() {
	r.tasks.compact()
	r.runs.compact()
	r.dropped = 0
}

func (rt *retention) dropTask(t *task) {
	if t.gone {
		return
	}
	recorded := t.recorded || t.lastEdit() <= rt.through
	rt.editTask(t)
	t.gone = true
	rt.dropped++
	delete(rt.taskByID, t.rec.Id)
	if !recorded {
		rt.sendToHistory(t.rec)
	}
	if t.run == nil {
		t.job.slot(t.rec.Instance).forget(t)
	}
}

// dropRun drops a finished run and its tasks.
func (rt *retention) dropRun(r *run) {
	if r.gone {
		return
	}
	recorded := r.recorded || r.lastEdit() <= rt.through
	rt.editRun(r)
	r.gone = true
	r.job.finished.remove(r)
	rt.dropped++
	if !recorded {
		rt.sendToHistory(r.rec)
	}
	rt.unshare(r.shared)
	for _, t := range r.ended {
		rt.dropTask(t)
	}
}

// sendToHistory adds a record to the entry that deletes it, for a history that may lack
// it: the record may have ended in this same entry.
func (rt *retention) sendToHistory(r Record) {
	if !rt.cfg.History {
		return
	}
	rt.ready.Finished = append(rt.ready.Finished, r)
	if rec, ok := r.(*record.Run); ok {
		rt.sendSharedToHistory(rec)
	}
}

// dropJobRecords drops all finished records of a removed job.
func (rt *retention) dropJobRecords(j *job) {
	if len(j.slots) > 0 {
		for _, t := range slices.Concat(rt.heldTasks, rt.tasks.all) {
			if t.job == j {
				rt.dropTask(t)
			}
		}
	}
	for rec := range j.instanceRecords {
		rt.putInstance(j, rec.Number, nil)
	}
	for j.finished.first != nil {
		rt.dropRun(j.finished.first)
	}
	rt.costs.jobRemoved = true
}

// dropFinished drops the finished runs and instances of a job that is being removed until the turn is over, and reports
// whether none is left.
func (rt *retention) dropFinished(j *job) bool {
	for j.finishedLeft() > 0 {
		if r := j.finished.first; r != nil {
			rt.dropRun(r)
		} else {
			for _, t := range slices.Clone(j.slots[j.emptied].ended) {
				rt.dropTask(t)
			}
			rt.putInstance(j, uint32(j.emptied), nil)
			j.emptied++
		}
		if rt.turnOver() {
			break
		}
	}
	return j.finishedLeft() == 0
}

// finishedLeft returns how many runs and instances dropFinished has left to drop.
func (j *job) finishedLeft() int { return j.finished.n + len(j.slots) - j.emptied }

// How many deploys of a job to keep, so that it can roll back without a history: the newest
// ones of specsKept specs and of as many successful ones, deploysKept in total, and maxDeploys while a history lacks
// some.
const (
	specsKept   = 10
	deploysKept = 30
	maxDeploys  = 60
)

// pruneDeploys drops unreferenced old deploys: ones with older specs, and ones whose spec a later deploy repeats.
func (rt *retention) pruneDeploys(j *job) {
	if len(j.deploys) <= specsKept {
		return
	}
	specs, protected := map[string]bool{}, rt.protectedDeploys(j)
	for i := len(j.deploys) - 1; i >= 0; i-- {
		d := j.deploys[i]
		duplicate := specs[d.rec.Digest]
		specs[d.rec.Digest] = true
		old := len(specs) > specsKept || duplicate && len(j.deploys) > specsKept+2 || len(j.deploys) > deploysKept
		if !old || protected[d.rec.Number] {
			continue
		}
		if d.class.tasks > 0 || d == j.latest() || j.refersTo(d.rec.Number) || j.hasInstanceOn(d) {
			continue
		}
		if rt.cfg.History && !rt.isDeployRecorded(d) && len(j.deploys) <= maxDeploys {
			continue
		}
		rt.dropDeploy(j, d)
		j.deploys = slices.Delete(j.deploys, i, i+1)
	}
}

// isDeployRecorded reports whether every history has the last version of a deploy.
func (rt *retention) isDeployRecorded(d *deploy) bool { return d.lastEdit() <= rt.through }

func (rt *retention) dropDeploy(j *job, d *deploy) {
	recorded := rt.isDeployRecorded(d)
	rt.editDeploy(d)
	d.gone = true
	if !recorded {
		rt.sendToHistory(d.rec)
	}
}
