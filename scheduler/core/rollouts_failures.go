package core

import "fmt"

// countFailure counts a task on the new spec that failed by its own fault.
func (ro *rollouts) countFailure(t *task) {
	hasExited := t.rec.State == taskFailed || t.rec.State == taskFinished
	if hasExited && !t.rec.Infrastructure && t.countsForDeploy() {
		ro.addFailure(t.job.rollout, t.rec.Instance)
	}
}

// countRejected counts a task on the new spec that its load balancer did not accept.
func (ro *rollouts) countRejected(t *task) {
	if t.countsForDeploy() {
		ro.addFailure(t.job.rollout, t.rec.Instance)
	}
}

// countsForDeploy reports whether a task should be running the spec of a deploy in progress.
func (t *task) countsForDeploy() bool {
	r := t.job.rollout
	if r == nil || r.deploy.rec.State != deployInProgress {
		return false
	}
	return t.run == nil && t.class.version() == r.deploy.class.version() && !t.stopping()
}

// Limits of Rollout.sidecar_failures: its entries, and the bytes of each.
const (
	maxSidecarFailures = 100
	maxSidecarFailure  = 512
)

// exhaustRetries gives up on an instance whose sidecar keeps failing: its executor has done the retrying.
func (s *state) exhaustRetries(r *rollout, instance uint32, problem string) {
	if r.isOutOfRetries(instance) {
		return
	}
	s.addFailure(r, instance)
	if _, counted := r.rec.Failures[instance]; counted {
		s.editRollout(r).Failures[instance] = uint32(*r.policy.Retries) + 1
	}
	rec := s.editRollout(r)
	if rec.SidecarFailures == nil {
		rec.SidecarFailures = map[uint32]string{}
	}
	if len(rec.SidecarFailures) < maxSidecarFailures {
		rec.SidecarFailures[instance] = clip(problem, maxSidecarFailure)
	}
}

func (s *state) addFailure(r *rollout, instance uint32) {
	rec := s.editRollout(r)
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
		reason := r.describeFailed(*example)
		if allowed > 0 {
			reason = fmt.Sprintf("%d instances failed (%s); %s", failed, formatTolerated(allowed), reason)
		}
		ro.failDeploy(r, reason, r.diagnoseOutOfRetries())
		return true
	}
	step := r.step(n)
	checks := step.Checks
	if checks != nil && checks.Healthy && len(r.rec.SidecarFailures) > 0 {
		for instance := range r.instancesOf(step) {
			if r.rec.SidecarFailures[instance] != "" && r.isOutOfRetries(instance) {
				ro.failDeploy(r, step.Title()+": "+r.describeFailed(instance), r.diagnoseOutOfRetries())
				return true
			}
		}
	}
	if checks == nil || checks.Failures == "" {
		return false
	}
	if allowed := checks.Failures.AtMost(step.Target()); int(r.rec.StepFailures) > allowed {
		ro.failDeploy(r, fmt.Sprintf("%s: new tasks failed %s during this step (%s)",
			step.Title(), times(int(r.rec.StepFailures)), formatTolerated(allowed)),
			r.diagnoseFailures(r.failedInstances()))
		return true
	}
	return false
}

// describeFailed says why a deploy has given up on an instance.
func (r *rollout) describeFailed(instance uint32) string {
	if problem := r.rec.SidecarFailures[instance]; problem != "" {
		return fmt.Sprintf("instance %d failed, because its %s", instance, problem)
	}
	return fmt.Sprintf("instance %d failed %s (%s): %s",
		instance, times(int(r.rec.Failures[instance])), formatTolerated(*r.policy.Retries), lastFailure(r, instance))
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
