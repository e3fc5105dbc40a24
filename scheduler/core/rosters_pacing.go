package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// One list of agents affects all per-agent services, and each is as large as the cluster. So once a step has spent its
// budget, they queue for later steps.

// matchingCost returns the cost of finding the eligible agents of a spec, in units.
func (s *state) matchingCost(spec *api.Spec) int {
	return s.placer.Size() * (1 + len(spec.Constraints)) / visitsPerUnit
}

// invalidate touches all per-agent services if agents have changed.
func (rs *rosters) invalidate() {
	if !rs.placer.EligibilityChanged {
		return
	}
	rs.placer.EligibilityChanged = false
	rs.jobs = slices.DeleteFunc(rs.jobs, func(j *job) bool { return j.gone })
	for _, j := range rs.jobs {
		j.roster.stale = true
		rs.touch(j)
	}
}

// prepare updates the roster of a service, if it has one, and reports whether to reconcile it in this step.
func (rs *rosters) prepare(j *job) bool {
	rs.register(j)
	if j.isPerAgent() && !rs.takeTurn(j) {
		return false
	}
	rs.update(j)
	return true
}

// takeTurn reports whether it is a service's turn, and otherwise queues it.
func (rs *rosters) takeTurn(j *job) bool {
	if rs.turn == j && rs.turnStep == rs.step || len(rs.queue) == 0 && rs.hasBudget() {
		rs.turn, rs.turnStep = j, rs.step
		rs.charge(len(j.slots) / visitsPerUnit)
		return true
	}
	if !j.roster.queued {
		j.roster.queued = true
		rs.queue = append(rs.queue, j)
	}
	return false
}

// hasBudget reports whether another service may have its turn. The first one of a step always may.
func (rs *rosters) hasBudget() bool { return rs.turnStep != rs.step || !rs.overBudget() }

// wakeNext gives the next queued service its turn. It returns false if there is none, or it has to wait.
func (rs *rosters) wakeNext() bool {
	if len(rs.queue) == 0 {
		return false
	}
	j := rs.queue[0]
	if !rs.hasBudget() {
		rs.pause = rs.pauseAfter(j.team, stepBudget)
	}
	if end := rs.pauseEnd(rs.pause); end != 0 {
		rs.stepAt(end)
		return false
	}
	rs.queue, rs.turn, rs.turnStep = rs.queue[1:], j, rs.step
	if j.roster != nil {
		j.roster.queued = false
	}
	rs.touch(j)
	return true
}
