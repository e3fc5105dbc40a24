package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// Small runs also take each bit of a team's quota as it becomes free. So a run that they have overtaken holds a part of
// the quota, with the same delay and backfilling as a hold on an agent. A quota has at most one hold.

// quotaHold keeps a part of a Budget for a pending run.
type quotaHold struct {
	placer   *Placer
	task     Task
	priority int32
	// Runs that were launched after since do not postpone backfillUntil. Both are in Unix ms.
	since, backfillUntil int64
}

func (h *quotaHold) isActive() bool { return h != nil && h.task.Placement().queued }

// Snapshot returns a copy of b for readers.
func (b *Budget) Snapshot() Budget {
	out := *b
	out.hold = nil
	if b.hold.isActive() {
		out.Held = b.hold.task.Class().quotaNeed()
	}
	return out
}

// HoldReason returns why a run waits for a hold of some amounts.
func (b *Budget) HoldReason(held Charge) string {
	return fmt.Sprintf("the rest of the quota of %s is kept for a run that has waited longer, and needs %s", b.Of, held)
}

// heldQuota returns the part of its budget that a class must leave for another run.
func (cl *Class) heldQuota() Charge {
	h, takes := cl.Budget.hold, cmp.Or(cl.timings.longest, cl.timings.timeout)
	if !h.isActive() || h.task.Class() == cl || cl.priority > h.priority ||
		takes > 0 && h.placer.now+takes <= h.backfillUntil {
		return Charge{}
	}
	return h.task.Class().quotaNeed()
}

// markQuotaOvertaken marks lanes that wait for a quota of which a later lane has just got a part.
func (p *Placer) markQuotaOvertaken(lanes []*lane) {
	for _, l := range lanes {
		l.quotaOvertakenAt = cmp.Or(l.quotaOvertakenAt, p.now)
		p.quotaHoldsDue = cmp.Or(p.quotaHoldsDue, p.now+holdAfter)
	}
}

// HoldQuotas renews and adds holds of quotas, within a number of visits. It returns when to call it again, 0 for never.
func (p *Placer) HoldQuotas(visits int) (next int64) {
	if p.quotaHoldsDue == 0 || p.now < p.quotaHoldsDue {
		return p.quotaHoldsDue
	}
	before := map[Task]*quotaHold{}
	for _, b := range p.heldBudgets {
		before[b.hold.task], b.hold = b.hold, nil
	}
	p.heldBudgets, p.quotaHoldsDue = nil, 0
	var due []*lane
	for _, l := range p.order {
		if l.n > 0 && l.quotaOvertakenAt != 0 {
			p.quotaHoldsDue = p.now + holdAfter
			if l.quotaOvertakenAt+holdAfter <= p.now {
				due = append(due, l)
			}
		}
	}
	slices.SortFunc(due, func(a, b *lane) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.quotaOvertakenAt, b.quotaOvertakenAt),
			cmp.Compare(a.seq, b.seq))
	})
	limit := p.Visits + visits
	for _, l := range due {
		if b := l.class.Budget; b.hold == nil && p.Visits < limit && p.awaitsOnlyRuns(l) {
			b.hold = cmp.Or(before[l.head()], &quotaHold{placer: p, task: l.head(), since: p.now})
			b.hold.priority, p.heldBudgets = l.priority, append(p.heldBudgets, b)
			delete(before, l.head())
		}
	}
	if len(before) > 0 { // the runs that these kept waiting may start
		p.WantsOffers, p.retryAt = true, p.now+1
	}
	p.estimateQuotaHolds()
	return p.quotaHoldsDue
}

// awaitsOnlyRuns reports whether the head of a lane could start once other runs have ended. Otherwise a hold would only
// waste the quota.
func (p *Placer) awaitsOnlyRuns(l *lane) bool {
	cl := l.class
	if cl.siblings.isCapped() || cl.Budget.Affords(cl.Budget.Reserved, cl.quotaNeed()) == 0 {
		return false
	}
	cl.priority = l.priority
	p.prepareRules(cl)
	return slices.ContainsFunc(p.sortedAgents(), func(a *agent) bool {
		p.Visits++
		a = a.in(cl.role)
		f, _ := cl.wouldReject(a)
		if f.isCapacity() || f == byPorts {
			_, ok := p.roomAt(a, cl.footprint(), cl.roomOn(a, a.unused()), p.now)
			return ok
		}
		return f == fits || f == byOffer || f == byStarts || f == byClaim
	})
}

// estimateQuotaHolds finds out for each hold when enough runs should have ended.
func (p *Placer) estimateQuotaHolds() {
	if len(p.heldBudgets) == 0 {
		return
	}
	runs := map[*Budget][]*resident{}
	for _, a := range p.sortedAgents() {
		p.Visits += len(a.residents) / residentsPerVisit
		for i := range a.residents {
			r := &a.residents[i]
			if b := r.class.Budget; r.isTransient() && b != nil && b.hold != nil && r.since <= b.hold.since {
				runs[b] = append(runs[b], r)
			}
		}
	}
	for _, b := range p.heldBudgets {
		slices.SortFunc(runs[b], func(x, y *resident) int { // the last to end first
			return cmp.Compare(y.expectedEnd(p.now), x.expectedEnd(p.now))
		})
		b.hold.backfillUntil = p.now
		used := b.Reserved
		for _, r := range runs[b] {
			used = used.Plus(r.class.charge())
			if b.Affords(used, b.hold.task.Class().quotaNeed()) == 0 {
				b.hold.backfillUntil = r.expectedEnd(p.now)
				break
			}
		}
	}
}
