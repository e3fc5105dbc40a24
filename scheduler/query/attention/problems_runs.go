package attention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// hungAfter is how long a cron's run may keep later ones from starting, if its spec sets no limit.
const hungAfter = time.Hour

// hungRunProblems reports a run that blocks the schedule of a cron, and that nothing else would end or report. oldest
// is the live task that was launched first, or nil.
func (s *Finder) hungRunProblems(v *engine.View, r *record.Job, oldest *record.Task) []api.Attention {
	if oldest == nil || r.Paused {
		return nil
	}
	current, launched := s.Specs.Get(v.Deploy(r.Key, r.Deploy)), s.Specs.Get(v.Deploy(r.Key, oldest.Deploy))
	if current == nil || current.Schedule == nil || launched == nil {
		return nil
	}
	schedule := current.Spec.Schedule
	startsLaterRuns := schedule.Overlap == api.OverlapAllow || schedule.Overlap == api.OverlapReplace
	hasLimit := launched.Spec.Timeout != 0 || schedule.SucceedWithin != 0
	if startsLaterRuns || hasLimit {
		return nil
	}
	due := current.Schedule.Next(millis(oldest.LaunchedAt).Add(hungAfter))
	if due.IsZero() || due.Unix() > r.DecidedThrough {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionRunMissed, Task: oldest.Id, At: second(due.Unix()),
		Message: fmt.Sprintf("scheduled runs do not start: an earlier one is still active, and has no timeout; "+
			"`perigee cancel %s/%s` ends it", r.Key, oldest.Run),
		Diagnosis: api.Diagnosis{
			Cause:       "Run `" + oldest.Run + "` is still active, and has no timeout.",
			Consequence: "Scheduled runs do not start.",
			NextStep:    "Cancel the run if it hangs, and give the job a `timeout`.",
			Command:     "perigee cancel " + r.Key + "/" + oldest.Run,
		}}}
}

// hungCleanupProblems reports a replaced run of a workflow whose teardowns or tasks with when: ended have outlasted the
// run that replaced it, so that no run begins. replaced may be nil.
func (s *Finder) hungCleanupProblems(v *engine.View, r *record.Job, replaced *record.Run) []api.Attention {
	if replaced == nil || r.Paused {
		return nil
	}
	current := s.Specs.Get(v.Deploy(r.Key, r.Deploy))
	if current == nil || current.Schedule == nil {
		return nil
	}
	replacedAt := current.Schedule.Next(millis(replaced.CreatedAt))
	due := current.Schedule.Next(replacedAt)
	if replacedAt.IsZero() || due.IsZero() || due.Unix() > r.DecidedThrough {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionRunMissed, Run: replaced.Id, At: second(due.Unix()),
		Message: "scheduled runs do not start: a replaced run is still cleaning up",
		Diagnosis: api.Diagnosis{
			Cause:       "Run `" + replaced.Id + "` was replaced, but its cleanup has not ended.",
			Consequence: "Scheduled runs do not start.",
			NextStep:    "Cancel the run if its cleanup hangs, and give that task a `timeout`.",
			Command:     workflowCommand(r.Key, replaced.Id),
		}}}
}

// runProblems returns the unresolved failures that core has recorded for a job, newest first. blocked may be nil.
func runProblems(v *engine.View, r *record.Job, kind api.Kind, blocked *record.Run) (all []api.Attention) {
	for _, set := range slices.Backward(r.Results.GetFailures()) {
		f := set.Newest()
		a := api.Attention{
			Group: set.Group, Run: f.GetId(), At: record.OptionalTime(cmp.Or(f.GetEndedAt(), set.FailedAt)),
		}
		var summary string
		switch {
		case set.Group != "":
			a.Reason, summary = api.AttentionGroupFailed,
				english.Plural(set.Count(), "run", "runs")+" of "+set.Group+" failed"
			a.Diagnosis = diagnoseGroup(v, r.Key, kind, set)
		case f.GetMissed():
			a.Reason, summary = api.AttentionRunMissed, "run was missed"
			a.Diagnosis = diagnose.Because(diagnoseRun(v, r.Key, kind, f), "The work of that run is not done.")
		default:
			a.Reason, summary = api.AttentionRunFailed, "run failed"
			a.Diagnosis = diagnose.Because(diagnoseRun(v, r.Key, kind, f), diagnose.RunFailed(f.GetId(), f.GetDate()))
		}
		if f.GetDate() != "" {
			summary += " (" + f.Date + ")"
		}
		a.Message = Message(summary, f.GetParameters(), f.GetReason())
		all = append(all, a)
	}
	if blocked != nil && !r.Paused {
		all = append(all,
			api.Attention{Reason: api.AttentionRunBlocked, Run: blocked.Id, At: record.OptionalTime(blocked.CreatedAt),
				Message: Message("run is blocked", blocked.Reason), Diagnosis: api.Diagnosis{
					Cause:       diagnose.Detailed("A run is blocked", blocked.Reason),
					Consequence: "The run does not start until somebody acts.",
					NextStep:    "Start or rerun the upstream run, or cancel this one.",
					Command:     workflowCommand(r.Key, blocked.Id),
				}})
	}
	if r.Late && !r.Paused {
		all = append(all, api.Attention{Reason: api.AttentionRunLate, At: second(r.AwaitsSuccess),
			Message: "run is late: none has succeeded within schedule.succeed_within", Diagnosis: api.Diagnosis{
				Cause:       "No run has succeeded within `schedule.succeed_within`.",
				Consequence: "The job's results are late.",
				NextStep:    "Find out whether its runs fail, wait or take too long.",
				Command:     "perigee run list " + r.Key,
			}})
	}
	return all
}

// teardownProblems returns the unresolved failures of a workflow's teardowns, newest first.
func teardownProblems(v *engine.View, r *record.Job) (all []api.Attention) {
	for _, t := range slices.Backward(r.Results.GetFailedTeardowns()) {
		summary := "resources may remain"
		if r.Removing {
			summary += ", and the removal waits until you mark the teardown"
		}
		all = append(all, api.Attention{Reason: api.AttentionTeardownFailed, Run: t.Run, Teardown: t.Task,
			At: record.OptionalTime(t.FailedAt), Message: Message(summary, "teardown "+t.Reason),
			Diagnosis: diagnoseTeardown(v, r, t)})
	}
	return all
}
