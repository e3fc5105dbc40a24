package core

import "fmt"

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
