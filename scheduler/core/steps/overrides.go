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

// EndsTimedScale reports whether the next spec of a job ends its temporary scale. j may be nil.
func EndsTimedScale(j *record.Job, current, next *api.Spec) bool {
	hasNewNumber := next.Instances != nil && !j.KeepsTimedScale(current, *next.Instances)
	return j.TimedScale() != nil && (hasNewNumber || next.PerAgent)
}

// TimedScaleWarnings says whether a job's temporary scale, if it has one, outlasts its next spec. j may be nil.
func TimedScaleWarnings(j *record.Job, current, next *api.Spec) []string {
	timed := j.TimedScale()
	if timed == nil {
		return nil
	}
	override := fmt.Sprintf("the temporary scale of %s to %d by %s", j.Key, j.Instances, timed.By)
	if EndsTimedScale(j, current, next) {
		return []string{"the spec changes the number of instances, which ends " + override}
	}
	argument := fmt.Sprint(timed.Instances)
	if next.Autoscale != nil {
		argument = "auto"
	} else if next.Instances != nil {
		argument = fmt.Sprint(*next.Instances)
	}
	return []string{fmt.Sprintf("%s overrides the spec until %s: `perigee scale %s %s` ends it now",
		override, formatEnd(timed.Until), j.Key, argument)}
}

func formatEnd(until int64) string { return time.UnixMilli(until).UTC().Format(time.RFC3339) }
