package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
)

const noHistoryFormat = "No matching %s in history."

func pastTasksCommand(a *app) *cobra.Command {
	p := new(historyFlags)
	c := &cobra.Command{Use: "list", Short: "List finished tasks"}
	c.Flags().StringVar(&p.f.Agent, "agent", "", "only on this agent (host or ID)")
	c.Flags().StringVar(&p.states, "state", "",
		"only these states, separated by commas: finished, failed, killed, lost")
	c.Flags().StringVar(&p.f.Text, "text", "", "only with all of these words in the error")
	c.Flags().StringVar(&p.f.Run, "run", "", "only this run of the job in --job")
	return historyListCommand(a, c, p, (*client.Client).PastTasks, func(
		o *output, tasks paging.List[api.Task],
	) error {
		return listPart(o, tasks, fmt.Sprintf(noHistoryFormat, "task"), []string{"TASK", "OF", "STATE", "HOST", "BEGAN",
			"ENDED", "TOOK", "MEMORY", "OF", "CPUS", "OF", "WHY"}, func(t api.Task) []string {
			began := cmp.Or(t.LaunchedAt, &t.CreatedAt)
			return []string{
				t.ID, targetName(&t), o.state(t.State), t.Host, o.clock(*began), o.optionalClock(t.EndedAt),
				o.elapsed(began, t.EndedAt), memoryUsed(&t), memoryRequested(&t), cpusUsed(&t),
				cpusRequested(&t), t.Message,
			}
		})
	})
}

func pastRunsCommand(a *app) *cobra.Command {
	p := new(historyFlags)
	c := &cobra.Command{Use: "list", Short: "List finished runs"}
	c.Flags().StringVar(&p.states, "state", "",
		"only these states, separated by commas: succeeded, failed, cancelled, skipped, missed")
	c.Flags().StringArrayVar(&p.parameters, "param", nil, "only with this parameter, as NAME=VALUE; may be repeated")
	c.Flags().StringVar(&p.f.Text, "text", "", "only with all of these words in the error")
	c.Flags().StringVar(&p.f.ActorPart, "by", "", "only started by this user, or a part of the name")
	c.Flags().StringVar(&p.f.Group, "group", "", "only runs in this group")
	return historyListCommand(a, c, p, (*client.Client).PastRuns, func(
		o *output, runs paging.List[api.Run],
	) error {
		header := []string{"RUN", "STATE", "DEPLOY", "ATTEMPTS", "BEGAN", "ENDED", "TOOK", "BY", "PARAMETERS"}
		sized := slices.ContainsFunc(runs.Items, func(r api.Run) bool { return r.Resources != nil })
		if sized {
			header = append(header, "RESOURCES")
		}
		return listPart(o, runs, fmt.Sprintf(noHistoryFormat, "run"), append(header, "WHY"), func(r api.Run) []string {
			row := []string{r.Job + "/" + r.ID, o.state(r.State), fmt.Sprint(r.Deploy), fmt.Sprint(r.Attempts),
				o.clock(r.CreatedAt), o.optionalClock(r.EndedAt),
				o.elapsed(r.StartedAt, r.EndedAt), r.RequestedBy, formatPairs(r.Parameters)}
			if sized {
				row = append(row, r.Resources.String())
			}
			return append(row, r.Reason)
		})
	})
}

func pastDeploysCommand(a *app) *cobra.Command {
	p := new(historyFlags)
	c := &cobra.Command{Use: "list", Short: "List finished deploys"}
	c.Flags().StringVar(&p.states, "state", "",
		"only these states, separated by commas: succeeded, failed, superseded, rolled_back, cancelled")
	c.Flags().StringVar(&p.f.Text, "text", "", "only with all of these words in the message or reason")
	c.Flags().StringVar(&p.f.ActorPart, "by", "", "only by this author, or a part of the name")
	return historyListCommand(a, c, p, (*client.Client).PastDeploys, func(
		o *output, deploys paging.List[api.Deploy],
	) error {
		return listPart(o, deploys, fmt.Sprintf(noHistoryFormat, "deploy"),
			[]string{"JOB", "DEPLOY", "STATE", "KIND", "BY", "BEGAN", "ENDED", "MESSAGE"}, func(d api.Deploy) []string {
				return []string{d.Job, fmt.Sprint(d.Number), o.state(string(d.State)), deployKind(&d), d.Author,
					o.clock(d.CreatedAt), o.optionalClock(d.EndedAt),
					joinNonEmpty("; ", d.Message, d.Reason)}
			})
	})
}

