package plan

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// planBefore describes the run of update.before, and warns if it has no room beside the current instances.
func (p *planner) planBefore(cancelled func() error) {
	if p.Action == api.PlanNone || p.Action == api.PlanScale ||
		!steps.RunsBefore(p.old, &p.spec, p.Action == api.PlanInPlace) {
		return
	}
	job := p.submitted.BeforeJob()
	p.Before = fmt.Sprintf("first runs update.before as %s, for up to %s", job.Job, job.Timeout)
	// A change makes the plan check capacity even if the task job already has this spec.
	if fit := Of(cancelled, p.state, p.observed, job, p.images, api.SpecChange{}).Fit; !fit.Fits && fit.Summary != "" {
		p.warnf("update.before: %s", fit.Summary)
	}
}
