package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func workflowCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "workflow", Short: "Run, inspect and repair workflows",
	}
	c.AddCommand(verb{
		use: "list [JOB...]", short: "List workflows", args: cobra.ArbitraryArgs,
		flags:  []string{"team", "stage", "name", "state", "attention", "label"},
		preset: map[string]string{"kind": string(api.KindWorkflow)},
	}.of(jobListCommand(a)))
	c.AddCommand(workflowGridCommand(a), workflowRemoveCommand(a),
		workflowShowCommand(a), runCommand(a), workflowRerunCommand(a),
		workflowMarkCommand(a), backfillCommand(a),
		workflowItemsCommand(a), gapsCommand(a), workflowCancelCommand(a), workflowPauseCommand(a), workflowResumeCommand(a))
	return c
}

func workflowPauseCommand(a *app) *cobra.Command {
	c := pauseCommand(a)
	c.Short, c.ValidArgsFunction = "Start no more runs or tasks of a workflow", completeJobs(a, api.KindWorkflow)
	c.Long = `For example, you pause a workflow while its task extract is running. extract runs to its end,
but the next task waits until 'perigee workflow resume'.

While a workflow is paused, no run begins, no task starts, and no failed task is retried.
Timeouts keep counting. Teardowns wait too, unless their run is cancelled or has timed out.
The missed intervals run after the pause only if the job field schedule.missed says so.` + bulkHelp
	c.Example = "  perigee workflow pause growth/prod/report --reason 'warehouse is being moved' --for 2h"
	return c
}

func workflowResumeCommand(a *app) *cobra.Command {
	c := resumeCommand(a)
	c.Short, c.ValidArgsFunction = "Resume a paused workflow", completeJobs(a, api.KindWorkflow)
	c.Long = `Resumes a paused workflow: its waiting tasks start, and new runs can begin. The intervals
that were due during the pause run only if the job field schedule.missed says so.` + bulkHelp
	c.Example = "  perigee workflow resume growth/prod/report"
	return c
}

func workflowRemoveCommand(a *app) *cobra.Command {
	c := jobRemoveCommand(a)
	c.Short, c.ValidArgsFunction = "Stop a workflow's tasks and delete it", completeJobs(a, api.KindWorkflow)
	remove := c.RunE
	c.RunE = a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
		job, err := c.Job(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if job.Kind != api.KindWorkflow {
			return exit.Usagef("%[1]s is not a workflow: `perigee job remove %[1]s` removes it", args[0])
		}
		return remove(cmd, args)
	})
	return c
}

func workflowShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show JOB[/RUN]", Short: "Show the tasks of a workflow's run, by default of the newest",
		Args: cobra.ExactArgs(1),
		Long: `Lists the tasks of a run in their order. WAITED is the time that a task could have started but had
to wait: for a pool, for its limit, or for capacity on an agent.

In all workflow commands and in logs, RUN is an ID or a date, which stands for the latest run with that date.`,
		Example: "  perigee workflow show growth/prod/report\n" +
			"  perigee workflow show growth/prod/report/20260105T013000Z",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := resolveWorkflowRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return a.show(r, func() { printWorkflowRun(a.output, r, describeDefinition(cmd.Context(), c, r)) })
		}),
	}
}

// describeDefinition describes the deploy whose workflow definition a run started with, and its commit.
func describeDefinition(ctx context.Context, c *client.Client, r *api.WorkflowRun) string {
	text := fmt.Sprintf("of deploy %d", r.Deploy)
	d, err := c.Deploy(ctx, r.Job, r.Deploy)
	if err != nil {
		return text // the deploy is no longer retained
	}
	return joinNonEmpty(": ", text, joinNonEmpty(", ", d.Message, d.Links["commit"]))
}

func printWorkflowRun(o *output, r *api.WorkflowRun, definition string) {
	facts := o.table()
	facts.addField("run", r.Job+"/"+r.ID)
	facts.addField("state", joinNonEmpty(": ", o.state(r.State), r.Reason))
	facts.addField("definition", definition)
	facts.addField("continues", r.RerunOf)
	if i := r.Interval; i != nil {
		facts.addField("date", i.Date)
		facts.addField("interval", i.Describe())
	}
	if r.StartedAt != nil {
		if waited := r.StartedAt.Sub(r.CreatedAt); waited >= time.Second {
			facts.addField("waited", preciseDuration(waited)+" before it began")
		}
		facts.addField("took", o.elapsed(r.StartedAt, r.EndedAt))
	}
	facts.print()
	printSection(o, r.Tasks, []string{"TASK", "STATE", "WAITED", "TOOK", "RUN", "NOTE"},
		func(t api.TaskProgress) []string { return workflowTaskRow(o, t) })
	if hint := failureLogsHint(r); hint != "" {
		o.printf("\n%s.\n", hint)
	}
	printTeardownRepairs(o, r)
}

