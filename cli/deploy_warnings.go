package cli

import (
	"context"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/config"
)

// jobText is a text about a job, such as a warning. job is "" if no other job is deployed with it.
type jobText struct{ job, text string }

// fetchPlanWarnings returns the warnings that `perigee plan` would show. It fails only if no scheduler responds: for
// any other error, the deploy's own response decides. A timeout keeps a slow plan from using up the deploy's time.
func fetchPlanWarnings(
	ctx context.Context, c *client.Client, m *config.Manifest, timeout time.Duration,
) (warnings []jobText, err error) {
	ctx, cancel := await.WithTimeout(ctx, timeout)
	defer cancel()
	plans, err := fetchPlans(ctx, c, m)
	switch {
	case err != nil && ctx.Err() == nil && isUnreachable(err):
		return nil, err
	case err != nil:
		return []jobText{{text: "the warnings of `perigee plan` are missing: " + err.Error()}}, nil
	}
	for _, p := range plans {
		job := p.Job
		if len(plans) == 1 {
			job = ""
		}
		for _, text := range p.Warnings {
			warnings = append(warnings, jobText{job, text})
		}
	}
	return warnings, nil
}

// withPlanWarnings adds the warnings of the plan that a response lacks.
func (d *submission) withPlanWarnings(response []string) []string {
	all := slices.Clone(response)
	for _, w := range d.planWarnings {
		line := joinNonEmpty(": ", w.job, w.text)
		if !slices.Contains(response, w.text) && !slices.Contains(response, line) {
			all = append(all, line)
		}
	}
	return all
}