func pastEventsCommand(a *app) *cobra.Command {
	p := new(historyFlags)
	c := &cobra.Command{Use: "list", Short: "List past events"}
	c.Flags().StringVar(&p.types, "type", "", "only event types that match patterns, such as deploy.*,task.failed")
	c.Flags().StringVar(&p.f.Agent, "agent", "", "only about this agent (host or ID)")
	c.Flags().StringVar(&p.f.ActorPart, "by", "", "only caused by this user, or a part of the name")
	c.Flags().StringVar(&p.f.Task, "task", "", "only about this task")
	c.Flags().StringVar(&p.f.Run, "run", "", "only about this run")
	c.Flags().StringVar(&p.f.Object, "object", "", "only about the webhook, token or deploy group with this ID")
	return historyListCommand(a, c, p, (*client.Client).PastEvents, func(
		o *output, events paging.List[api.Event],
	) error {
		return printEvents(o, events, fmt.Sprintf(noHistoryFormat, "event"))
	})
}

func pastTaskCommand(a *app) *cobra.Command {
	return &cobra.Command{Use: "show TASK", Short: "Show a finished task with its timeline", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			task, err := c.PastTask(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.show(task, func() { printTask(a.output, task, nil) })
		})}
}

func pastRunCommand(a *app) *cobra.Command {
	return &cobra.Command{Use: "show JOB/RUN", Short: "Show a finished run and its tasks", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			if t.rest == "" {
				return exit.Usagef("%s is not a run: write it as team/stage/name/RUN", args[0])
			}
			run, err := c.PastRun(cmd.Context(), t.job, t.rest)
			if err != nil {
				return err
			}
			var tasks paging.List[api.Task]
			if !a.isJSON() {
				f := api.HistoryFilter{Job: run.Job, Run: run.ID}
				tasks, err = fetchHistory(cmd.Context(), a.output, c, f, paging.NoLimit, (*client.Client).PastTasks)
				if err != nil {
					return err
				}
			}
			return a.showPart(run, tasks.Extent, func() { printPastRun(a.output, run, tasks.Items) })
		})}
}

func printPastRun(o *output, r *api.Run, tasks []api.Task) {
	o.printf("%s  %s\n", o.paint(bold, r.Job+"/"+r.ID), o.state(r.State))
	facts := o.table()
	facts.addField("deploy", fmt.Sprint(r.Deploy))
	facts.addField("by", r.RequestedBy)
	facts.addField("parameters", formatPairs(r.Parameters))
	facts.addField("resources", r.Resources.String())
	facts.addField("env", formatPairs(r.Env))
	facts.addField("group", r.Group)
	facts.addField("began", o.clock(r.CreatedAt))
	facts.addField("ended", o.optionalClock(r.EndedAt))
	facts.addField("why", r.Reason)
	facts.print()
	printSection(o, tasks, []string{"TASK", "ATTEMPT", "STATE", "HOST", "ENDED", "MEMORY", "OF", "CPUS", "OF", "WHY"},
		func(t api.Task) []string {
			return []string{
				t.ID, fmt.Sprint(t.Attempt), o.state(t.State), t.Host, o.optionalClock(t.EndedAt), memoryUsed(&t),
				memoryRequested(&t), cpusUsed(&t), cpusRequested(&t), t.Message,
			}
		})
}

func pastDeployCommand(a *app) *cobra.Command {
	return &cobra.Command{Use: "show JOB NUMBER", Short: "Show a finished deploy with its spec",
		Args: cobra.ExactArgs(2),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			number, err := deployNumber(args[1:])
			if err != nil {
				return err
			}
			d, err := c.PastDeploy(cmd.Context(), args[0], number)
			if err != nil {
				return err
			}
			if err := a.show(d, func() { printPastDeploy(a.output, d) }); err != nil || a.isJSON() || d.Spec == nil {
				return err
			}
			return a.printJSON(d.Spec)
		})}
}

func printPastDeploy(o *output, d *api.Deploy) {
	o.printf("%s  %s\n", o.paint(bold, fmt.Sprintf("Deploy %d of %s", d.Number, d.Job)), o.state(string(d.State)))
	facts := o.table()
	facts.addField("kind", deployKind(d))
	facts.addField("by", d.Author)
	facts.addField("message", d.Message)
	facts.addField("why", d.Reason)
	facts.addField("began", o.clock(d.CreatedAt))
	facts.addField("ended", o.optionalClock(d.EndedAt))
	facts.addField("links", formatPairs(d.Links))
	addVariableFields(facts, "variable", d)
	facts.addField("digest", d.Digest)
	facts.print()
	o.println()
	if d.Spec == nil {
		o.println("Its spec is no longer kept.")
	}
}

func pastEventCommand(a *app) *cobra.Command {
	return &cobra.Command{Use: "show ID", Short: "Show an event as JSON", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			format := a.format
			a.format = "json" // the only supported format; the client then sanitizes neither the event nor errors
			err := a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
				e, err := c.PastEvent(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return a.printJSON(e)
			})(cmd, args)
			a.format = format
			if err == nil || a.isJSON() {
				return err
			}
			return &exit.Error{Code: exitCode(err), Err: errors.New(plain.Line(explainError(err)))}
		}}
}
