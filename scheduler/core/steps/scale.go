package steps

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// ScaleWarnings warns if scaling stops a ready instance and keeps one that is not ready.
func ScaleWarnings(from, to int, isReady func(instance int) bool) []string {
	kept, stopsReady := 0, false
	for i := range from {
		switch {
		case !isReady(i):
		case i < to:
			kept++
		default:
			stopsReady = true
		}
	}
	if !stopsReady || kept == to {
		return nil
	}
	warning := fmt.Sprintf(
		"scaling down leaves %d of %d instances ready: the highest instances stop, even if they are the ready ones",
		kept, to)
	if kept == 0 {
		warning += "; during a deploy, the last endpoint may stay until another instance is ready"
	}
	return []string{warning}
}

// KeptInstances returns how many instances a service has once spec is its current one, unless a deploy names the
// number. The service keeps its instances, except that autoscale has bounds, and that it may have left too few.
func KeptInstances(j *record.Job, spec *api.Spec) int {
	n := int(j.Instances)
	switch {
	case j.TimedScale() != nil:
		return n
	case spec.Autoscale != nil:
		return spec.Autoscale.Clamp(n)
	case j.Autoscaling != nil && !spec.PerAgent:
		return max(n, spec.InitialInstances())
	}
	return n
}

// UntestedWarning is for a deploy of a service that has no instances, until it autoscales or a temporary scale ends.
func UntestedWarning(job string) string {
	return "the service is scaled to 0, so its deploy succeeds at once, without an instance or a canary: " +
		"to test a spec, run `perigee scale " + job + " 1 --for 10m` before you deploy it"
}
