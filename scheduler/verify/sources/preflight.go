package sources

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// maxPreflightChecks is the number of concurrent checks of one preflight.
const maxPreflightChecks = 16

// Preflight returns the images, or the artifacts, of a deploy that a new task probably could not download.
func (c *Checker) Preflight(ctx context.Context, request core.Preflight) []preflight.Failure {
	v := c.engine.View()
	d := v.Deploy(request.Job, request.Number)
	parsed := c.prober.Specs.Get(d)
	if parsed == nil {
		return nil
	}
	if request.System == preflight.Artifacts {
		return c.findFailures(ctx, v, d.Job, artifactsOf(&parsed.Spec), probe.Full)
	}
	images := imagesOf(&parsed.Spec, d.Image)
	if len(images) > 1 { // a wait for one image must not use up the pulls of the others
		if failures := c.findFailures(ctx, v, d.Job, images, probe.Light); len(failures) > 0 {
			return failures
		}
	}
	return c.findFailures(ctx, v, d.Job, images, probe.Full)
}

// findFailures bypasses the queue, since core limits how often it asks.
func (c *Checker) findFailures(
	ctx context.Context, v *engine.View, job string, all []source, depth probe.Depth,
) (failures []preflight.Failure) {
	targets, results := make([]target, len(all)), make([]probe.Result, len(all))
	var checks errgroup.Group
	checks.SetLimit(maxPreflightChecks)
	for i, s := range all {
		targets[i] = c.prober.targetOf(v, job, s)
		checks.Go(func() error {
			results[i] = c.prober.probe(ctx, v, targets[i], depth)
			return nil
		})
	}
	_ = checks.Wait() // each check has its own result

	owner := v.Job(job)
	if workflow := owner.GetWorkflow(); workflow != "" {
		owner = v.Job(workflow)
	}
	for i, t := range targets {
		r := results[i]
		wasReadable := c.queue.note(t, r)
		hasSucceeded := t.isImage() || wasReadable || resolve.HasRead(owner, t.location) // an image, when it was pinned
		if r.Outcome.HoldsStop(hasSucceeded) {
			failures = append(failures, preflight.Failure{
				Problem: fmt.Sprintf("%s %s", t.source, r.Detail), Digest: t.digest, IsFault: r.Outcome.IsFault(),
			})
		}
	}
	return failures
}
