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
	case spec.Autoscale != nil && j.TimedScale() == nil:
		return spec.Autoscale.Clamp(n)
	case spec.Autoscale == nil && j.Autoscaling != nil && !spec.PerAgent:
		return max(n, spec.InitialInstances())
	}
	return n
}
