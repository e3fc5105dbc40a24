package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// printWritten prints the result of a write to a job: changedMsg if it changed something, or else unchangedMsg.
func printWritten(o *output, w *api.Written, changedMsg, unchangedMsg string) error {
	return o.printResult(w, w.Changed, w.Warnings, changedMsg, unchangedMsg)
}

// checkJob returns an error if job is not the name of a job. If it names something else, such as a run,
// the error suggests the right command.
func checkJob(job string) error {
	_, _, _, err := api.ParseJobKey(job)
	if err == nil {
		return nil
	}
	if i := strings.LastIndexByte(job, '/'); i > 0 && i < len(job)-1 {
		if _, _, _, err := api.ParseJobKey(job[:i]); err == nil {
			return usageErrorf("%s is part of the job %s, not a job: `perigee task show %s` shows it",
				job, job[:i], job)
		}
	}
	if slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(job)) {
		return usageErrorf("%s is a file, not a job: `perigee deploy %s` deploys it", job, job)
	}
	return usageErrorf("%w", err)
}

func removeCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "remove JOB", Aliases: []string{"delete", "rm"}, Short: "Stop a job's tasks and delete the job",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			job, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := a.confirm(yes, fmt.Sprintf("Remove %s, a %s with %s on agents?",
				args[0], job.Kind, english.Count(placedTasks(job.Tasks), "task"))); err != nil {
				return err
			}
			w, err := c.RemoveJob(cmd.Context(), args[0], client.WriteOptions{IfMatch: &job.Revision})
			if err != nil {
				return err
			}
			return printWritten(a.output, w, args[0]+" is being removed, and will be gone once its tasks have stopped.",
				args[0]+" is already being removed.")
		}),
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return c
}

func killCommand(a *app) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "kill TASK|JOB/INSTANCE|JOB/RUN", Short: "Kill a task, which its job may replace, or cancel a run",
		Args: cobra.ExactArgs(1),
		Long: `Kills a task. A service starts another in its place immediately. If the task was started
by "perigee restart" and is not ready yet, killing it cancels the restart.

JOB/RUN cancels a run. If you name its TASK instead, the run is retried as its job allows.`,
		Example:           "  perigee kill web/devel/hello/0 --reason 'hangs'",
		ValidArgsFunction: completeFirst(a, taskNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := parseTarget(args[0])
			if err != nil {
				return err
			}
			if t.job != "" && t.rest == "" {
				return wholeJobError(cmd.Context(), c, t.job,
					"name one of its instances, JOB/0, or a task; `perigee pause JOB --tasks` stops all",
					"name one of its runs, or a task; `perigee run list JOB` lists them")
			}
			if t.isRun() {
				return cancelRun(cmd.Context(), a.output, c, t)
			}
			id, others := t.task, ""
			if id == "" {
				tasks, err := instanceTasks(cmd.Context(), c, t, false)
				if err != nil {
					return err
				}
				id = tasks[len(tasks)-1].ID
				for _, older := range tasks[:len(tasks)-1] {
					others += fmt.Sprintf(" The instance's older task %s is still %s.", older.ID, older.State)
				}
			}
			w, err := c.KillTask(cmd.Context(), id, reason, client.WriteOptions{})
			if err != nil {
				return err
			}
			return printWritten(a.output, w, "Task "+id+" is being killed."+others,
				"Task "+id+" is already being killed."+others)
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, stored with the task")
	return c
}
