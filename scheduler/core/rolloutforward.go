package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// advance moves the n instances of a service to its deploy's spec, as far as the current deploy step allows, and then
// evaluates that step.
func (ro *rollouts) advance(r *rollout, n int) {
	step := r.step(n)
	target, hold := step.Target(), ro.checkHeld(r)
	m := ro.newMoveBudget(r, n, step)
	stable := 0
	for i := range n {
		instance := r.job.rec.InstanceAt(i)
		summary := r.job.summaryOf(instance)
		if i >= target && m.isStuck && m.repairs > 0 && summary.phase != slotSteady && ro.repair(m, instance) {
			continue
		}
		stays := summary.phase == slotSteady || summary.phase == slotStarting && r.job.roster == nil
		if stays && !r.isBlueGreen() && (summary.gen == m.gen || i >= target) {
			if i < target && (summary.phase == slotSteady || r.isOutOfRetries(instance)) {
				stable++
			}
			continue
		}
		s := r.job.slot(instance)
		// An instance that is about to leave its old spec needs no new task on it.
		if (i >= target || s.onGen(m.gen) != nil || hold != "" && !r.isBlueGreen()) &&
			ro.services.replaceMarked(s, instance) {
			m.unavailable--
		}
		switch {
		case i >= target:
			ro.keepOld(r, s, instance)
		case hold != "":
			ro.holdInstance(r, s, instance)
		case r.isBlueGreen():
			ro.runBothSets(r, s, instance)
		default:
			ro.moveInstance(m, s, instance)
		}
		if i < target && ro.isStable(r, s, instance) {
			stable++
		}
	}
	if ro.enforceFailureLimits(r, n) {
		return
	}
	ro.reopenStep(r, stable, target)
	ro.recordProgress(r, stable, target)
	if hold == "" {
		ro.evaluateStep(r, n, step)
	}
}

// newMoveBudget computes the remaining surge and unavailability of a deploy step. Instances of later steps that do not
// serve also count as unavailable, and are repaired first.
func (ro *rollouts) newMoveBudget(r *rollout, n int, step steps.Step) *moveBudget {
	target := step.Target()
	size := target - step.Before()
	m := &moveBudget{rollout: r, gen: r.deploy.class.gen}
	m.surge, m.unavailable = r.policy.MoveLimits(n, size)
	allowed, down := m.unavailable, 0
	isTolerated := true // else the deploy fails, and must not stop another instance first
	if r.job.roster != nil && len(r.rec.Failures) > 0 {
		failed, example := r.countFailed(n)
		isTolerated = example == nil || failed <= r.policy.Failures.AtMost(n)
	}
	countUnavailable := func(position int) {
		m.unavailable--
		if position < target {
			down++
		}
	}
	for i := range n {
		instance := r.job.rec.InstanceAt(i)
		switch phase := r.job.summaryOf(instance).phase; {
		case phase == slotSteady:
			continue
		case phase == slotStarting && r.job.roster == nil:
			countUnavailable(i)
			continue
		}
		s := r.job.slot(instance)
		if s.agent != "" && (i >= target && s.countActive() < 2 && !r.job.awaitsReturn(instance) ||
			isTolerated && r.isOutOfRetries(instance)) {
			continue // per-agent instances do not stand in for each other
		}
		if s.countActive() > 1 {
			m.surge--
		}
		m.freeing = m.freeing || s.isFreeing() && !r.isOutOfRetries(instance)
		if s.serving() == nil {
			countUnavailable(i)
		}
	}
	if down == 0 && allowed > 0 {
		m.repairs = 1 - m.unavailable
	}
	return m
}

// brokenAfter is how long an instance may be pending or starting before a blocked deploy replaces it, as a fraction of
// the deadline.
const brokenAfter = 4

// repair moves an instance of a later deploy step ahead of its turn if it is broken, and reports whether it did. One
// that has just restarted gets time to recover.
func (ro *rollouts) repair(m *moveBudget, instance uint32) bool {
	s := m.job.slot(instance)
	switch t := s.newest(); {
	case s.serving() != nil, s.agent != "", t != nil && t.rec.State == taskUnreachable:
		return false
	case t == nil && s.last != nil && !s.last.stopping() && s.last != s.lastOn(m.gen):
		return false
	case t != nil && t.class.gen != m.gen && !t.isCrashLooping():
		if due := t.rec.CreatedAt + m.policy.Deadline.Millis()/brokenAfter; due > ro.now {
			ro.touchAt(m.job, due)
			return false
		}
	}
	m.repairs--
	ro.moveInstance(m, s, instance)
	return true
}

