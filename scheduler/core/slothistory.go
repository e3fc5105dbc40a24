package core

import (
	"cmp"
	"iter"
	"math"
	"slices"
)

// An instance has no record of its own. Which version it is on follows from its live tasks, or else from those that
// have ended, so that every leader comes to the same result.

// history yields the live and the kept tasks of an instance, newest first. It skips those of another agent's turn in a
// per-agent slot, and those whose deploys are no longer known.
func (s *slot) history() iter.Seq[*task] {
	return func(yield func(*task) bool) {
		all := slices.Concat(s.ended, s.live)
		slices.SortFunc(all, func(a, b *task) int { return cmp.Compare(b.rec.Attempt, a.rec.Attempt) })
		for _, t := range all {
			isOwn := s.agent == "" || cmp.Or(t.rec.Pin, t.rec.Agent) == s.agent
			if t.class != nil && isOwn && !yield(t) {
				return
			}
		}
	}
}

// latest returns the newest task in the history that matches, or nil.
func (s *slot) latest(matches func(*task) bool) *task {
	for t := range s.history() {
		if matches(t) {
			return t
		}
	}
	return nil
}

// incumbent returns the task that serves an instance, or else one that has and may again; nil if there is none.
func (s *slot) incumbent() *task {
	if t := s.serving(); t != nil {
		return t
	}
	return s.find(func(t *task) bool {
		mayReturn := t.rec.IsUnready() || t.rec.Proven || t.rec.State == taskUnreachable
		return t.rec.ReadyAt != 0 && mayReturn && !t.isStandby()
	})
}

// hasMovedTo reports whether an instance without an incumbent has given up its earlier version for next: a task of
// next has served it or has been its only one, or the old task was stopped for one.
func (s *slot) hasMovedTo(next *class, stopsFirst bool) bool {
	hasTried, hasOld := false, false
	for t := range s.history() {
		switch {
		case t.class.gen == next.gen:
			if t.rec.ReadyAt != 0 || t.rec.Sole || (stopsFirst && t.rec.LaunchedAt != 0) {
				return true
			}
			hasTried = true
		case t.rec.Successor == next.gen:
			return true
		case t.rec.ReadyAt != 0:
			return false
		case !t.stopping():
			hasOld = true
		}
	}
	return hasTried && !hasOld
}

// lastServed returns the class, other than except, that an instance was last meant to serve on; nil if there is none.
func (j *job) lastServed(s *slot, except *class) *class {
	stable := j.deploy(j.rec.Stable)
	for t := range s.history() {
		if t.class.version() == except.version() || s.wasCalledOff(t) {
			continue
		}
		if stable != nil && (t.class.gen == stable.class.gen || t.rec.Successor == stable.class.gen) {
			return stable.class
		}
		// An earlier version may not understand what a later one has written.
		hasOpenedVolumes := t.class.isStateful() && t.rec.LaunchedAt != 0
		if (t.rec.ReadyAt != 0 || hasOpenedVolumes) && mayOutlast(t.class, stable) {
			return j.classOf(t.class.version())
		}
	}
	return nil
}

// wasCalledOff reports whether a task was stopped before it served, so that its instance stays on another version.
func (s *slot) wasCalledOff(t *task) bool {
	if t.hasBeenReady() || t.rec.Successor == 0 || t.wasRestarted() || t.class.isStateful() {
		return false
	}
	served := s.latest((*task).hasBeenReady)
	return served != nil && served.class.gen == t.rec.Successor
}

// mayOutlast reports whether instances stay on a class although it is not that of the stable deploy, which may be nil.
func mayOutlast(cl *class, stable *deploy) bool {
	if stable == nil {
		return true
	}
	state := cl.deploy.rec.State
	isUnfinished := state == deploySuperseded || state == deployFailed
	return cl.gen > stable.class.gen && isUnfinished && !cl.isBlueGreen()
}

// restingClass returns the class of an instance that has no incumbent, between the deploy from and one of the class
// next. Either of them may be nil.
func (j *job) restingClass(s *slot, from *deploy, next *class) *class {
	if served := j.lastServed(s, next); served != nil {
		return served
	}
	if d := cmp.Or(j.deploy(j.rec.Stable), from); d != nil {
		return d.class
	}
	return next
}

// wasRestarted reports whether the reconciler has stopped a task for another of its version.
func (t *task) wasRestarted() bool { return t.class != nil && t.rec.Successor == t.class.gen }

// leftAt returns when a task stopped or ended, or the largest time if it has not.
func (t *task) leftAt() int64 { return cmp.Or(t.rec.StopAt, t.rec.EndedAt, math.MaxInt64) }

func (t *task) hasBeenReady() bool { return t.rec.ReadyAt != 0 }
