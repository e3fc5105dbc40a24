package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// Placement keeps a spread service even while there is capacity in the right places. Scaling down still makes it
// uneven, as does a rack that fails or fills up and later returns. So once a service is quiescent, core moves one
// instance at a time from the most crowded domain to one with at least two fewer and capacity for one more. The
// replacement starts first.

// When to check a service, in ms.
const (
	rebalanceDelay       = 10_000 // after a change
	urgentRebalanceDelay = 1_000  // after a change, if a user requested it
	// If there is no capacity, or a move did not help, the delay before the next check doubles from rebalanceWaitMin to
	// rebalanceWaitMax.
	rebalanceWaitMin = 30_000
	rebalanceWaitMax = 30 * 60_000
	// rebalanceOfferWait is how long to request offers, to see where one more instance fits.
	rebalanceOfferWait = 5_000
)

// rebalanceSoon schedules a check of a spread service.
func (sv *services) rebalanceSoon(j *job) {
	switch {
	case !j.isSpread():
	case j.balance.urgent:
		sv.rebalanceAt(j, sv.now+urgentRebalanceDelay)
	default:
		sv.rebalanceAt(j, max(sv.now+rebalanceDelay, j.balance.notBefore))
	}
}

func (sv *services) rebalanceAt(j *job, at int64) {
	if due := j.balance.due; due == 0 || due > at {
		j.balance.due = at
		sv.timers.add(timer{at: at, kind: timerRebalance, job: j})
	}
}

// rebalanceAll schedules a check of all spread services, because new capacity may be available.
func (sv *services) rebalanceAll() {
	var spread []*job
	for _, j := range sv.jobByKey {
		if j.isSpread() {
			spread = append(spread, j)
		}
	}
	slices.SortFunc(spread, func(a, b *job) int { return cmp.Compare(a.rec.Key, b.rec.Key) })
	for _, j := range spread {
		j.balance.wait, j.balance.notBefore = 0, 0
		sv.rebalanceSoon(j)
	}
}

// rebalance moves an instance of an uneven, quiescent service, if that helps.
func (sv *services) rebalance(j *job) {
	e := &j.balance
	if e.due == 0 || e.due > sv.now {
		return // another timer replaced this one
	}
	e.due = 0
	if j.gone || !sv.mesos.subscribed || sv.recordMisplaced(j) || !j.isSpread() || !j.isQuiescent() {
		return // checked again when that changes
	}
	sv.charge(len(j.slots) + sv.placer.Size()/visitsPerUnit)
	u := sv.placer.Unevenness(j.target().class.placing)
	from := j.taskToMove(u)
	switch feasible, offered := u.Capacity(); {
	case from == nil:
		*e = balance{}
	case !feasible:
		sv.rebalanceLater(j)
	case offered:
		measure := u.Measure()
		if measure.Less(e.measure) {
			e.wait = 0 // the last move helped
		}
		e.measure = measure
		rec := sv.editTask(from)
		rec.Replace, rec.Moves = true, true
		sv.emitTask(from, "task.restart_asked", u.Reason(rec), "")
		sv.touch(j)
		if !e.urgent {
			sv.rebalanceLater(j)
		}
	case e.offersUntil == 0:
		e.offersUntil = sv.now + rebalanceOfferWait
		sv.offers.rebalanceUntil[j.role()] = e.offersUntil
		// While other tasks are pending, offers are not suppressed, but may have been declined.
		sv.placer.WantsOffers = true
		sv.rebalanceAt(j, sv.now+rebalanceOfferWait/2)
	case sv.now < e.offersUntil:
		sv.rebalanceAt(j, e.offersUntil)
	default:
		sv.rebalanceLater(j)
	}
}

// recordMisplaced records the skew of a service whose instances cannot move, and reports whether the job is one.
func (sv *services) recordMisplaced(j *job) bool {
	reason := ""
	if m := sv.misplaced(j); m != nil {
		reason = m.Reason
	}
	if reason != j.rec.Misplaced && sv.mesos.listed {
		sv.editJob(j).Misplaced = reason
	}
	if j.rec.Misplaced != "" {
		sv.rebalanceAt(j, sv.now+rebalanceWaitMin)
	}
	return j.target().class.isStateful()
}

// rebalanceNow checks services immediately, and again as soon as a move is complete.
func (sv *services) rebalanceNow(op Rebalance) (Result, *Error) {
	var jobs []*job
	for _, key := range op.Jobs {
		j := sv.jobByKey[key]
		switch {
		case sv.quarantined.jobs[key] != nil && len(op.Jobs) > 1:
			continue
		case sv.quarantined.jobs[key] != nil:
			return Result{}, sv.errQuarantined(sv.quarantined.jobs[key].cause)
		case j == nil:
			return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no job %s", key)}
		}
		jobs = append(jobs, j)
	}
	result, intruders := Result{}, sv.movableIntruders()
	for _, j := range jobs {
		if intruders[j] != nil { // the spread is checked once they have moved
			moves, hasBegun := sv.moveIntruders(j, intruders[j], op.Plan)
			result.Moves, result.Changed = append(result.Moves, moves...), result.Changed || hasBegun
			continue
		}
		if !j.isSpread() {
			continue
		}
		m := sv.nextMove(j)
		if m == nil {
			continue
		}
		result.Moves = append(result.Moves, *m)
		if !op.Plan && !j.target().class.isStateful() {
			result.Changed, j.balance = true, balance{urgent: true}
			sv.rebalanceAt(j, sv.now)
		}
	}
	return result, nil
}

// nextMove describes the next move of a service, nil if it is even.
func (sv *services) nextMove(j *job) *api.Move {
	cl := j.target().class
	if cl.isStateful() {
		return sv.misplaced(j)
	}
	u := sv.placer.Unevenness(cl.placing)
	var t *task
	for i := int(j.rec.Instances) - 1; i >= 0 && t == nil; i-- {
		if n := j.slot(uint32(i)).newest(); n != nil && n.launched() && u.ShouldMove(n.rec) {
			t = n
		}
	}
	if t == nil {
		return nil
	}
	m := &api.Move{Job: j.rec.Key, Instance: int(t.rec.Instance), Host: t.rec.Host}
	switch feasible, _ := u.Capacity(); {
	case !j.isQuiescent():
		m.Reason = "waits until all of its instances serve, and no deploy is in progress"
	case !feasible:
		m.Reason = "waits for capacity where there are fewer instances"
	default:
		m.Reason = u.Reason(t.rec)
	}
	return m
}

// rebalanceLater schedules the next check, with increasing delay.
func (sv *services) rebalanceLater(j *job) {
	e := &j.balance
	e.offersUntil, e.urgent = 0, false
	e.wait = min(max(2*e.wait, rebalanceWaitMin), rebalanceWaitMax)
	e.notBefore = sv.now + e.wait
	sv.rebalanceAt(j, e.notBefore)
}

// rebalanced returns the task of a version that waits for its replacement in a move, or nil.
func (s *slot) rebalanced(version reconcile.Version) *task {
	return s.find(func(t *task) bool {
		return t.class.version() == version && t.mark() == reconcile.Rebalance && !t.rec.MustRestart
	})
}

// cancelFailedMove ends a move whose new task has failed. A retry would avoid that agent, and so restart the instance
// without improving the spread.
func (sv *services) cancelFailedMove(ended *task) {
	j := ended.job
	if old := j.slot(ended.rec.Instance).rebalanced(ended.class.version()); old != nil && !ended.stopping() {
		sv.cancelReplace(old)
		sv.rebalanceLater(j)
	}
}
