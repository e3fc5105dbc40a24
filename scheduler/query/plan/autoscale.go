package plan

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// checkAutoscale warns about what autoscaling cannot do for the spec.
func (p *planner) checkAutoscale() {
	a := p.spec.Autoscale
	if a == nil {
		return
	}
	if p.Action == api.PlanDeploy && p.desiredInstances() == 0 && !p.isPaused() {
		p.warnf("the service is scaled to 0, so the deploy succeeds without starting an instance: "+
			"to test the new spec, run `perigee scale %s 1 --for 10m` first", p.Job)
	}
	team, stage, _ := api.JobKey(p.Job).Split()
	key := core.BudgetKey{Team: team, Production: slices.Contains(p.observed.Production, stage)}
	budget, ok := p.observed.Budgets[key]
	if !ok {
		return
	}
	others := budget.Reserved
	if p.old != nil {
		others = others.Minus(placement.ChargeOf(p.old).Times(int64(p.currentInstances())))
	}
	if reason := budget.Exceeds(others, placement.ChargeOf(&p.spec).Times(int64(a.Max))); reason != "" {
		p.warnf("the service cannot scale up to autoscale.max, %d: %s", a.Max, reason)
	}
}
