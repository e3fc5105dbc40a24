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
			if f.detached() || w.State.Over() || awaitsResume(&w.Deploy) {
				return followStarted(ctx, o, c, w, f)
			}
			o.warn(w.Warnings...)
			return awaitBounce(ctx, o, c, &w.Deploy)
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

func awaitBounce(ctx context.Context, o *output, c *client.Client, started *api.Deploy) error {
	for d, err := range c.FollowDeploy(ctx, started.Job, started.Number) {
		if err != nil {
			return err
		}
		if !d.State.Over() && !isPausedOnFailure(d) {
			continue
		}
		if err := o.show(d, nil); err != nil {
			return err
		}
		return reportDeployOutcome(ctx, o, c, d, false, api.DeploySucceeded)
	}
	return failuref("the scheduler closed the stream before deploy %d ended", started.Number)
}
