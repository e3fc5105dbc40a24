package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// confirm asks for confirmation if any job or pool requires it. It first shows the plans, and returns those.
func (d *submission) confirm(
	ctx context.Context, a *app, pools []poolChange, plan func() ([]*api.Plan, error),
) (shown []*api.Plan, err error) {
	if d.flags.yes {
		return nil, nil
	}
	production, err := d.client.ProductionStages(ctx)
	if err != nil {
		return nil, err
	}
	var toConfirm []string
	for _, p := range pools {
		if p.affects(production) {
			toConfirm = append(toConfirm, "pool "+p.Name)
		}
	}
	for _, j := range d.manifest.Jobs {
		if j.ConfirmSet && j.Confirm || !j.ConfirmSet && slices.Contains(production, j.Stage) {
			toConfirm = append(toConfirm, j.Spec.Job)
		}
	}
	if len(toConfirm) == 0 {
		return nil, nil
	}
	if a.canAsk() {
		shown, err = plan()
		if err != nil {
			return nil, err
		}
		printPoolPlans(a.Err, pools)
		fmt.Fprint(a.Err, d.flags.file.recall.recalledText(a.output, d.manifest.Jobs), plansText(a.output, shown))
	}
	if n := len(toConfirm); n > 3 {
		toConfirm = append(toConfirm[:2], fmt.Sprintf("%d more jobs", n-2))
	}
	return shown, a.confirm(false, fmt.Sprintf("Deploy %s?", strings.Join(toConfirm, ", ")))
}

// revisionsOf returns the intent revisions of plans, by job.
func revisionsOf(plans []*api.Plan) map[string]uint64 {
	revisions := map[string]uint64{}
	for _, p := range plans {
		revisions[p.Job] = p.IntentRevision
	}
	return revisions
}
