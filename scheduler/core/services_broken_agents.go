package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Room on a broken agent is no room for a deploy. If there is no other, the old task makes way as on a full
// cluster, within the availability of its job. Otherwise one broken spare machine would fail every deploy.

// spareWait is how long a replacement passes over broken agents until a task begins to make way, in ms. It covers the
// first capacity check, and a list of agents.
const spareWait = 2 * capacityWait

// While tasks make way, a replacement tries a broken agent again after minRoomWait, in ms, since it may have recovered.
// The wait doubles with each failure.
const (
	minRoomWait = 30_000
	maxRoomWait = 8 * 60_000
)

func (sv *services) fitsOnlyOnBroken(t, old *task) bool {
	knowsBrokenAgent := len(sv.suspicion.agents) > 0 || t.rec.FollowsLoss
	if !knowsBrokenAgent || !t.updates(old) || t.isPinned() || sv.isAway(old) {
		return false
	}
	servesToo := func(s *slot) bool { return s.serving() != nil && s.serving() != old }
	if !slices.ContainsFunc(t.job.slots, servesToo) { // its own agent may be unable to start tasks too
		return false
	}
	return sv.hasScanBudget(t.job) && sv.placer.FitsOnlyOnBroken(t, old)
}

// updates reports whether a task moves the instance of another to the version of a deploy or rollback.
func (t *task) updates(old *task) bool {
	isNewVersion := t.job.rollout != nil && t.class.version() == t.job.target().class.version()
	return isNewVersion && !t.job.hasWithheldSet() && old.rec.Instance == t.rec.Instance &&
		old.class.version() != t.class.version()
}

// expectsRoomUntil implements placement.Placer.ExpectsRoomUntil. An instance that is down waits only for the end of its
// own old task.
func (s *state) expectsRoomUntil(pending placement.Task, isSuspect bool) int64 {
	t := pending.(*task)
	if t.run != nil {
		return 0
	}
	live := t.job.slot(t.rec.Instance).live
	isMakingWay := slices.ContainsFunc(live, func(old *task) bool { return t.updates(old) && old.stopping() })
	isServed := slices.ContainsFunc(live, func(old *task) bool { return t.updates(old) && old.rec.Ready })
	awaitsItsTurn := isServed && len(t.job.displaced) > 0
	switch {
	case !isMakingWay && !isServed:
		return 0
	case !isMakingWay && !awaitsItsTurn:
		return t.rec.CreatedAt + spareWait
	case isSuspect:
		return t.rec.CreatedAt + maxRoomWait
	}
	doublings := max(t.rec.Retry.GetExcused(), 1) - 1
	return t.rec.CreatedAt + min(int64(minRoomWait)<<doublings, maxRoomWait)
}
