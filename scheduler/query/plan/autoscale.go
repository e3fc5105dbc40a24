package plan

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// checkAutoscale warns about what autoscaling cannot do for the spec.
func (p *planner) checkAutoscale() {
	a := p.spec.Autoscale
	if a == nil {
		return
	}
	if p.Action == api.PlanDeploy && p.desiredInstances() == 0 && !p.isPaused() {
		p.Warnings = append(p.Warnings, steps.UntestedWarning(p.Job))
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
	if n := budget.Affords(others, placement.ChargeOf(&p.spec)); n < a.Max {
		p.warnf("autoscale.max is %d, but the quota of %s now allows only %d", a.Max, budget.Of, n)
	}
}
