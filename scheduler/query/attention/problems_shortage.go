package attention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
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
	v *engine.View, r *record.Job, f *Facts, known []api.Attention, now time.Time,
) []api.Attention {
	wanted, ready, t := WantedInstances(r, f), f.Tasks.Ready, f.shortage.task
	if ready >= wanted || f.shortage.first == 0 || slices.ContainsFunc(known, explainsShortage) {
		return nil
	}
	hasLostAll := ready+f.Tasks.surplus+f.shortage.disconnected == 0 && f.shortage.hasServed
	isRecent := now.Sub(millis(f.shortage.first)) < shortageGrace && !hasLostAll
	isFirstStart := r.Stable == 0 && f.Deploying != nil && f.Tasks.Pending == 0
	awaitsOwnAgent := t.GetPin() != "" && t.Agent == "" && ready > 0 // coverageProblems allows more time for that
	deployHasFailed := f.Latest.GetState() == record.DeployState_DEPLOY_STATE_FAILED &&
		f.shortage.first <= f.Latest.EndedAt
	if isRecent || isFirstStart || awaitsOwnAgent || deployHasFailed {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionInstancesMissing, Task: t.GetId(),
		At: record.OptionalTime(f.shortage.first), Message: f.shortage.describe(v, r),
		Diagnosis: diagnose.Because(f.shortage.diagnose(v, r, now), describeReadiness(ready, wanted))}}
}

func describeReadiness(ready, wanted int) string {
	if ready == 0 {
		return "No instance is ready."
	}
	return fmt.Sprintf("Only %d of %d instances %s ready.", ready, wanted, english.Agree(ready, "is", "are"))
}

// diagnose returns why the instances do not serve.
func (s shortage) diagnose(v *engine.View, r *record.Job, now time.Time) api.Diagnosis {
	var all []api.Diagnosis
	for _, i := range s.missing {
		i.Pending = diagnosePending(v, i.Live, now)
		all = append(all, i.Diagnose(now.UnixMilli()))
	}
	return cmp.Or(diagnose.Combine(all), diagnose.Unexplained(r.Key, s.describe(v, r)))
}

// diagnoseUnplaced returns why placement finds no agent for the instances that do not serve. It is zero if one of them
// has another reason.
func (s shortage) diagnoseUnplaced(v *engine.View, now time.Time) api.Diagnosis {
	var all []api.Diagnosis
	for _, i := range s.missing {
		why := diagnosePending(v, i.Live, now)
		if why.Cause == "" {
			return api.Diagnosis{}
		}
		all = append(all, why)
	}
	return diagnose.Combine(all)
}

// diagnosePending returns why placement finds no agent for a task, which may be nil. It is zero if that is not so.
func diagnosePending(v *engine.View, t *record.Task, now time.Time) api.Diagnosis {
	if t.GetState() != record.TaskState_TASK_STATE_PENDING || t.NotBefore > now.UnixMilli() {
		return api.Diagnosis{}
	}
	if reason := v.Observed.Pinned[t.Id]; reason != "" {
		return diagnose.OfPinned(t.Job, reason)
	}
	for _, reason := range v.Observed.Pending[t.Job] {
		if reason.Deploy == t.Deploy && !placement.MayFit(reason) {
			return diagnose.OfPending(t.Job, reason)
		}
	}
	return api.Diagnosis{}
}

// describe says what is known of the instance that has not served for longest.
func (s shortage) describe(v *engine.View, r *record.Job) string {
	t := s.task
	if t == nil {
		return fmt.Sprintf("instance %d has no task", s.instance)
	}
	return Message(fmt.Sprintf("instance %d is %s", s.instance, InstanceStatus(v, r, t)), describeWait(v, t))
}

// describeWait says what a live task that does not serve is waiting for, or "" if that is unknown.
func describeWait(v *engine.View, t *record.Task) string {
	if t.StopAt != 0 {
		return fmt.Sprintf("%s; `perigee kill %s --grace 0s` cuts that short", t.GetStopReason(), t.Id)
	}
	if pending := v.Observed.Pending[t.Job]; t.Agent == "" && len(pending) > 0 {
		return pending[0].Summary
	}
	return cmp.Or(t.ReadyWait(), t.Message)
}

// disconnectionProblems reports the instances on disconnected agents. Mesos takes minutes to declare them unreachable.
func disconnectionProblems(r *record.Job, f *Facts, known []api.Attention, now time.Time) []api.Attention {
	ready, disconnected, since := f.Tasks.Ready, f.shortage.disconnected, f.shortage.disconnectedAt
	isLasting := disconnected > 0 && now.Sub(millis(since)) >= shortageGrace
	if !isLasting || slices.ContainsFunc(known, explainsShortage) {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionInstancesMissing, At: record.OptionalTime(since),
		Message: english.Plural(disconnected, "instance has", "instances have") + " a disconnected agent",
		Diagnosis: api.Diagnosis{
			Cause: english.Plural(disconnected, "instance is on an agent that is", "instances are on agents that are") +
				" disconnected from the Mesos master.",
			Consequence: describeReadiness(ready, WantedInstances(r, f)),
			NextStep:    "Check the agents and their network.",
			Command:     "perigee explain " + r.Key,
		}}}
}
