package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A workflow task with its own command has an internal batch job, its task job. This file deploys task jobs together
// with their workflow. A service has one for its update.before.

// rejectTaskJob returns an error if j is a task job, which changes only with its workflow.
func rejectTaskJob(j *job) *Error {
	if j.rec.Workflow == "" {
		return nil
	}
	return ErrorOf(admit.OwnedBy(j.rec.Key, j.rec.Workflow))
}

// taskJobDeploy returns a deploy of a task job, or nil if it is no longer stored.
func (s *state) taskJobDeploy(workflow *job, task string, number uint32) *deploy {
	if taskJob := s.jobByKey[api.PartKey(workflow.rec.Key, task)]; taskJob != nil {
		return taskJob.deploy(number)
	}
	return nil
}

// maxTaskJobNotes limits the message and links that a task job's deploy copies from its workflow's deploy, in bytes.
const maxTaskJobNotes = 1 << 10

// taskJobNotes returns the notes for the deploys of a workflow's tasks. Long notes are complete only in the workflow's
// deploy.
func taskJobNotes(n Notes) Notes {
	if len(n.Message)+sizeOf(n.Links)+len(n.Links)*entryOverhead <= maxTaskJobNotes {
		return n
	}
	return Notes{Author: n.Author, Message: clip(n.Message, maxTaskJobNotes/2)}
}

// deployTaskJobs deploys a workflow's task jobs, and records their deploy numbers in the workflow's deploy.
func (ds *deploys) deployTaskJobs(j *job, d *deploy, tasks []preparedUnit, op PutJob, actor string) {
	notes := taskJobNotes(op.Notes)
	for _, task := range tasks {
		ds.putUnit(task, nil, PutJob{Notes: notes}, actor)
		ds.linkTaskJob(j, d, task.Task, ds.jobByKey[task.Spec.Job])
	}
}

// restoreTaskJobs returns a workflow's task jobs to the specs that they had in its deploy source.
func (ds *deploys) restoreTaskJobs(j *job, d, source *deploy, notes Notes, actor string) {
	notes = taskJobNotes(notes)
	for _, name := range sortedKeys(source.rec.TaskDeploys) {
		to := ds.taskJobDeploy(j, name, source.rec.TaskDeploys[name])
		if to == nil {
			continue // runs fail this task, with a reason
		}
		taskJob := to.class.job
		if !to.runsLike(taskJob.target()) {
			ds.redeploy(taskJob, to, record.DeployKind_DEPLOY_KIND_ROLLBACK, notes, actor, &record.Rollout{})
		}
		ds.linkTaskJob(j, d, name, taskJob)
	}
}

func (ds *deploys) linkTaskJob(j *job, d *deploy, task string, taskJob *job) {
	taskJob.workflow = j
	if d.rec.TaskDeploys == nil {
		d.rec.TaskDeploys = map[string]uint32{}
	}
	d.rec.TaskDeploys[task] = taskJob.rec.Deploy
}

// pruneTaskJobs removes the task jobs that no deploy of their workflow uses any more.
func (ds *deploys) pruneTaskJobs(j *job) {
	for _, taskJob := range ds.taskJobsOf(j) {
		task := taskJob.taskName()
		if !slices.ContainsFunc(j.deploys, func(d *deploy) bool { return d.rec.TaskDeploys[task] != 0 }) &&
			!taskJob.rec.Removing {
			ds.jobs.removeJob(taskJob, "perigee")
		}
	}
}

// taskJobsOf returns a job's task jobs, sorted by key.
func (s *state) taskJobsOf(j *job) (all []*job) {
	if j.kind() != api.KindWorkflow {
		if taskJob := s.beforeJobOf(j); taskJob != nil {
			all = append(all, taskJob)
		}
		return all
	}
	for _, taskJob := range s.jobByKey {
		if taskJob.rec.Workflow == j.rec.Key {
			all = append(all, taskJob)
		}
	}
	slices.SortFunc(all, func(a, b *job) int { return cmp.Compare(a.rec.Key, b.rec.Key) })
	return all
}

// taskName returns the name of a task job's workflow task.
func (j *job) taskName() string {
	return strings.TrimPrefix(j.rec.Key, api.PartKey(j.rec.Workflow, ""))
}

// neededByWorkflow reports whether a kept deploy of the job's workflow needs one of its deploys.
func (j *job) neededByWorkflow(number uint32) bool {
	return j.workflow != nil && slices.ContainsFunc(j.workflow.deploys, func(d *deploy) bool {
		return d.rec.TaskDeploys[j.taskName()] == number
	})
}

// maxBreakageWarnings limits the warnings about workflows in one response.
const maxBreakageWarnings = 20

// breakageWarnings returns warnings about the others that a job's new spec, or its removal if spec is nil, would
// break. It names only workflows that the caller may see.
func (s *state) breakageWarnings(j *job, spec *api.Spec) (warnings []string) {
	warnings = s.listerWarnings(j, spec)
	for _, other := range s.dependents[j.rec.Key] {
		if other == j || other.rec.Removing {
			continue
		}
		for _, reason := range flow.Breakages(other.target().class.spec, j.rec.Key, spec) {
			warning := s.caller.Name(other.rec.Key) + " " + reason
			if slices.Contains(warnings, warning) {
				continue
			}
			if len(warnings) >= maxBreakageWarnings {
				return append(warnings, fmt.Sprintf("more workflows or tasks are affected than these %d",
					maxBreakageWarnings))
			}
			warnings = append(warnings, warning)
		}
	}
	return warnings
}
