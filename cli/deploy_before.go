package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
)

// beforeLog returns the output of the update.before that has failed a deploy, or nil. d may be nil.
func beforeLog(d *api.Deploy) []string {
	if !failedInBefore(d) {
		return nil
	}
	b := d.Before
	lines := []string{fmt.Sprintf("  `perigee logs %s/%s` has the output of update.before", b.Job, b.Run)}
	if b.Log != "" {
		lines[0] += "; its last lines:"
	}
	for line := range strings.Lines(b.Log) {
		lines = append(lines, "    "+plain.Line(strings.TrimRight(line, "\r\n")))
	}
	return lines
}

func failedInBefore(d *api.Deploy) bool {
	return d != nil && d.State == api.DeployFailed && d.Before != nil && d.Before.Task != "" &&
		d.Before.State != "succeeded"
}

// noteServiceDeploys says in the reason of each run of update.before which deploy of the service it belongs to. The
// run's own deploy number is that of its task job, and may differ.
func noteServiceDeploys(ctx context.Context, c *client.Client, job string, runs []api.Run) {
	service, isBefore := strings.CutSuffix(job, api.PartKey("", api.BeforeTask))
	if !isBefore || len(runs) == 0 {
		return
	}
	const maxDeploys = 100
	deploys, err := c.Deploys(ctx, service, maxDeploys, "")
	if err != nil {
		return // the runs are still worth listing
	}
	for _, d := range deploys.Items {
		if i := slices.IndexFunc(runs, func(r api.Run) bool { return d.Before != nil && r.ID == d.Before.Run }); i >= 0 {
			runs[i].Reason = joinNonEmpty("; ", fmt.Sprintf("for deploy %d of %s", d.Number, service), runs[i].Reason)
		}
	}
}
