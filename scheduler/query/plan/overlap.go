package plan

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// checkOverlap finds out whether a deploy that would start first replaces a version that allows no overlap.
func (p *planner) checkOverlap() {
	replacesInstances := p.Action == api.PlanDeploy && p.spec.Kind == api.KindService && !p.changesKind()
	if !replacesInstances || p.spec.Update.StopFirst || p.isPaused() {
		return
	}
	newest := map[uint32]uint32{} // deploy by generation
	for _, s := range p.slots {
		for _, t := range s.tasks {
			newest[p.generation(t.Deploy)] = t.Deploy
		}
	}
	newest[p.generation(p.job.Stable)] = p.job.Stable
	for _, number := range newest {
		d := p.state.Deploy(p.Job, number)
		old, err := api.ParseSpec(d.GetSpec())
		if err == nil && steps.ForbidsOverlap(new(old.WithDefaultsOf(d.Edition())), &p.spec) {
			p.inheritsStopFirst = true
			p.Warnings = append(p.Warnings, steps.InheritedStopFirstWarning)
			return
		}
	}
}