// printTeardownRepairs prints the commands that resolve the unsuccessful teardowns of a finished run.
func printTeardownRepairs(o *output, r *api.WorkflowRun) {
	for _, t := range r.Tasks {
		if t.Repair == nil {
			continue
		}
		o.printf("\nResources that the teardown %s removes may remain.\n", t.Name)
		if t.Repair.Retry != "" {
			o.printf("  To retry it:               %s\n", t.Repair.Retry)
		} else {
			o.println("  It cannot be retried in this run, so remove them by hand.")
		}
		if t.Repair.Mark != "" {
			o.printf("  After cleaning up by hand: %s\n", t.Repair.Mark)
		}
	}
}

// workflowTaskNote returns the NOTE column of a workflow task: what it undoes, who marked it, the run it was kept from,
// the progress of its items, and its reason.
func workflowTaskNote(t api.TaskProgress) string {
	items, kept := "", ""
	if t.Items != nil {
		items = fmt.Sprintf("%d of %s done", t.Items.Succeeded, english.Count(t.Items.Total, "item"))
		if n := t.Items.Failed; n > 0 {
			var labels []string
			for _, item := range t.FailedItems {
				labels = append(labels, api.ItemLabel(t.Name, item.Name))
			}
			if len(labels) > 0 && n > len(labels) {
				labels = append(labels, "…")
			}
			items = fmt.Sprintf("%d of %s failed%s",
				n, english.Count(t.Items.Total, "item"), prefixed(": ", strings.Join(labels, ", ")))
		}
	}
	if t.KeptItems > 0 {
		kept = fmt.Sprintf("%d kept", t.KeptItems)
	}
	return joinNonEmpty("; ", prefixed("undoes ", strings.Join(t.Undoes, ", ")), prefixed("marked by ", t.MarkedBy),
		prefixed("in run ", t.Earlier), items, kept, t.Reason)
}

func workflowTaskRow(o *output, t api.TaskProgress) []string {
	waited := ""
	if t.ReadyAt != nil && t.StartedAt != nil && t.StartedAt.Sub(*t.ReadyAt) >= time.Second {
		waited = preciseDuration(t.StartedAt.Sub(*t.ReadyAt))
	}
	run := ""
	if t.Run != "" {
		run = t.Job + "/" + t.Run
	}
	return []string{t.Name, o.state(t.State), waited, o.elapsed(t.StartedAt, t.EndedAt), run, workflowTaskNote(t)}
}

func workflowItemsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "items JOB[/RUN] TASK", Short: "List the items of a mapped task, failures first", Args: cobra.ExactArgs(2),
		Example:           "  perigee workflow items growth/prod/report/2026-01-04 transform",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := resolveWorkflowRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			run, task := r.ID, args[1]
			if i := slices.IndexFunc(r.Tasks, func(t api.TaskProgress) bool { return t.Name == task }); i >= 0 &&
				r.Tasks[i].Earlier != "" {
				run = r.Tasks[i].Earlier
				a.notice("%s ran in run %s", task, run)
			}
			items, err := allItems(cmd.Context(), c, r.Job, run, task)
			if err != nil {
				return err
			}
			emptyMsg := fmt.Sprintf("%s has no items in run %s.", task, run)
			return list(a.output, items, emptyMsg, []string{"#", "ITEM", "STATE", "TOOK", "RUN", "NOTE"},
				func(item api.ItemProgress) []string {
					return []string{fmt.Sprint(item.Number), item.Name, a.state(item.State),
						a.elapsed(item.StartedAt, item.EndedAt), item.Run,
						joinNonEmpty("; ", prefixed("kept from run ", item.Earlier), item.Reason)}
				})
		}),
	}
}

func workflowMarkCommand(a *app) *cobra.Command {
	var request api.TaskValues
	mark := &cobra.Command{
		Use: "mark JOB/RUN TASK [NAME=VALUE]…", Short: "Mark a task as succeeded, so that downstream tasks run",
		Args: cobra.MinimumNArgs(2),
		Long: `Marks a task as succeeded, for example because you have done its work by hand. Name the values that
later tasks take from it. If the run has ended, a new one continues from there, and further marks
apply to that one. Other failed tasks are not retried: mark them too, or rerun.

If a teardown or a task with when: ended has run after results that the later tasks need, the
command fails and names it, until --after-cleanup says keep or repeat.`,
		Example:           "  perigee workflow mark growth/prod/report/20260105T013000Z extract rows=42",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := runTarget(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			request.Values, err = parsePairs("value", "NAME=VALUE", args[2:])
			if err != nil {
				return err
			}
			w, err := c.SucceedTask(cmd.Context(), t.job, t.rest, args[1], request, client.WriteOptions{})
			if err != nil {
				return err
			}
			message := fmt.Sprintf("%s has succeeded.", args[1])
			if len(w.Runs) == 1 && w.Runs[0] != t.rest {
				message += fmt.Sprintf(" Run %s continues from there.", w.Runs[0])
				if r, err := c.Run(cmd.Context(), t.job, w.Runs[0]); err == nil &&
					r.State == "waiting" && r.Reason != "" {
					message += " It " + r.Reason + "."
				}
			}
			return printWritten(a.output, w, message, args[1]+" had succeeded already.")
		}),
	}
	addAfterCleanupFlag(mark, &request.AfterCleanup)
	return mark
}
