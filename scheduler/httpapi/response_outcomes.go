package httpapi

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Core decides whether a change has worked, in a deploy or a scaling. This file only presents that.

// outcomeOf returns the outcome of a write that has changed a job, or has found nothing to change.
func (s *handlerDeps) outcomeOf(v *engine.View, result core.Result) api.Outcome {
	if result.Scaling != nil {
		return s.scalingOutcome(v, result.Job, *result.Scaling)
	}
	return s.deployOutcome(v, result.Job, result.Deploy)
}

func forgottenOutcome(url string) api.Outcome {
	return api.Outcome{State: api.OutcomeSuperseded, URL: url,
		Reason: "later changes have replaced it, and its outcome is no longer kept"}
}

func (s *handlerDeps) deployOutcome(v *engine.View, job string, number uint32) api.Outcome {
	r, d := v.Job(job), v.Deploy(job, number)
	if r == nil || d == nil {
		return forgottenOutcome(api.OutcomePath(job, api.DeployOutcomePrefix, uint64(number)))
	}
	deploy := s.apiDeploy(v, d, r, s.finder.FactsOf(v, r).Tasks)
	return deploy.AsOutcome()
}

func (s *handlerDeps) scalingOutcome(v *engine.View, job string, number uint64) api.Outcome {
	url := api.OutcomePath(job, api.ScalingOutcomePrefix, number)
	if r := v.Job(job); r != nil {
		for rec := range r.Scalings {
			if rec.Number == number {
				outcome := s.presentScaling(v, r, rec)
				outcome.URL = url
				return outcome
			}
		}
	}
	return forgottenOutcome(url)
}

func (s *handlerDeps) presentScaling(v *engine.View, r *record.Job, rec *record.Scaling) api.Outcome {
	outcome := api.Outcome{State: api.OutcomeState(enumName(deployStates, int32(rec.State))), Reason: rec.Reason}
	if v.Deploy(r.Key, rec.Deploy) != nil { // it has repeated the spec of that deploy, which has not succeeded
		if decisive := s.deployOutcome(v, r.Key, rec.Deploy); !decisive.State.OK() {
			outcome = decisive
		}
	}
	if outcome.State == api.OutcomeSucceeded && r.Paused && r.Instances > 0 {
		outcome.State = api.OutcomeDeferred
		outcome.Reason = fmt.Sprintf("%s is paused: its instances start after `perigee resume %[1]s`", r.Key)
	}
	if rec.From != rec.To {
		outcome.ScaledFrom = new(int(rec.From))
	}
	return outcome
}

// scalingOf returns nil if the job has no scaling, or is nil.
func scalingOf(r *record.Job) *api.Scaling {
	rec := r.GetScaling()
	if rec == nil {
		return nil
	}
	return &api.Scaling{State: api.DeployState(enumName(deployStates, int32(rec.State))), Reason: rec.Reason}
}

// scaleStatusOf returns the outcome of the last change of a service, with the counts of its instances.
func (s *handlerDeps) scaleStatusOf(v *engine.View, r *record.Job) *api.ScaleStatus {
	var outcome api.Outcome
	if last := r.LastScaling(); last != nil && last.State != record.DeployState_DEPLOY_STATE_SUPERSEDED {
		outcome = s.presentScaling(v, r, last)
	} else {
		outcome = s.deployOutcome(v, r.Key, r.Deploy)
	}
	status := &api.ScaleStatus{State: api.DeployFailed, Reason: outcome.Reason}
	switch {
	case r.Paused && r.Instances > 0:
		status.Reason = "paused"
	case outcome.State == api.OutcomeInProgress, outcome.State == api.OutcomeSucceeded:
		status.State, status.Reason = api.DeployState(outcome.State), ""
	}
	status.Ready, status.Surplus = countInstances(v, r)
	return status
}

// countInstances counts the instances that serve, and the live tasks of instances that the service no longer has.
// As in the job's counts, a task is not ready on a disconnected agent, but stays ready through a master failover.
func countInstances(v *engine.View, r *record.Job) (ready, surplus int) {
	serves := make([]bool, r.Instances)
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		position, isWanted := r.PositionOf(t.Instance)
		if !isWanted && !t.State.Terminal() {
			surplus++
		}
		if isWanted && !serves[position] && v.Route(r, t).CountsAsReady() {
			serves[position] = true
			ready++
		}
		return true
	})
	return ready, surplus
}
