package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// New tasks become ready only once the load balancer has confirmed them, and with them their settings. A change in
// place has no such tasks, so it waits for the confirmation itself.

// awaitsBalancerSettings reports whether a job's current deploy is a change in place with other balancer settings than
// the deploy before it or the stable deploy back, and the load balancer has yet to confirm them.
//
// Dropping the load balancer waits for nothing, since that is how a job leaves one that is gone for good.
func (j *job) awaitsBalancerSettings(back uint32) bool {
	d := j.target()
	settings := d.class.spec.Balancer
	if settings == nil || !d.rec.IsInPlace() || j.rec.Paused {
		return false
	}
	if !j.changesSection(back, func(s *api.Spec) any { return s.Balancer }) {
		return false
	}
	hasUpstreams := j.countReady(d.class.version(), int(j.rec.Instances)) > 0 // else no request is sent
	return hasUpstreams && !j.upstreams.hasConfirmed(*settings)
}

// hasConfirmed reports whether the last request has succeeded, and had the settings b. u may be nil.
func (u *upstreams) hasConfirmed(b api.Balancer) bool {
	return u != nil && u.rec.Change == nil && !u.rec.IsFailing() && u.matches(b)
}

// countRejectedSettings counts a failed request that has added no instance, if a deploy waits for its settings.
func (ro *rollouts) countRejectedSettings(j *job) {
	r := j.inProgress()
	if r != nil && j.awaitsBalancerSettings(r.rec.Back) && j.upstreams.matches(*j.target().class.spec.Balancer) {
		ro.editRollout(r).StepFailures++
	}
}

// countRejections returns how often the load balancer has failed the deploy's settings. StepFailures also counts failed
// tasks, and Upstreams.failures also the requests of earlier deploys.
func (r *jobRollout) countRejections() int {
	return int(min(r.rec.StepFailures, r.job.sentUpstreams().GetFailures()))
}

// sentUpstreams returns nil before the first request.
func (j *job) sentUpstreams() *record.Upstreams {
	if j.upstreams == nil {
		return nil
	}
	return j.upstreams.rec
}

// explainSettings words the failure of a deploy that has waited for its balancer settings. limit is the one that it has
// exceeded.
func (r *jobRollout) explainSettings(limit string) (string, api.Diagnosis) {
	response := cmp.Or(r.job.sentUpstreams().Rejection(), "it did not respond")
	return "the load balancer did not confirm the new settings" + limit + ": " + response, api.Diagnosis{
		Cause:    diagnose.Detailed("The load balancer did not confirm the new settings", response),
		NextStep: "Check the load balancer, and the job's `balancer` settings.",
		Command:  "perigee explain " + r.job.rec.Key,
	}
}
