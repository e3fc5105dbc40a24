package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const cancelWorkflowHelp = `A cancelled run of a workflow stops its tasks, and starts no handlers (tasks with "when"). Its
teardowns still run, and the run ends after them. --skip-teardowns stops them too.`

func workflowCancelCommand(a *app) *cobra.Command {
	var skipTeardowns bool
	c := &cobra.Command{
		Use: "cancel JOB/RUN", Short: "Cancel a run of a workflow, with its tasks", Args: cobra.ExactArgs(1),
		Long:              cancelWorkflowHelp,
		Example:           "  perigee workflow cancel growth/prod/report/2026-01-04",
		ValidArgsFunction: completeJobs(a, api.KindWorkflow),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			t, err := runTarget(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			w, err := requestCancel(cmd.Context(), c, t, skipTeardowns)
			if err != nil {
				return err
			}
			return printWritten(a.output, w, "Run "+t.rest+" is cancelled. It ends when its tasks have stopped.",
				"Run "+t.rest+" was cancelled already.")
		}),
	}
	addSkipTeardownsFlag(c, &skipTeardowns)
	return c
}

func addSkipTeardownsFlag(c *cobra.Command, value *bool) {
	c.Flags().BoolVar(value, "skip-teardowns", false,
		"also stop the teardowns of a workflow's run, which may leave resources behind")
}

// requestCancel cancels a run.
func requestCancel(ctx context.Context, c *client.Client, run target, skipTeardowns bool) (*api.Written, error) {
	if skipTeardowns {
		return c.CancelRunSkippingTeardowns(ctx, run.job, run.rest, client.WriteOptions{})
	}
	return c.CancelRun(ctx, run.job, run.rest, client.WriteOptions{})
}
