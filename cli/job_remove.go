package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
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
			return exit.Usagef("%s is part of the job %s, not a job: `perigee task show %s` shows it",
				job, job[:i], job)
		}
	}
	if slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(job)) {
		return exit.Usagef("%s is a file, not a job: `perigee deploy %s` deploys it", job, job)
	}
	return exit.Usagef("%w", err)
}

func jobRemoveCommand(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: "remove JOB", Short: "Stop a job's tasks and delete the job",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			job, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			precondition := client.WriteOptions{IfMatch: &job.Revision}
			if !yes {
				question := fmt.Sprintf("Remove %s, a %s with %s on agents?",
					args[0], job.Kind, english.Count(placedTasks(job.Tasks), "task"))
				if precondition, err = a.confirmJob(cmd.Context(), c, job, question); err != nil {
					return err
				}
			}
			w, err := c.RemoveJob(cmd.Context(), args[0], precondition)
			if err != nil {
				return err
			}
			return printWritten(a.output, w, args[0]+" is being removed, and will be gone once its tasks have stopped.",
				args[0]+" is already being removed.")
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}
