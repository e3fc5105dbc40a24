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
			return awaitQuietly(ctx, o, c, w, api.DeploySucceeded)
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
