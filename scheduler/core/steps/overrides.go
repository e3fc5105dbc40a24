package steps

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// HealthSkipWarnings warns if a job skips the checks of a spec that is being deployed. j may be nil.
func HealthSkipWarnings(j *record.Job, next *api.Spec) []string {
	if !j.GetSkipHealth() || !next.HasChecks() {
		return nil
	}
	return []string{fmt.Sprintf("health checks are skipped until %s, so a version that fails them can be deployed: "+
		"`perigee skip-health %s --off` ends that", formatEnd(j.SkipHealthUntil()), j.Key)}
}

func formatEnd(until int64) string { return time.UnixMilli(until).UTC().Format(time.RFC3339) }
