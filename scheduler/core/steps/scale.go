package steps

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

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
