package plan

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// planBefore describes the run of update.before, and checks that it fits while the current instances run.
func (p *planner) planBefore(cancelled func() error) {
	if p.Action == api.PlanNone || p.Action == api.PlanScale {
		return
	}
	p.checkRunningBefore()
	if !steps.RunsBefore(p.old, &p.spec, p.Action == api.PlanInPlace) {
		return
	}
	job := p.submitted.BeforeJob()
	p.Before = fmt.Sprintf("first runs update.before as %s, for up to %s", job.Job, job.Timeout)
	// A change makes the plan check capacity even if the task job already has this spec.
	if fit := Of(cancelled, p.state, p.observed, job, p.images, api.SpecChange{}).Fit; !fit.Fits && fit.Summary != "" {
		p.warnf("update.before: %s", fit.Summary)
	}
	switch reason := p.exceededQuota(job); {
	case reason == "":
	case p.Fit.Fits:
		p.Fit = api.PlanFit{Agents: p.Fit.Agents, Needs: 1, Summary: "update.before cannot start: " + reason}
	default:
		p.warnf("update.before cannot start: %s", reason)
	}
}

// checkRunningBefore warns if replacing the deploy in progress would stop its update.before.
func (p *planner) checkRunningBefore() {
	rollout := p.state.Rollout(p.Job)
	if !rollout.IsBefore() {
		return
	}
	run := p.state.Deploy(p.Job, rollout.Deploy).GetBefore().GetRun()
	p.state.JobTasks(api.PartKey(p.Job, api.BeforeTask), "", func(t *record.Task) bool {
		isRunning := t.Run == run && t.Agent != "" && !t.State.Terminal()
		if isRunning {
			p.warnf("update.before of deploy %d is running: replacing that deploy interrupts the command, "+
				"which may leave it half done", rollout.Deploy)
		}
		return !isRunning
	})
}

// exceededQuota returns which limits of the team would keep update.before waiting, or "". While it runs, the service
// reserves the larger of its old and new needs, and lends as much to it.
func (p *planner) exceededQuota(before *api.Spec) string {
	team, stage, _ := api.JobKey(p.Job).Split()
	var quota *record.Quota // the observation lags behind a quota that was just set
	for q := range p.state.Quotas {
		if q.Team == team {
			quota = q
		}
	}
	if quota == nil {
		return ""
	}
	b := p.observed.BudgetUnder(quota, slices.Contains(p.observed.Production, stage))
	var current placement.Charge
	if p.old != nil {
		current = placement.ChargeOf(p.old).Times(int64(p.job.Instances))
	}
	share := placement.ChargeOf(&p.spec).Times(int64(p.desiredInstances())).Max(current)
	used := b.Reserved.Plus(b.Running).Plus(share.Minus(current))
	return b.Exceeds(used, placement.ChargeOf(new(before.WithDefaults())).Above(share))
}
