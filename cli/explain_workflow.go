package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/client"
)

// maxRunsExplained is how many unfinished runs of a workflow to explain in each state, and maxTaskJobsExplained how
// many of their task jobs.
const maxRunsExplained, maxTaskJobsExplained = 3, 10

// explainWorkflow adds a workflow's unfinished runs and the problems of their task jobs, since a workflow has no Mesos
// tasks of its own.
func (e *explanation) explainWorkflow(ctx context.Context, c *client.Client) error {
	gaps, err := c.Gaps(ctx, e.Job.Job)
	if err != nil {
		return err
	}
	e.Gaps = gaps.Items
	var jobs []string
	for _, state := range []string{"active", "waiting"} {
		page, err := c.Runs(ctx, e.Job.Job, client.RunFilter{State: state, Limit: maxRunsExplained})
		if err != nil {
			return err
		}
		for _, r := range page.Items {
			w, err := c.WorkflowRun(ctx, r.Job, r.ID)
			if err != nil {
				return err
			}
			e.Runs = append(e.Runs, *w)
			for _, t := range w.Tasks {
				if t.State == "running" && !slices.Contains(jobs, t.Job) {
					jobs = append(jobs, t.Job)
				}
			}
		}
	}
	for _, job := range jobs {
		if len(e.TaskJobs) == maxTaskJobsExplained {
			break
		}
		taskJob, err := explainJob(ctx, c, job)
		if err != nil {
			return err
		}
		if taskJob.hasProblems() {
			taskJob.LastRun = nil // it may belong to another workflow run
			e.TaskJobs = append(e.TaskJobs, taskJob)
		}
	}
	if e.LastRun != nil && e.LastRun.EndedAt == nil {
		e.LastRun = nil // already listed in e.Runs
	}
	return nil
}

// printWorkflowExplanation prints the progress of a workflow's unfinished runs, its gaps, and the problems of its task
// jobs.
func printWorkflowExplanation(o *output, e *explanation) {
	for _, r := range e.Runs {
		o.printf("Run %s%s %s%s.\n", r.ID, prefixed(" for ", intervalLabel(r.Interval)), runStatePhrase(r.State),
			prefixed(": ", strings.TrimSuffix(r.Reason, ".")))
		count := 0
		for _, t := range r.Tasks {
			mayStart := t.State == "waiting" && t.ReadyAt != nil
			if t.State != "running" && t.State != "failed" && !mayStart {
				continue
			}
			if count++; count <= maxTasksExplained {
				o.printf("  %s %s%s\n", t.Name, o.state(t.State), prefixed(": ", workflowTaskNote(t)))
			}
		}
		if more := count - maxTasksExplained; more > 0 {
			o.printf("  %d more: `perigee workflow show %s/%s` lists them.\n", more, r.Job, r.ID)
		}
	}
	if more := e.Job.ActiveRuns + e.Job.WaitingRuns - len(e.Runs); more > 0 {
		o.printf("%d more have not ended: `perigee run list %s` lists them.\n", more, e.Job.Job)
	}
	printGaps(o, e.Job.Job, e.Gaps, maxGapsShown)
	for _, taskJob := range e.TaskJobs {
		o.println()
		printExplanation(o, taskJob)
	}
}
