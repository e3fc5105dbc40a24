package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
)

func killCommand(a *app) *cobra.Command {
	var reason string
	var grace time.Duration
	c := &cobra.Command{
		Use: "kill TASK|JOB/INSTANCE|JOB/RUN", Short: "Kill a task, which its job may replace, or cancel a run",
		Args: cobra.ExactArgs(1),
		Long: `Kills a task. A service starts another in its place immediately. If the task was started
by "perigee restart" and is not ready yet, killing it cancels the restart.

--grace cuts the stop short, even if it has begun. With it, JOB/INSTANCE means the
instance's stopping task, if there is one.

JOB/RUN cancels a run. If you name its TASK instead, the run is retried as its job allows.`,
		Example: "  perigee kill web/devel/hello/0 --reason 'hangs'\n" +
			"  perigee kill web/devel/hello/0 --grace 0s",
		ValidArgsFunction: completeFirst(a, taskNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := resolveRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if t.job != "" && t.rest == "" {
				return wholeJobError(cmd.Context(), c, t.job,
					"name one of its instances, JOB/0, or a task; `perigee pause JOB --tasks` stops all",
					"name one of its runs, or a task; `perigee run list JOB` lists them")
			}
			hasGrace := cmd.Flags().Changed("grace")
			if t.isRun() && hasGrace {
				return exit.Usagef("--grace is for a task: cancel the run first, and then name its task, "+
					"which `perigee task show %s` shows", args[0])
			}
			if t.isRun() {
				return cancelRun(cmd.Context(), a.output, c, t, false)
			}
			id, others := t.task, ""
			if id == "" {
				tasks, err := instanceTasks(cmd.Context(), c, t, false)
				if err != nil {
					return err
				}
				id, others = taskToKill(tasks, hasGrace)
			}
			if hasGrace {
				w, err := c.KillTaskWithin(cmd.Context(), id, reason, grace, client.WriteOptions{})
				if err != nil {
					return err
				}
				message := fmt.Sprintf("Task %s is being killed, and has at most %s to exit.", id, api.Duration(grace))
				return printWritten(a.output, w, message+others, message+others)
			}
			w, err := c.KillTask(cmd.Context(), id, reason, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWritten(a.output, w, "Task "+id+" is being killed."+others,
				"Task "+id+" is already being killed. `perigee kill "+id+" --grace 0s` ends it now."+others)
		}),
	}
	confirm.AddFlag(c, new(bool), "accepted as by other commands; kill never asks")
	c.Flags().StringVar(&reason, "reason", "", "reason, stored with the task")
	durationVar(c, &grace, "grace", 0, "skip stop.drain, and leave the task at most this long to exit")
	return c
}

// taskToKill chooses among the live tasks of an instance, which are oldest first, and describes the older ones.
func taskToKill(tasks []api.Task, prefersStopping bool) (id, others string) {
	chosen := slices.IndexFunc(tasks, func(t api.Task) bool { return t.Stopping != "" })
	if chosen < 0 || !prefersStopping {
		chosen = len(tasks) - 1
	}
	for _, older := range tasks[:chosen] {
		others += fmt.Sprintf(" The instance's older task %s is still %s.", older.ID, older.State)
	}
	return tasks[chosen].ID, others
}