// keepOld keeps an instance of a later deploy step on its old spec.
func (ro *rollouts) keepOld(r *rollout, s *slot, instance uint32) {
	if len(s.live) > 0 {
		ro.services.stopReplaced(s)
		return
	}
	var old *class
	if from := r.job.deploy(r.deploy.rec.From); from != nil {
		old = from.class
	}
	switch {
	case s.last == nil && r.rec.InstancesChanged && s.agent == "":
		return // a new instance, which starts in its step
	case old == nil:
		old = r.deploy.class
	}
	old = r.job.lastClass(s, r.deploy.class.gen, old)
	if s.agent != "" && (ro.placer.Eligibility(old.placing, s.agent) < placement.Retained ||
		s.last == nil && !old.spec.PerAgent || old.isStateful()) {
		return // only the new spec is for this agent, so it starts in its step
	}
	ro.services.startInstance(old, s, instance)
}

// holdInstance handles an instance while its deploy is held: a move that has started is
// finished, and none starts.
func (ro *rollouts) holdInstance(r *rollout, s *slot, instance uint32) {
	gen := r.deploy.class.gen
	switch {
	case len(s.live) > 0 && !r.isBlueGreen():
		ro.services.stopReplaced(s)
	case len(s.live) > 0:
	case s.last != nil && s.last.class != nil && s.last.class.gen == gen:
		ro.services.startInstance(r.deploy.class, s, instance)
	default:
		ro.keepOld(r, s, instance)
	}
}

// moveInstance moves an instance of the current or an earlier deploy step to the deploy's spec.
func (ro *rollouts) moveInstance(m *moveBudget, s *slot, instance uint32) {
	t, old := s.onGen(m.gen), s.onOtherGen(m.gen)
	switch {
	case t == nil && old == nil:
		if len(s.live) == 0 {
			ro.services.startInstance(m.deploy.class, s, instance)
		}
	case t == nil:
		ro.replaceOld(m, s, instance, old)
	case t.rec.Ready:
		ro.services.stopReplaced(s)
	case old != nil:
		ro.makeRoom(m, t, old, fmt.Sprintf("replaced by deploy %d", m.deploy.rec.Number))
	}
}

// replaceOld replaces the old task of an instance that has no new one yet.
func (ro *rollouts) replaceOld(m *moveBudget, s *slot, instance uint32, old *task) {
	reason := fmt.Sprintf("replaced by deploy %d", m.deploy.rec.Number)
	switch {
	case !old.launched(), !old.rec.Ready && old.rec.State != taskUnreachable:
		// The old task does not serve, so it can stop first.
		ro.tasks.stop(old, reason)
		if len(s.live) == 0 {
			ro.services.startInstance(m.deploy.class, s, instance)
		}
	case m.policy.StopFirst && !old.rec.Ready:
		m.unavailable--
		ro.tasks.stop(old, reason)
	default:
		ro.replaceServing(m, old, m.deploy.class, reason)
	}
}

// replaceServing begins to replace the only task of an instance with one of a class, in a deploy or its rollback.
func (ro *rollouts) replaceServing(m *moveBudget, old *task, next *class, reason string) {
	switch s := m.job.slot(old.rec.Instance); {
	case m.policy.StopFirst, next.isStateful():
		ro.stopFirst(m, old, next, reason)
	case len(s.live) == 1 && m.surge > 0: // never more than an old and a new one
		m.surge--
		ro.services.startInstance(next, s, old.rec.Instance)
		ro.services.scheduleCapacityCheck(next)
	}
}

// makeRoom stops the old task of an instance if its pending replacement t cannot start beside it.
func (ro *rollouts) makeRoom(m *moveBudget, t, old *task, reason string) {
	switch {
	case t.class.isStateful() && !old.rec.Ready:
		ro.tasks.stop(old, reason)
	case m.freeing, m.unavailable <= 0 && m.repairs <= 0, !ro.services.needsCapacityOf(t, old):
	case t.class.isStateful():
		ro.stopFirst(m, old, t.class, reason)
	default:
		ro.stopFirst(m, old, t.class, reason+", whose task does not fit while this one runs")
	}
}

