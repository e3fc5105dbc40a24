package placement

import (
	"fmt"
	"math"
	"slices"
)

// The runs beyond a job's max_running stay in the queue, so that they start in its usual order.

// SetMaxRunning limits the launched tasks of a job, of whichever deploy. 0 is unlimited.
func (p *Placer) SetMaxRunning(s *Siblings, limit int) {
	if s.maxRunning == limit {
		return
	}
	if s.isCapped() {
		s.cappedAt, p.WantsOffers = p.now, true
	}
	s.maxRunning = limit
}

func (s *Siblings) isCapped() bool { return s.maxRunning > 0 && s.live >= s.maxRunning }

// mayLaunch reports whether max_running and the team's quota allow another task.
func (cl *Class) mayLaunch() bool { return !cl.siblings.isCapped() && !cl.overBudget() }

// Launchable returns how many more tasks max_running allows; math.MaxInt without a limit.
func (s *Siblings) Launchable() int {
	if s.maxRunning == 0 {
		return math.MaxInt
	}
	return max(s.maxRunning-s.live, 0)
}

// CappedAt returns when the job last left its max_running, Unix ms. Its tasks have waited for capacity only since then.
func (s *Siblings) CappedAt() int64 { return s.cappedAt }

// CappedReason returns why the tasks of a job wait if it has reached its max_running, and otherwise "".
func (s *Siblings) CappedReason() string {
	if !s.isCapped() {
		return ""
	}
	return fmt.Sprintf("waits for another run to end: max_running is %d, and the job has launched %d",
		s.maxRunning, s.live)
}

// HasDemand reports whether offers in a role could help a queued task.
func (p *Placer) HasDemand(role string) bool {
	queued := p.inRole[role]
	if role == "" {
		queued = p.queued
		for _, n := range p.inRole {
			queued -= n
		}
	}
	return queued > 0 && slices.ContainsFunc(p.order, func(l *lane) bool { return l.class.role == role && l.hasDemand() })
}

func (p *Placer) countQueuedInRole(cl *Class, n int) {
	if cl.role != "" {
		addCount(p.inRole, cl.role, n)
	}
}

func (l *lane) hasDemand() bool { return l.n > 0 && !l.class.siblings.isCapped() }

// Unclaimed returns for how many of n queued tasks of a class others may still be preempted.
func (p *Placer) Unclaimed(cl *Class, n int) int {
	launchable := cl.siblings.Launchable()
	if sharesReservation := cl.isReserved() && !cl.isService; sharesReservation {
		launchable = min(launchable, 1)
	}
	for _, c := range p.claims {
		if c.class.siblings == cl.siblings && c.isCounted() {
			launchable -= c.tasks
		}
	}
	return min(n-p.Claims(cl), launchable, p.unclaimedQuota(cl))
}
