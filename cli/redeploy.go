package cli

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
)

func redeployCommand(a *app) *cobra.Command {
	var r api.RedeployRequest
	var notes noteFlags
	var wait waitFlags
	c := &cobra.Command{
		Use: "redeploy JOB", Short: "Deploy a job's stored spec, with its tags resolved again",
		Args: cobra.ExactArgs(1),
		Long: `Deploys the images that a job's tags name now, also for sidecars, hooks and a workflow's
tasks. It needs no job file, and the job keeps its scale. If no tag has moved, it only checks
that the job's images and artifacts exist, and fails if one is gone.

Exit status: that of a deploy. If somebody else changes the job meanwhile, nothing happens,
and the status is 13.`,
		Example:           "  perigee redeploy web/prod/checkout",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			r.DeployNotes, err = notes.notes()
			if err != nil {
				return err
			}
			ctx, cancel := await.WithTimeout(cmd.Context(), wait.timeout)
			defer cancel()
			j, err := c.Job(ctx, args[0])
			if err != nil {
				return err
			}
			r.BasedOn = &j.IntentRevision // the request is repeated while images are copied to the mirror
			w, err := c.Redeploy(ctx, args[0], r, client.WriteOptions{})
			if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusPreconditionFailed {
				return &exit.Error{Code: exit.Superseded, Err: err}
			}
			if err != nil {
				return explainDeployConflict(a.output, err, "--replace")
			}
			if !w.Changed && hasLostSource(ctx, c, args[0]) {
				a.warn(w.Warnings...)
				return exit.Failf("no tag of %s has moved, so its image or artifact is still gone", args[0])
			}
			return followStarted(ctx, a.output, c, w, wait)
		}),
	}
	c.Flags().BoolVar(&r.Replace, "replace", false, "replace a deploy that is in progress, and use its spec")
	addUncheckedFlag(c, &r.Unchecked)
	notes.add(c)
	wait.add(c)
	return c
}

func hasLostSource(ctx context.Context, c *client.Client, job string) bool {
	j, err := c.Job(ctx, job)
	isLoss := func(a api.Attention) bool { return a.Reason == api.AttentionSourceGone }
	return err == nil && slices.ContainsFunc(j.Attention, isLoss)
}
