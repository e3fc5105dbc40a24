package cli

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// resumeAutoscaling ends a manual scale.
func resumeAutoscaling(
	ctx context.Context, o *output, c *client.Client, job string, precondition client.WriteOptions,
) error {
	w, err := c.ResumeAutoscaling(ctx, job, precondition)
	if err != nil {
		return err
	}
	return printWritten(o, w, fmt.Sprintf("%s is autoscaled again.", job),
		fmt.Sprintf("%s is already autoscaled.", job))
}

// printAutoscaling prints the state of a service's autoscaler. evaluation may be nil.
func printAutoscaling(o *output, j *api.Job, evaluation *api.AutoscaleEvaluation) {
	a := j.Autoscaling
	if a == nil {
		return
	}
	o.printf("It is autoscaled between %d and %d instances.\n", a.Min, a.Max)
	if a.ManualUntil != nil {
		o.printf("  A manual scale overrides that for %s more; `perigee scale %s auto` ends it.\n",
			preciseDuration(a.ManualUntil.Sub(o.now())), j.Job)
	}
	if evaluation != nil {
		o.printf("  Evaluated %s ago, for %d: %s.\n", o.since(&evaluation.At), evaluation.Instances, evaluation.Message)
	}
	if a.ScaledAt != nil {
		o.printf("  Scaled %s ago %s.\n", o.since(a.ScaledAt), a.Decision)
	}
	if a.Limit != "" {
		o.printf("  Limited by %s: %s.\n", a.Limit, a.LimitMessage)
	}
	if a.Problem != "" {
		o.printf("  It lacks data, and does not scale down: %s.\n", a.Problem)
	}
}
