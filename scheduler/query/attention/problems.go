package attention

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfJob returns the problems of a job of any kind, the most severe first. For a healthy job it reads only the
// cached facts, since overviews call it for all jobs.
func (s *Finder) OfJob(v *engine.View, r *record.Job, f *Facts) (all []api.Attention) {
	if q := f.Quarantine; q != nil {
		all = append(all, quarantineProblem(q.Reason, millis(q.At)))
	}
	if !r.Removing {
		now := time.Now()
		all = append(all, volumeProblems(v, r.Key)...)
		all = append(all, f.currentTaskProblems(v, now)...)
		all = append(all, unstableProblems(v, r, f, now)...)
		all = append(all, coverageProblems(v, r, f.unplaced)...)
		all = append(all, dependencyProblems(v, r, f, now)...)
		all = append(all, shortageProblems(v, r, f, all, now)...)
		all = append(all, disconnectionProblems(r, f, all, now)...)
		all = append(all, s.waitProblems(v, r, f, all, now)...)
		if f.Active > 0 {
			all = append(all, s.workflowTaskProblems(v, r.Key)...)
		}
		all = append(all, deployProblems(v, r, f, now)...)
		all = append(all, f.sourceProblems...)
		all = append(all, autoscaleProblems(r)...)
		all = append(all, f.teardownProblems...)
		all = append(all, f.runProblems...)
		all = append(all, reservationProblems(v, r)...)
		all = append(all, strandedProblems(v, r)...)
		all = append(all, s.endpointProblems(v, r, &f.endpoints)...)
		all = append(all, s.marathonProblems(r.Key)...)
		s.blameLostNeighbor(v, r, all)
	} else {
		all = append(all, dependencyProblems(v, r, f, time.Now())...)
		if f.Active > 0 { // the removal waits for their teardowns
			all = append(all, s.workflowTaskProblems(v, r.Key)...)
		}
		all = append(all, f.teardownProblems...)
	}
	for i := range all {
		all[i].Job = r.Key
	}
	return all
}

// stableAfter is how long an instance must serve after a crash loop until it no longer needs attention.
const stableAfter = time.Minute

// unstableProblems reports a crash loop between two crashes, before core counts the job as failing.
func unstableProblems(v *engine.View, r *record.Job, f *Facts, now time.Time) []api.Attention {
	isReported := r.Failing || f.Tasks.Failing > 0
	if isReported || !f.isInCrashLoop(r, now) {
		return nil
	}
	return []api.Attention{failingTasksProblem(v, r.Key, 0)}
}

// isInCrashLoop reports whether a job's tasks keep failing, or have done so too recently to count as stable.
func (f *Facts) isInCrashLoop(r *record.Job, now time.Time) bool {
	isBetweenCrashes := f.afterCrashes != nil && now.Sub(millis(f.afterCrashes.ReadyAt)) < stableAfter
	return r.Failing || f.Tasks.Failing > 0 || isBetweenCrashes
}

// workflowTaskProblems returns the first problem of each reason among the live tasks of a workflow's internal jobs.
func (s *Finder) workflowTaskProblems(v *engine.View, workflow string) (all []api.Attention) {
	prefix, seen := api.PartKey(workflow, ""), map[api.AttentionReason]bool{}
	v.Jobs(prefix, func(r *record.Job) bool {
		task, ok := strings.CutPrefix(r.Key, prefix)
		if r.Workflow != workflow {
			return ok
		}
		f, now := s.FactsOf(v, r), time.Now()
		problems := slices.Concat(dependencyProblems(v, r, f, now), f.currentTaskProblems(v, now),
			s.endpointProblems(v, r, &f.endpoints))
		for _, a := range problems {
			if !seen[a.Reason] {
				seen[a.Reason], a.Message = true, task+": "+a.Message
				a.Diagnosis = diagnose.Within("task `"+task+"`", a.Diagnosis)
				all = append(all, a)
			}
		}
		return true
	})
	return all
}

