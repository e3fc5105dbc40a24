package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// BudgetKey identifies a budget. Each team has one for production, and one for everything else.
type BudgetKey struct {
	Team       string
	Production bool
}

func (k BudgetKey) owner() string {
	if k.Production {
		return "team " + k.Team + " in production"
	}
	return "team " + k.Team + " outside production"
}

// limitIn returns the budget's limit in the team's quota, which may be nil.
func (k BudgetKey) limitIn(quota *record.Quota) placement.Charge {
	if k.Production {
		return limitOf(quota.GetProduction())
	}
	return limitOf(quota.GetOther())
}

// budgetOf returns the budget that a job belongs to.
func (s *state) budgetOf(j *job) *placement.Budget {
	return s.budget(BudgetKey{j.team, s.isProduction(j)})
}

func (s *state) isProduction(j *job) bool { return s.isProductionStage(j.stage) }

func (s *state) isProductionStage(stage string) bool { return slices.Contains(s.cfg.Production, stage) }

// priority returns the priority of a job's tasks: their own plus that of the job's stage.
func (s *state) priority(j *job, own int32) int32 { return own + s.cfg.Priorities[j.stage] }

func (s *state) budget(key BudgetKey) *placement.Budget {
	b := s.budgets[key]
	if b == nil {
		b = placement.NewBudget(key.owner())
		s.budgets[key] = b
	}
	return b
}

// apply applies a quota to the budgets of its team. A nil record lifts the quota.
func (q *quotas) apply(team string, rec *record.Quota) {
	for _, production := range []bool{true, false} {
		key := BudgetKey{team, production}
		b := q.budget(key)
		b.Limit, b.Weight = key.limitIn(rec), cmp.Or(int64(rec.GetWeight()), 100)
	}
	q.requestOffers()
}

// requestOffers lets the runs that wait for a quota start once it has room. Their offers have been declined, and no
// task need end.
func (q *quotas) requestOffers() {
	if q.placer.Queued() > 0 {
		q.placer.WantsOffers = true
	}
}

// limitOf converts an allowance to amounts, with negative ones for unlimited resources.
func limitOf(a *record.Allowance) placement.Charge {
	amount := func(v *int64) int64 {
		if v == nil {
			return -1
		}
		return *v
	}
	if a == nil {
		return placement.Unlimited
	}
	return placement.Charge{Ports: amount(a.Ports), Amounts: placement.Amounts{
		CPUs: amount(a.Cpus), Memory: amount(a.Memory), Disk: amount(a.Disk), GPUs: amount(a.Gpus)}}
}

// reservedInstances returns the instances that a service has, or that it returns to after a temporary scale-down.
func (j *job) reservedInstances() int {
	if a := j.autoscale(); a != nil {
		return max(int(j.rec.Instances), a.MinInstances())
	}
	return int(max(j.rec.Instances, j.rec.TimedScale().GetInstances()))
}

// updateReservation updates the amounts reserved for a service. A paused service keeps its reservation, so that it
// can be resumed.
func (q *quotas) updateReservation(j *job) {
	var needs placement.Charge
	if !j.gone && j.kind() == api.KindService {
		needs = placement.ChargeOf(j.target().class.spec).Times(int64(j.reservedInstances()))
		if r := j.beforeRollout(); r != nil {
			needs = needs.Plus(placement.ChargeOf(r.deploy.class.spec).Times(int64(r.instancesAfter())).Above(needs))
		}
	} else if !j.gone && j.target().class.isStateful() && !j.isOneOff() {
		needs = placement.ChargeOf(j.target().class.spec)
	}
	q.updateStorage(j)
	if needs != j.reserved {
		b := q.budgetOf(j)
		b.Reserved = b.Reserved.Plus(needs).Minus(j.reserved)
		hasShrunk := j.reserved.Above(needs) != placement.Charge{}
		if hasShrunk && b.Limit != placement.Unlimited {
			q.requestOffers()
		}
		j.reserved = needs
	}
}

// set changes the quota of a team. Running tasks continue.
func (q *quotas) set(op SetQuota, actor string) (Result, *Error) {
	rec := &record.Quota{
		Team: op.Team, Production: op.Production, Other: op.Other, Weight: op.Weight, By: actor, At: q.now,
	}
	old := q.records[op.Team]
	if op.KeepProduction {
		rec.Production = old.GetProduction()
	}
	if op.KeepOther {
		rec.Other = old.GetOther()
	}
	if op.KeepWeight {
		rec.Weight = old.GetWeight()
	}
	q.records[op.Team] = rec
	q.put(record.QuotaKey(op.Team), rec)
	q.apply(op.Team, rec)
	return Result{Changed: true}, nil
}

// fields returns the fields of a quota for the audit log, nil if the team has none.
func (q *quotas) fields(team string) (all []auditField) {
	rec := q.records[team]
	if rec == nil {
		return nil
	}
	for _, a := range []struct {
		name    string
		allowed *record.Allowance
	}{{"production", rec.Production}, {"other", rec.Other}} {
		all = append(all, auditField{a.name, placement.LimitText(limitOf(a.allowed))})
	}
	return append(all, auditField{"weight", float64(cmp.Or(rec.Weight, 100)) / 100})
}

// remove lifts the quota of a team.
func (q *quotas) remove(op RemoveQuota, _ string) (Result, *Error) {
	if q.records[op.Team] == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("team %s has no quota", op.Team)}
	}
	delete(q.records, op.Team)
	q.delete(record.QuotaKey(op.Team))
	q.apply(op.Team, nil)
	return Result{Changed: true}, nil
}
