package core

import (
	"github.com/perigee-sched/perigee/api"
)

// This file paces large work: after a step's worth of it, a team, service or group pauses. Nothing of it is stored: a
// new leader reconciles every job and advances every group anyway.

const (
	// Large work pauses for this many microseconds per unit of its cost. While other teams send requests, it leaves
	// most of the time to them, also in the journal, the history and the garbage collector.
	pausePerUnit       = 1
	sharedPausePerUnit = 5
	// activityWindow is how long a team counts as sending requests after its last one, in ms.
	activityWindow = 1000

	// minPause is the shortest pause, in ms, and how long Congested extends one.
	minPause = 5
	// maxPause is the longest pause, in ms, so that large work progresses however congested the scheduler is.
	maxPause = 500
)

// Congested reports that the journal or the history is behind. Large work that is pausing then pauses longer, or else
// it would fill their queues, where everybody's writes wait. It applies to one step.
type Congested struct{}

func (Congested) isInput() {}

// pause is the last pause of some large work, in Unix ms.
type pause struct{ since, until int64 }

// pauseAfter returns the pause that follows work of a team.
func (l *ledger) pauseAfter(team string, work Cost) pause {
	perUnit := pausePerUnit
	if l.tenants.othersActive(team, l.now) {
		perUnit = sharedPausePerUnit
	}
	units := max(work.Units, work.Bytes/bytesPerUnit)
	return pause{l.now, l.now + int64(min(max(units*perUnit/1000, minPause), maxPause))}
}

// pauseEnd returns when a pause ends, or 0 if it is over.
func (l *ledger) pauseEnd(p pause) int64 {
	switch {
	case p.until > l.now:
		return p.until
	case l.costs.congested && p.since+maxPause > l.now:
		return l.now + minPause
	}
	return 0
}

// stepAt schedules a step no later than at. Each step continues the large work whose pause is over.
func (s *state) stepAt(at int64) {
	if s.nextStep <= s.now || at < s.nextStep {
		s.nextStep = at
		s.timers.add(timer{at: at, kind: timerBacklog})
	}
}

// activity is the last request of a team.
type activity struct {
	team string
	at   int64 // Unix ms
}

// recordRequest records that a team has sent a request.
func (ts *tenants) recordRequest(team string, now int64) {
	if ts.active[0].team != team {
		ts.active[1] = ts.active[0]
	}
	ts.active[0] = activity{team, now}
}

// othersActive reports whether another team has recently sent a request.
func (ts *tenants) othersActive(team string, now int64) bool {
	last := ts.active[0]
	if last.team == team {
		last = ts.active[1]
	}
	return last.team != "" && now-last.at < activityWindow
}

const (
	// instanceBudget is the cost of a step, in units, up to which it creates the tasks of services, or stops them to
	// scale down: about 400 of them.
	instanceBudget = 8_000
	// minInstanceChanges is how many of them each service gets regardless, so that small ones never wait.
	minInstanceChanges = 100
	// maxInstanceChanges limits that for all services together, except those that the step has changed itself.
	maxInstanceChanges = 500
)

// pace counts the tasks of a service that a step has created or stopped.
type pace struct {
	step    uint64
	changes int
	pause   pause
}

// takeInstanceChange reports whether this step may create or stop one more task of a service. If not, the service is
// reconciled again after a pause.
func (s *state) takeInstanceChange(j *job) bool {
	p := &j.pace
	if p.step != s.step {
		p.step, p.changes = s.step, 0
	}
	spent := s.costs.spent.Units >= instanceBudget || s.costs.congested
	crowded := s.costs.instanceChanges >= maxInstanceChanges && j.edited != s.step
	if (p.changes >= minInstanceChanges && spent || crowded) && p.pause.until <= s.now {
		p.pause = s.pauseAfter(j.team, Cost{Units: instanceBudget})
	}
	if end := s.pauseEnd(p.pause); end != 0 {
		s.touchAt(j, end)
		return false
	}
	p.changes++
	s.costs.instanceChanges++
	return true
}

const (
	// maxLaunchesPerStep keeps a step short even if the launch window is large.
	maxLaunchesPerStep = 512
	// While teams send requests, a queue of manyInstances or more starts at 5,000 a second at most. The small passes
	// also keep the resulting bursts of status updates small.
	manyInstances         = 1000
	sharedLaunchesPerStep = 125
	sharedPassInterval    = 25 // ms
	// A pass sorts all lanes, so passes are a millisecond apart for each lanesPerMilli.
	lanesPerMilli = 200
)

// passLimits returns how many tasks a placement pass may launch, and how many ms after the last pass.
func (s *state) passLimits() (launches int, interval int64) {
	interval = int64(s.placer.NumLanes() / lanesPerMilli)
	if s.placer.QueuedInstances() < manyInstances || !s.tenants.othersActive("", s.now) {
		return maxLaunchesPerStep, interval
	}
	if interval = max(interval, sharedPassInterval); s.costs.congested {
		interval *= 4
	}
	return sharedLaunchesPerStep, interval
}

// largeGroup is the number of jobs, including task jobs, from which checking a group takes a step of its own.
const largeGroup = 500

// takeMemberChange reports whether this step may deploy or roll back one more member of a group. If not, the group
// continues after a pause.
func (gs *groups) takeMemberChange(g *deployGroup) bool {
	if gs.overBudget() && !gs.deployGroups.justResumed {
		gs.throttle(g)
		return false
	}
	gs.deployGroups.justResumed = false
	return true
}

// throttle defers a group until after a pause.
func (gs *groups) throttle(g *deployGroup) {
	all := &gs.deployGroups
	if len(all.throttled) == 0 {
		all.pause = gs.pauseAfter(api.JobKey(g.rec.Members[0].Job).Team(), gs.costs.spent)
		gs.stepAt(all.pause.until)
	}
	all.throttled = append(all.throttled, g)
}

// wakeThrottled marks the groups whose pause is over as dirty.
func (gs *groups) wakeThrottled() {
	all := &gs.deployGroups
	if len(all.throttled) == 0 {
		return
	}
	if end := gs.pauseEnd(all.pause); end != 0 {
		gs.stepAt(end)
		return
	}
	all.dirty, all.throttled, all.justResumed = append(all.dirty, all.throttled...), nil, true
}
