package diagnose

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfRun returns why a run of a cron or batch job has failed. last is its last task, or nil if that is no longer kept.
func OfRun(r *record.Run, last *record.Task) api.Diagnosis {
	return cmp.Or(OfEnded(last), api.Diagnosis{Cause: Detailed("The run failed", r.Reason),
		NextStep: "Read the run's output, and fix the error.", Command: "perigee logs " + r.Job + "/" + r.Id})
}

// OfWorkflowRun returns why a workflow's run has failed, from the diagnoses of its failed tasks, which may be unknown.
func OfWorkflowRun(r *record.Run, tasks []api.Diagnosis) api.Diagnosis {
	d := api.Diagnosis{Cause: Detailed("The run failed", r.Reason),
		NextStep: "Fix the failed task, and rerun the workflow.",
		Command:  "perigee workflow show " + r.Job + "/" + r.Id}
	if r.TimedOut {
		d.Cause, d.NextStep = "The run took longer than its `timeout`.", "Find the slow task, or raise `timeout`."
		tasks = append([]api.Diagnosis{d}, tasks...)
	}
	return cmp.Or(Combine(tasks), d)
}

// OfChildRun returns why a task of a workflow has failed in a run of its own. last is as in OfRun.
func OfChildRun(task string, child *record.Run, last *record.Task) api.Diagnosis {
	return Within("task `"+task+"`", OfRun(child, last))
}

// OfResolvedTask returns why a task of a workflow's run has failed without a run of its own.
func OfResolvedTask(r *record.Run, t *record.ResolvedTask) api.Diagnosis {
	return api.Diagnosis{Cause: Detailed("Task `"+t.Task+"` failed", t.Reason),
		NextStep: "Fix the task, and rerun the workflow.", Command: "perigee workflow show " + r.Job + "/" + r.Id}
}

// RunFailed is the consequence of a run's failure. date is that of a workflow's run, or "".
func RunFailed(run, date string) string {
	if date != "" {
		return "The run for " + date + " failed."
	}
	return "Run `" + run + "` failed."
}

// KeepsFailing is the consequence of a crash loop.
const KeepsFailing = "Tasks keep failing, and restart after a growing delay."