func (ro *rollouts) stopFirst(m *moveBudget, old *task, next *class, reason string) {
	m.isStuck = m.unavailable <= 0
	isFirstWait := m.job.stopWait == ""
	if ro.services.stopFirst(old, next, m.unavailable, reason) {
		m.unavailable, m.repairs = m.unavailable-1, 0
	} else if m.isStuck && isFirstWait && m.job.stopWait != "" {
		m.job.stopWait += ro.unavailableNote(m.rollout)
	}
}

// unavailableNote returns a message suffix about the first instance that does not serve, unless it is just starting.
func (ro *rollouts) unavailableNote(r *rollout) string {
	for i := range int(r.job.rec.Instances) {
		instance := r.job.rec.InstanceAt(i)
		if _, isSteady := r.job.steadyOn(instance); isSteady {
			continue
		}
		s := r.job.slot(instance)
		if t := s.newest(); t != nil && s.serving() == nil && (!t.launched() || t.isCrashLooping() ||
			t.rec.State == taskUnreachable || t.rec.CheckFailure() != "") {
			return validText("; " + ro.describeInstance(r, t.class.gen, instance, "", unexplained))
		}
	}
	return ""
}

// runBothSets keeps both an old and a new task of a blue-green instance running.
func (ro *rollouts) runBothSets(r *rollout, s *slot, instance uint32) {
	gen := r.deploy.class.gen
	if len(s.live) > 1 {
		return
	}
	switch t, old := s.onGen(gen), s.onOtherGen(gen); {
	case t == nil:
		if !s.hasLive(gen) {
			ro.services.startInstance(r.deploy.class, s, instance)
		}
	case old == nil && int(instance) < int(r.rec.InstancesBefore) && len(s.live) == 1:
		if prev := r.fallback(); prev != nil {
			ro.services.startInstance(prev.class, s, instance)
		}
	}
}

// countFailure counts a task on the new spec that failed by its own fault.
func (ro *rollouts) countFailure(t *task) {
	r := t.job.rollout
	if r == nil || t.run != nil || t.class.gen != r.deploy.class.gen || t.stopping() || t.rec.Infrastructure ||
		t.rec.State != taskFailed && t.rec.State != taskFinished || r.deploy.rec.State != deployInProgress {
		return
	}
	ro.addFailure(r, t.rec.Instance)
}

// countRejected counts a task on the new spec that its load balancer did not accept.
func (ro *rollouts) countRejected(t *task) {
	if r := t.job.rollout; r != nil && t.class.gen == r.deploy.class.gen && !t.stopping() &&
		r.deploy.rec.State == deployInProgress {
		ro.addFailure(r, t.rec.Instance)
	}
}

func (ro *rollouts) addFailure(r *rollout, instance uint32) {
	rec := ro.editRollout(r)
	if rec.Failures == nil {
		rec.Failures = map[uint32]uint32{}
	}
	if _, counted := rec.Failures[instance]; counted || len(rec.Failures) < maxFailures {
		rec.Failures[instance]++
	}
	rec.StepFailures++
}

// enforceFailureLimits fails a deploy with more failures than it tolerates, and reports whether
// it did.
func (ro *rollouts) enforceFailureLimits(r *rollout, n int) bool {
	if r.rec.StepFailures == 0 && len(r.rec.Failures) == 0 || r.rec.Paused {
		return false
	}
	failed, example := r.countFailed(n)
	if allowed := r.policy.Failures.AtMost(n); failed > allowed && example != nil {
		reason := fmt.Sprintf("instance %d failed %s (%s)",
			*example, times(int(r.rec.Failures[*example])), formatTolerated(*r.policy.Retries))
		if allowed > 0 {
			reason = fmt.Sprintf("%d instances failed (%s); %s", failed, formatTolerated(allowed), reason)
		}
		ro.failDeploy(r, reason+": "+lastFailure(r, *example))
		return true
	}
	step := r.step(n)
	checks := step.Checks
	if checks == nil || checks.Failures == "" {
		return false
	}
	if allowed := checks.Failures.AtMost(step.Target()); int(r.rec.StepFailures) > allowed {
		ro.failDeploy(r, fmt.Sprintf("%s: tasks failed %s in this step (%s)",
			step.Label(), times(int(r.rec.StepFailures)), formatTolerated(allowed)))
		return true
	}
	return false
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

func formatTolerated(n int) string {
	if n == 0 {
		return "none tolerated"
	}
	return fmt.Sprintf("%d tolerated", n)
}
