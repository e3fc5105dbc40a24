package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Placement selects the victims for a production task (placement/capacity_preemption.go). Core decides when to preempt,
// never takes a production service below its availability, and emits events for both sides.

const (
	preemptInterval = 1_000 // ms
	maxPreemptions  = 20    // tasks to stop per interval
)

// maybePreempt frees capacity for production tasks that have waited long enough and fit nowhere.
func (pr *preemption) maybePreempt() {
	if pr.cfg.PreemptAfter <= 0 || !pr.mesos.subscribed || pr.inRestoreGrace() || pr.placer.Queued() == 0 {
		return
	}
	if pr.now < pr.next { // a task may have been queued since the last check, and no other step may follow
		if pr.timerAt != pr.next {
			pr.timerAt = pr.next
			pr.timers.add(timer{at: pr.next, kind: timerPreempt})
		}
		return
	}
	pr.next = pr.now + preemptInterval
	left, retryAt := maxPreemptions, int64(0)
	limit, skip := pr.placer.Visits+scanBudget, pr.resumeAt
	pr.resumeAt = 0
	if skip > 0 {
		retryAt = pr.next // for the lanes that are skipped
	}
	lane := -1
	waiting := map[*placement.Class]int{} // in the lanes so far; the lanes of a class share its claims
	for first, n := range pr.placer.ProductionLanes {
		if lane++; lane < skip {
			continue
		}
		t := first.(*task)
		pr.trace.task(t, Placing)
		if cl := t.Class(); !t.class.preempts() || cl.OverBudgetReason() != "" || t.job.siblings.Launchable() == 0 {
			continue
		}
		since := pr.awaitsCapacitySince(t, t.job.siblings.CappedAt())
		if due := since + pr.patienceOf(t); due > pr.now {
			retryAt = earliest(retryAt, due)
			continue
		}
		retryAt = earliest(retryAt, pr.next)
		if pr.placer.PinOf(t) != "" {
			left -= pr.preemptForPinned(t, left)
		} else if pr.placer.Wait(t) == "" && pr.placer.FitsNowhere(t.Class(), pr.now-since) {
			waiting[t.Class()] += n
			left -= pr.preemptForLane(t, waiting[t.Class()], left, limit)
		}
		if left <= 0 {
			break
		}
		if pr.placer.Visits >= limit { // continue soon, but stop no more tasks a second
			pr.next = pr.now + int64(max(maxPreemptions-left, 1))*preemptInterval/maxPreemptions
			retryAt, pr.resumeAt = pr.next, lane
			if left == maxPreemptions {
				pr.resumeAt++
			}
			break
		}
	}
	if left < 0 { // a victim set is stopped whole, so delay the next check by the excess
		pr.next += int64(-left) * preemptInterval / maxPreemptions
		retryAt = max(retryAt, pr.next)
	}
	if retryAt != 0 {
		pr.timers.add(timer{at: retryAt, kind: timerPreempt})
	}
}

// preempts reports whether the tasks of a class may preempt. A user's command on a volume may not: it is in no quota.
func (cl *class) preempts() bool { return cl.placing.Production && cl.job.oneOff() != api.OneOffExec }

// patienceOf returns how long a task waits before it preempts. If a stop has counted on that, it only awaits offers.
// So does a task whose reservation lacks nothing: its old task has ended, and only rivals are in its way.
func (pr *preemption) patienceOf(t *task) int64 {
	// A stop for a task that was already pending makes enough room by itself.
	precedes := func(old *record.KeptPlace) bool { return old.StopAt <= t.rec.CreatedAt }
	followsStop := t.run == nil && slices.ContainsFunc(t.job.slot(t.rec.Instance).record().GetPlaces(), precedes)
	hasReservation := t.class.isStateful() && pr.placer.PinOf(t) != "" && pr.placer.Reserver.DemandOf(t).IsMet
	if hasReservation || followsStop {
		return min(pr.cfg.PreemptAfter, capacityWait)
	}
	return pr.preemptAfter(t.job)
}

