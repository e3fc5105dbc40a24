package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// followScaled reports a request that scaled or resumed a job without a deploy. Unless the user does not want to wait,
// it first waits for the instances.
func (d *submission) followScaled(ctx context.Context, w *api.WrittenDeploy) error {
	o, wait := d.output, d.flags.wait
	message := "Only the number of instances differs: JOB is scaled to " + english.Count(w.Instances, "instance") +
		", without a deploy"
	if !w.Changed {
		message = "JOB already has this spec"
	} else if d.flags.resume {
		message = "JOB already has this spec, and is resumed without a deploy"
	}
	if wait.detached() || d.manifest.Jobs[0].Spec.Kind != api.KindService {
		message += ". `perigee status JOB` shows the progress."
		return printDeployResult(o, w, message, message)
	}
	o.warn(w.Warnings...)
	watch := scaleWatch{
		output: o, client: d.client, job: w.Job, instances: w.Instances, timeout: wait.timeout, asDeploy: true,
	}
	job, err := watch.run(ctx)
	if err != nil {
		return err
	}
	if s := job.Scaling; s != nil && s.Reason != "" && !slices.Contains(w.Warnings, s.Reason) {
		o.warn(s.Reason)
	}
	w.Updated, w.Instances = job.Tasks.Ready, job.Instances
	message = strings.Replace(message, "JOB", w.Job, 1)
	return o.show(w, func() { o.printf("%s; %d of %d ready.\n", message, w.Updated, w.Instances) })
}

// scaledMembers returns the services that a finished group has scaled without a deploy. The group does not list them,
// but they are the members without a deploy that changed while it was in progress.
func scaledMembers(ctx context.Context, c *client.Client, g *api.DeployGroup) ([]*api.Job, error) {
	var scaled []*api.Job
	for _, m := range g.Members {
		if m.Deploy != 0 || m.SupersededBy != "" || g.EndedAt == nil {
			continue
		}
		job, err := c.Job(ctx, m.Job)
		switch {
		case isNotFound(err):
		case err != nil:
			return nil, fmt.Errorf("check whether group %s has scaled %s: %w", g.ID, m.Job, err)
		case job.Kind == api.KindService && !job.UpdatedAt.Before(g.CreatedAt) && !job.UpdatedAt.After(*g.EndedAt):
			scaled = append(scaled, job)
		}
	}
	return scaled, nil
}

// awaitScaledMembers waits until the services that a group has scaled have no surplus tasks.
func awaitScaledMembers(
	ctx context.Context, o *output, c *client.Client, g *api.DeployGroup, timeout time.Duration,
) error {
	scaled, err := scaledMembers(ctx, c, g)
	if err != nil {
		return err
	}
	for _, job := range scaled {
		watch := scaleWatch{
			output: o, client: c, job: job.Job, instances: job.Instances, timeout: timeout, asDeploy: true,
		}
		if _, err := watch.run(ctx); err != nil {
			return fmt.Errorf("%w\nthe jobs of group %s are not rolled back", err, g.ID)
		}
	}
	return nil
}
