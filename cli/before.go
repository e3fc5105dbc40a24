package cli

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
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

// lacksBefore reports whether a job can start no instance, because its deploy ended before update.before succeeded.
func lacksBefore(j *api.Job) bool {
	d := j.LatestDeploy
	return d != nil && d.Number == j.Deploy && d.State.Over() && d.Before != nil && d.Before.State != "succeeded"
}

func printBeforeLog(o *output, d *api.Deploy) {
	for _, line := range beforeLog(d) {
		o.println(line)
	}
}
