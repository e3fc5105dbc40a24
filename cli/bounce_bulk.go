package cli

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// bulkBounce returns the bounce of several services, which prints only their outcomes.
func bulkBounce(c *client.Client, r api.BounceRequest, f waitFlags, yes bool) bulkChange {
	return bulkChange{verb: "Bounce", yes: yes, timeout: f.timeout, skip: whyNotBounce,
		apply: func(ctx context.Context, o *output, j *api.Job, precondition client.WriteOptions) error {
			w, err := c.Bounce(ctx, j.Job, r, precondition)
			if err != nil {
				return explainDeployConflict(o, err, fmt.Sprintf("`perigee cancel %s`", j.Job))
			}
			if f.detached() || w.Outcome.State.Over() {
				return followStarted(ctx, o, c, w, f)
			}
			o.warn(w.Warnings...)
			return awaitBounce(ctx, o, c, w)
		}}
}

func whyNotBounce(j *api.Job) string {
	switch {
	case j.Kind != api.KindService:
		return "not a service"
	case j.Paused, j.State == "removing":
		return j.State
	}
	return ""
}

func awaitBounce(ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy) error {
	if _, err := c.Await(ctx, w.Outcome, nil); err != nil {
		return err
	}
	var end *api.Deploy
	err := c.Outlast(ctx, func() (err error) {
		end, err = c.Deploy(ctx, w.Job, w.Number)
		return err
	})
	if err != nil {
		return err
	}
	end.Spec = nil
	if err := o.show(end, nil); err != nil {
		return err
	}
	return reportDeployOutcome(ctx, o, c, end, false, api.DeploySucceeded)
}
