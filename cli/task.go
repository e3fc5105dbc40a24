package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func taskNoun(a *app) *cobra.Command {
	return noun("task", "List and show tasks", taskListCommand(a), taskShowCommand(a))
}

func taskShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show TASK|JOB/INSTANCE|JOB/RUN", Short: "Show a task with its timeline", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(a, taskNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			id := t.task
			switch _, instance := t.instance(); {
			case instance:
				task, err := instanceTask(cmd.Context(), c, t, true)
				if err != nil {
					return err
				}
				id = task.ID
			case t.isRun():
				run, err := c.Run(cmd.Context(), t.job, t.rest)
				if err != nil {
					return err
				}
				if id = run.Task; id == "" {
					return exit.NotFoundf("run %s of %s has no task: it %s", run.ID, t.job, runStatePhrase(run.State))
				}
			case id == "":
				return wholeJobError(cmd.Context(), c, t.job,
					"name one of its instances, JOB/0, or a task; `perigee task list JOB` lists them",
					"name one of its runs, or a task; `perigee run list JOB` lists them")
			}
			task, err := c.Task(cmd.Context(), id)
			if err != nil {
				return err
			}
			var used []api.ProcessUsage
			if len(task.Processes) > 0 && task.EndedAt == nil && !a.isJSON() {
				// On error, show the task without usage.
				if u, err := c.Usage(cmd.Context(), client.UsageFilter{Task: task.ID}); err == nil && len(u.Items) > 0 {
					used = u.Items[0].Processes
				}
			}
			return a.show(task, func() { printTask(a.output, task, used) })
		}),
	}
}

func printTask(o *output, t *api.Task, used []api.ProcessUsage) {
	o.printf("%s  %s\n", o.paint(bold, t.ID), o.state(t.State))
	facts := o.table()
	facts.addField("runs", fmt.Sprintf("%s, deploy %d, %s", targetName(t), t.Deploy, attemptPhrase(t)))
	facts.addField("host", t.Host)
	facts.addField("containerizer", string(t.Containerizer))
	facts.addField("executor", t.Executor.String())
	facts.addField("ports", formatPairs(t.Ports))
	if t.Instance != nil && t.EndedAt == nil {
		facts.addField("ready", yesOrNo(t.Ready))
	}
	if t.Healthy != nil {
		facts.addField("healthy", yesOrNo(*t.Healthy)+", by the last check")
	}
	facts.addField("last check", cmp.Or(t.CheckFailure(), t.Check, t.ReadyCheck))
	if t.ExitCode != nil {
		facts.addField("exit code", fmt.Sprint(*t.ExitCode))
	}
	facts.addField("stopping", t.Stopping)
	if t.Pending != nil {
		facts.addField("waits", t.Pending.Summary)
	}
	facts.addField("ran for", o.elapsed(t.RunningAt, t.EndedAt))
	facts.addField("memory", joinNonEmpty(" of ", memoryUsed(t), memoryRequested(t)))
	facts.addField("cpus", joinNonEmpty(" of ", cpusUsed(t), cpusRequested(t)))
	facts.addField("message", t.Message)
	facts.addField("reason", t.Reason)
	facts.addField("sandbox", t.Sandbox)
	facts.print()
	o.println()
	if len(t.Processes) > 0 {
		printProcesses(o, t, used)
		o.println()
	}
	history := o.table()
	for i, m := range t.Timeline {
		after := ""
		if i > 0 {
			after = "+" + o.elapsed(&t.Timeline[i-1].At, &m.At)
		}
		reason := ""
		if m.Reason != "" {
			reason = "(" + m.Reason + ")"
		}
		history.Add(o.clock(m.At), after, o.state(m.State), joinNonEmpty(" ", m.Message, reason))
	}
	history.print()
	printStartup(o, t)
}

func printStartup(o *output, t *api.Task) {
	if len(t.Startup) == 0 {
		return
	}
	o.println()
	printList(o, t.Startup, "", []string{"STARTUP", "TOOK", "DETAIL"}, func(p api.StartupPart) []string {
		took := p.Duration.String()
		if p.Unfinished && t.EndedAt == nil {
			took += " so far"
		} else if p.Unfinished {
			took += ", until it ended"
		}
		return []string{p.Name, took, p.Detail}
	})
}