// preemptAfter returns how long the tasks of a job usually wait before they preempt. A run that the next one will
// replace waits for at most half of its time. Otherwise each run of a frequent schedule would end before it preempts.
func (s *state) preemptAfter(j *job) int64 {
	owner := cmp.Or(j.workflow, j)
	r := owner.runs.oldest
	if owner.cron == nil || r == nil || r.rec.Instant == 0 {
		return s.cfg.PreemptAfter
	}
	schedule, lifetime := owner.target().class.spec.Schedule, owner.nextInstant-r.rec.Instant*1000
	willBeReplaced := schedule != nil && schedule.Overlap == api.OverlapReplace && lifetime > 0
	if !willBeReplaced {
		return s.cfg.PreemptAfter
	}
	return min(s.cfg.PreemptAfter, lifetime/2)
}

func earliest(a, b int64) int64 {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// preemptForLane preempts about limit tasks at most for a lane, and returns their number. The lane and the earlier ones
// of its class have n tasks. It also stops once the placer has reached maxVisits.
func (pr *preemption) preemptForLane(first *task, n, limit, maxVisits int) (ended int) {
	for unclaimed := pr.placer.Unclaimed(first.Class(), n); unclaimed > 0; {
		set := pr.chooseVictims(first)
		if set == nil {
			break
		}
		unclaimed -= set.Share(unclaimed)
		victims := pr.preemptFor(first, set)
		ended += victims
		if victims == 0 || ended >= limit || pr.placer.Visits >= maxVisits {
			break
		}
	}
	return ended
}

// preemptForPinned preempts about limit tasks at most for the lane of a pinned task, and returns their number.
func (pr *preemption) preemptForPinned(first *task, limit int) (ended int) {
	for _, pending := range pr.placer.PreemptionWindow(first) {
		t := pending.(*task)
		if ended < limit && pr.awaitsCapacitySince(t, 0)+pr.patienceOf(t) <= pr.now {
			ended += pr.preemptFor(t, pr.chooseVictims(t))
		}
	}
	return ended
}

// preemptFor preempts a set of tasks, which may be nil, to free capacity for t, and returns their number.
func (pr *preemption) preemptFor(t *task, set *placement.Preemption) int {
	if set == nil || len(set.Tasks) > 0 && !pr.couldStartOn(t, set.Agent) {
		return 0
	}
	var names []string
	for _, victim := range set.Tasks {
		v := victim.(*task)
		if v.stopping() {
			continue
		}
		names = append(names, v.rec.Name())
		pr.emitPreemption(v, "task.preempted", "", []string{t.rec.Name()})
		preemptor := record.HiddenJob
		if record.SameStage(t.rec.Job, v.rec.Job) {
			preemptor = t.rec.Name()
		}
		pr.tasks.stopWithoutBlame(v, "preempted by "+preemptor+", which has a higher priority")
	}
	pr.census.saveClaim(set.Agent, pr.placer.Claim(set))
	pr.yieldOn(set.Host)
	if len(names) == 0 {
		return 1 // an idle reservation, or victims that were already stopping
	}
	pr.emitPreemption(t, "task.preempts", "on "+set.Host, names)
	return len(set.Tasks)
}

// emitPreemption emits an event whose stored message names only the other tasks that all its readers may see.
func (pr *preemption) emitPreemption(t *task, typ, where string, others []string) {
	pr.emitTask(t, typ, where, "")
	e := pr.ready.Events[len(pr.ready.Events)-1]
	e.About = others
	e.Message = record.PreemptionMessage(e, func(name string) bool { return record.SameStage(name, t.rec.Job) })
}

// harm ranks the consequences of preempting a task.
type harm uint8

const (
	harmless harm = iota
	// harmsAvailability takes a service outside production below its availability. Else it could keep production out.
	harmsAvailability
	// harmsMigration interrupts update.before, which may leave it half done.
	harmsMigration
	harmForbidden
)

// chooseVictims returns the victims for a task, or nil if none suffice. Those that are already stopping come first,
// unless they would keep production waiting for much longer than harmless others.
func (pr *preemption) chooseVictims(t *task) *placement.Preemption {
	stopping := pr.placer.AwaitVictims(t)
	if stopping == nil {
		return pr.leastHarmfulVictims(t)
	}
	if !pr.placer.IsSlow(stopping) {
		return stopping
	}
	isHarmless := func(victim placement.Task, others []placement.Task) bool {
		return pr.harmOf(victim.(*task), others) == harmless
	}
	return cmp.Or(pr.placer.PreemptQuickly(t, isHarmless), stopping)
}

// leastHarmfulVictims returns the new victims that do the least harm, or nil if none suffice.
func (pr *preemption) leastHarmfulVictims(t *task) (set *placement.Preemption) {
	for accepted := harmless; set == nil && accepted < harmForbidden; {
		leastRefused := harmForbidden
		mayEnd := func(victim placement.Task, others []placement.Task) bool {
			h := pr.harmOf(victim.(*task), others)
			if h > accepted {
				leastRefused = min(leastRefused, h)
			}
			return h <= accepted
		}
		if pr.placer.PinOf(t) != "" {
			set = pr.placer.PreemptPinned(t, mayEnd)
		} else {
			set = pr.placer.Preempt(t.Class(), t.rec.Priority, mayEnd)
		}
		accepted = leastRefused
	}
	return set
}

// harmOf returns the harm of preempting a task together with others.
func (pr *preemption) harmOf(v *task, others []placement.Task) harm {
	switch isSpare := pr.mayPreempt(v, others); {
	case isSpare && v.run != nil && v.run.awaitingRollout() != nil:
		return harmsMigration
	case isSpare:
		return harmless
	case v.isEstablished() && !v.Class().Production:
		return harmsAvailability
	}
	return harmForbidden
}

// mayPreempt reports whether a task may be preempted together with others.
func (pr *preemption) mayPreempt(t placement.Task, others []placement.Task) bool {
	v := t.(*task)
	switch {
	case v.stopping(), v.rec.State == taskUnreachable:
		return false
	case v.run != nil, !v.isEstablished():
		return true
	}
	for _, o := range others {
		if o.(*task).job == v.job {
			return false // one instance at a time
		}
	}
	return pr.mayEvict(v.job, v.rec.Instance)
}

// preemptionWait is why a job's task has last been kept from preempting. Each attempt to preempt renews it.
type preemptionWait struct {
	wait    *record.Wait
	until   int64 // Unix ms
	isFault bool  // of the spec, and no outage
}

// couldStartOn reports whether a task could get its secrets and downloads on an agent, so that preempting would help it.
func (pr *preemption) couldStartOn(t *task, agent string) bool {
	verdict := pr.runPreflights(pr.needsOf(t.class, pr.copiesOn(agent, t.class, nil)), t.class)
	if verdict.Problem != "" {
		t.class.preemptionWait = preemptionWait{
			wait:    &record.Wait{Kind: waitPreemption, Detail: verdict.Problem},
			until:   pr.now + 2*preflight.Interval,
			isFault: verdict.IsFault,
		}
	}
	return verdict.Works
}

// at returns the wait, or nil once it has expired.
func (w preemptionWait) at(now int64) *record.Wait {
	if now >= w.until {
		return nil
	}
	return w.wait
}

// findPreemptionWait returns which outage keeps a job's tasks from preempting, or nil.
func (s *state) findPreemptionWait(j *job) *record.Wait {
	for _, d := range j.deploys {
		if wait := d.class.preemptionWait.at(s.now); wait != nil && !d.class.preemptionWait.isFault {
			s.touchAt(j, d.class.preemptionWait.until)
			return wait
		}
	}
	return nil
}
