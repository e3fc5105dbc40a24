package httpapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// shortageGrace is how long instances may take to become ready before that needs attention.
const shortageGrace = time.Minute

// explainsShortage reports whether a problem says why instances are not ready.
func explainsShortage(a api.Attention) bool {
	return slices.Contains([]api.AttentionReason{
		api.AttentionTasksFailing, api.AttentionTasksUnreachable, api.AttentionCheckFailing,
		api.AttentionVolumeUnavailable, api.AttentionAgentsUncovered, api.AttentionInstancesMissing,
	}, a.Reason)
}

// shortageProblems reports a lack of ready instances that no failed deploy, and none of the known problems, explains.
func shortageProblems(
	v *engine.View, r *record.Job, f *jobFacts, known []api.Attention, now time.Time,
) []api.Attention {
	wanted, ready, t := wantedInstances(r, f), f.tasks.Ready, f.shortage.task
	if ready >= wanted || t == nil || slices.ContainsFunc(known, explainsShortage) {
		return nil
	}
	hasLostAll := ready == 0 && f.shortage.hasServed
	isRecent := now.Sub(millis(f.shortage.first)) < shortageGrace && !hasLostAll
	isFirstStart := r.Stable == 0 && f.deploying != nil && f.tasks.Pending == 0
	awaitsOwnAgent := t.Pin != "" && t.Agent == "" && ready > 0 // coverageProblems allows more time for that
	deployHasFailed := f.latest.GetState() == record.DeployState_DEPLOY_STATE_FAILED &&
		f.shortage.first <= f.latest.EndedAt
	if isRecent || isFirstStart || awaitsOwnAgent || deployHasFailed {
		return nil
	}
	a := api.Attention{Reason: api.AttentionInstancesMissing, Task: t.Id, At: record.OptionalTime(f.shortage.first)}
	detail := t.Message
	if pending := v.Observed.Pending[r.Key]; t.Agent == "" && len(pending) > 0 {
		detail = pending[0].Summary
	}
	a.Message = problemMessage(fmt.Sprintf("instance %d is %s", t.Instance, instanceStatus(v, r, t)), detail)
	return []api.Attention{a}
}