// marathonProblems returns the problem that keeps a service from the routers that read Marathon's API.
func (s *Finder) marathonProblems(job string) []api.Attention {
	if s.MarathonProblem == nil {
		return nil
	}
	problem := s.MarathonProblem(job)
	if problem == "" {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionUnlisted, Message: Message("Marathon's API", problem),
		Diagnosis: api.Diagnosis{
			Cause:       diagnose.Detailed("The service has a problem in Marathon's API", problem),
			Consequence: "Routers that read that API may send it no traffic.",
			NextStep:    "Correct the job's labels or ports, or the scheduler setting `marathon.apps`.",
		}}}
}

func strandedProblems(v *engine.View, r *record.Job) []api.Attention {
	d, isStranded := v.Observed.Stranded[r.Key]
	if !isStranded || r.Paused {
		return nil
	}
	cause := strings.TrimSuffix(d.Cause, ".")
	return []api.Attention{{Reason: api.AttentionStranded, Message: Message("tasks could not restart", cause),
		Diagnosis: d}}
}

func autoscaleProblems(r *record.Job) []api.Attention {
	problem := r.Autoscaling.GetProblem()
	if problem == "" {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionAutoscaleFailing,
		Message: Message("autoscaling lacks data, and does not scale down", problem),
		Diagnosis: api.Diagnosis{
			Cause:       diagnose.Detailed("Autoscaling lacks data", problem),
			Consequence: "The service does not scale down.",
			NextStep:    "Repair the source of the signal, or correct the job's `autoscale`.",
			Command:     "perigee status " + r.Key,
		}}}
}

// OfDeploy returns the diagnosis of a deploy. It is zero unless the deploy has failed, is rolled back, or is paused by
// a failure.
func OfDeploy(v *engine.View, d *record.Deploy) api.Diagnosis {
	pausedBy := ""
	if r := v.Rollout(d.Job); r != nil && r.Deploy == d.Number {
		pausedBy = steps.PausedByFailure(r)
	}
	out := diagnose.WithoutExpiredTask(d, diagnose.OfDeploy(d, pausedBy), v.Task)
	if isUnfinishedRollback(v, d) {
		return withRepeatedRollback(out, d.Job)
	}
	return out
}

// deployProblems returns the failure of a job's newest deploy.
func deployProblems(v *engine.View, job *record.Job, f *Facts, now time.Time) []api.Attention {
	d, last := f.Latest, job.Intent
	outcome, reason := "", d.GetReason()
	switch d.GetState() {
	case record.DeployState_DEPLOY_STATE_FAILED:
		outcome = "failed"
	case record.DeployState_DEPLOY_STATE_ROLLED_BACK:
		// A later request that needed no deploy, such as a revert, accepts the spec that runs.
		isAccepted := last.GetAt() > d.CreatedAt && last.GetAt() >= d.EndedAt
		if !isAccepted && !d.WasEndedByPerson() && now.UnixMilli()-d.EndedAt < group.RollbackAttentionPeriod {
			outcome = "was rolled back"
		}
	case record.DeployState_DEPLOY_STATE_IN_PROGRESS:
		if r := v.Rollout(d.Job); r.IsPausedByFailure() {
			outcome, reason = "is paused after a failure", steps.PausedByFailure(r)
		}
	case record.DeployState_DEPLOY_STATE_SUCCEEDED, record.DeployState_DEPLOY_STATE_ROLLING_BACK,
		record.DeployState_DEPLOY_STATE_CANCELLED, record.DeployState_DEPLOY_STATE_SUPERSEDED:
	}
	if outcome == "" {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionDeployFailed, Deploy: d.Number, At: record.OptionalTime(d.EndedAt),
		Message:   Message(fmt.Sprintf("deploy %d %s", d.Number, outcome), reason),
		Diagnosis: diagnoseLatestDeploy(v, job, f, now)}}
}
