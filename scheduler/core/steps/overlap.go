package steps

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
)

// Two versions of an instance overlap only if both allow it.

// InheritedStopFirstWarning is for a deploy that stops first only because of the version that it replaces.
const InheritedStopFirstWarning = "the running version has update.stop_first, so each instance stops before its new " +
	"task starts: to let the two tasks overlap, first remove update.stop_first in a deploy that changes nothing else"

// ForbidsOverlap reports whether the tasks of a spec allow no other task of their instance while the job moves to
// target. A per-agent spec only keeps two tasks off one agent, which means nothing once the job is not per-agent.
func ForbidsOverlap(spec, target *api.Spec) bool {
	return spec.Update.StopFirst && (target.PerAgent || !spec.PerAgent)
}

// inheritStopFirst makes an update stop first. Its batches were meant to start first, so they do not set the limit.
func inheritStopFirst(u *api.Update) {
	u.StopFirst = true
	u.MaxUnavailable = cmp.Or(u.MaxUnavailable, "1")
	if u.Strategy == api.StrategyBlueGreen {
		u.Strategy = api.StrategyRolling
	}
}
