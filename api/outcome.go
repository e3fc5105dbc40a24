package api

import (
	"cmp"
	"strconv"
)

// OutcomeState says whether a change of a job has worked.
type OutcomeState string

// The states of an outcome. All but OutcomeInProgress end a wait.
const (
	OutcomeInProgress OutcomeState = "in_progress" // undecided, or being rolled back
	OutcomeSucceeded  OutcomeState = "succeeded"   // confirmed tasks serve, and no surplus task does
	OutcomeDeferred   OutcomeState = "deferred"    // the job is paused, and gets the change when it is resumed
	OutcomeFailed     OutcomeState = "failed"      // failed, and nothing is rolled back
	OutcomePaused     OutcomeState = "paused"      // failed, and waits until a user resumes it or rolls it back
	OutcomeRolledBack OutcomeState = "rolled_back" // failed, and instances are back on the earlier spec
	OutcomeCancelled  OutcomeState = "cancelled"   // cancelled by a user; unless it was a rollback, it is undone
	OutcomeSuperseded OutcomeState = "superseded"  // replaced by a later change
)

// Over reports whether there is nothing left to wait for.
func (s OutcomeState) Over() bool { return s != OutcomeInProgress }

// OK reports whether a build that has made the change should pass.
func (s OutcomeState) OK() bool { return s == OutcomeSucceeded || s == OutcomeDeferred }

// Outcome is the result of a change of a job: a deploy, a new number of instances, or a request that changed nothing.
type Outcome struct {
	// Wait while it is `in_progress`. A build should pass if it is `succeeded` or `deferred`, and fail otherwise.
	State OutcomeState `json:"state"`
	URL   string       `json:"url"` // path of this outcome, which takes `?wait=`
	// Why it is in its state, what it waits for, or which instances it has not waited for; for people.
	Reason string `json:"reason,omitempty"`
	// Number of the deploy that decides it; absent if only the instances do.
	Deploy uint32 `json:"deploy,omitempty"`
	// How many instances the service had before; only if the change has scaled it without a deploy.
	ScaledFrom *int `json:"scaled_from,omitempty"`
}

// The last segment of an outcome's path is one of these prefixes and a number.
const (
	DeployOutcomePrefix  = "deploy-"
	ScalingOutcomePrefix = "scaling-"
)

// OutcomePath returns the path of an outcome of a job.
func OutcomePath(job, prefix string, number uint64) string {
	return "/v1/jobs/" + job + "/outcomes/" + prefix + strconv.FormatUint(number, 10)
}

// AsOutcome returns the state of a deploy as the outcome of the change that has started it.
func (d *Deploy) AsOutcome() Outcome {
	o := Outcome{State: OutcomeInProgress, URL: OutcomePath(d.Job, DeployOutcomePrefix, uint64(d.Number)),
		Reason: d.Reason, Deploy: d.Number}
	switch r := d.Rollout; {
	case d.State.Over():
		o.State = OutcomeState(d.State)
	case r == nil:
	case r.Failed != "":
		o.State, o.Reason = OutcomePaused, r.Failed
	case r.Held == HeldAtFirst:
		o.State = OutcomeDeferred
	default:
		o.Reason = cmp.Or(r.Waits, d.Reason)
	}
	return o
}
