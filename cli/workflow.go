package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func workflowCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "workflow", Short: "Run, inspect and repair workflows", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(workflowRunsCommand(a), workflowShowCommand(a), runCommand(a), workflowRerunCommand(a), workflowMarkCommand(a), backfillCommand(a),
		workflowCancelCommand(a), pauseCommand(a), resumeCommand(a))
	return c
}

func workflowShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show JOB[/RUN]", Short: "Show the tasks of a workflow's run, by default of the newest", Args: cobra.ExactArgs(1),
		Long: `Lists the tasks of a run in their order. WAITED is the time that a task could have started but had
to wait: for a pool, for its limit, or for a place on an agent.`,
		Example:           "  perigee workflow show growth/prod/report\n  perigee workflow show growth/prod/report/20260105T013000Z",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := chosenRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return a.show(r, func() { printWorkflowRun(a.output, r, definitionOf(cmd.Context(), c, r)) })
		}),
	}
}

// chosenRun returns the run in an argument, or the newest of a workflow.
func chosenRun(ctx context.Context, c *client.Client, arg string) (*api.WorkflowRun, error) {
	t, err := parseTarget(arg)
	switch {
	case err != nil:
		return nil, err
	case t.job == "" || t.rest != "" && !t.run():
		return nil, usage("%q is not a workflow or one of its runs: write it as JOB or JOB/RUN", arg)
	case t.run():
		return c.WorkflowRun(ctx, t.job, t.rest)
	}
	page, err := c.WorkflowRuns(ctx, t.job, "", 1)
	if err != nil {
		return nil, err
	}
	if len(page.Items) == 0 {
		return nil, notFound("%[1]s has no runs yet. `perigee run %[1]s` starts one", t.job)
	}
	return c.WorkflowRun(ctx, t.job, page.Items[0].ID) // lists have no values, and do not say why tasks have no agent
}

// definitionOf describes the deploy with whose definition a run began, and its commit.
func definitionOf(ctx context.Context, c *client.Client, r *api.WorkflowRun) string {
	text := fmt.Sprintf("of deploy %d", r.Deploy)
	d, err := c.Deploy(ctx, r.Job, r.Deploy)
	if err != nil {
		return text // no longer kept
	}
	return joined(": ", text, joined(", ", d.Message, d.Links["commit"]))
}

func printWorkflowRun(o *output, r *api.WorkflowRun, definition string) {
	facts := o.table()
	facts.fact("run", r.Job+"/"+r.ID)
	facts.fact("state", joined(": ", o.state(r.State), r.Reason))
	facts.fact("definition", definition)
	if i := r.Interval; i != nil {
		const layout = "2006-01-02 15:04"
		facts.fact("interval", fmt.Sprintf("%s to %s", i.Start.Local().Format(layout), i.End.Local().Format(layout)))
	}
	if r.StartedAt != nil {
		if waited := r.StartedAt.Sub(r.CreatedAt); waited >= time.Second {
			facts.fact("waited", span(waited)+" before it began")
		}
		facts.fact("took", o.took(r.StartedAt, r.EndedAt))
	}
	facts.print()
	section(o, r.Tasks, []string{"TASK", "STATE", "WAITED", "TOOK", "RUN", "NOTE"}, func(t api.TaskProgress) []string { return workflowTaskRow(o, t) })
}

// taskNote says what is to know about a workflow's task besides its state.
func taskNote(t api.TaskProgress) string {
	note := t.Reason
	if t.Items != nil {
		done := fmt.Sprintf("%d of %s done", t.Items.Finished(), plural(t.Items.Total, "item"))
		if n := t.Items.Failed; n > 0 {
			done = fmt.Sprintf("%d of %s failed", n, plural(t.Items.Total, "item"))
		}
		note = joined("; ", done, note)
	}
	if t.Earlier != "" {
		note = joined("; ", "in run "+t.Earlier, note)
	}
	return note
}

func workflowTaskRow(o *output, t api.TaskProgress) []string {
	waited := ""
	if t.ReadyAt != nil && t.StartedAt != nil && t.StartedAt.Sub(*t.ReadyAt) >= time.Second {
		waited = span(t.StartedAt.Sub(*t.ReadyAt))
	}
	run := ""
	if t.Run != "" {
		run = t.Job + "/" + t.Run
	}
	return []string{t.Name, o.state(t.State), waited, o.took(t.StartedAt, t.EndedAt), run, taskNote(t)}
}

func workflowMarkCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "mark JOB/RUN TASK [NAME=VALUE]…", Short: "Mark a task as succeeded, so that those after it run", Args: cobra.MinimumNArgs(2),
		Long: `Marks a task as succeeded, for example because you have done its work by hand. Name the values that
later tasks take from it. If the run has ended, a new one continues from there.`,
		Example:           "  perigee workflow mark growth/prod/report/20260105T013000Z extract rows=42",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := runTarget(args[0])
			if err != nil {
				return err
			}
			values, err := readPairs("value", "NAME=VALUE", args[2:])
			if err != nil {
				return err
			}
			w, err := c.SucceedTask(cmd.Context(), t.job, t.rest, args[1], api.TaskValues{Values: values}, client.WriteOptions{})
			if err != nil {
				return err
			}
			said := fmt.Sprintf("%s has succeeded.", args[1])
			if len(w.Runs) == 1 && w.Runs[0] != t.rest {
				said += fmt.Sprintf(" Run %s continues from there.", w.Runs[0])
			}
			return wrote(a.output, w, said, args[1]+" had succeeded already.")
		}),
	}
}

// runTarget parses the name of a run.
func runTarget(arg string) (target, error) {
	t, err := parseTarget(arg)
	if err == nil && !t.run() {
		err = usage("%q is not a run: write it as JOB/RUN", arg)
	}
	return t, err
}

func workflowCancelCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "cancel JOB/RUN", Short: "Cancel a run of a workflow, with its tasks", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := runTarget(args[0])
			if err != nil {
				return err
			}
			w, err := c.CancelRun(cmd.Context(), t.job, t.rest, client.WriteOptions{})
			if err != nil {
				return err
			}
			return wrote(a.output, w, "Run "+t.rest+" is cancelled.", "Run "+t.rest+" was cancelled already.")
		}),
	}
}
