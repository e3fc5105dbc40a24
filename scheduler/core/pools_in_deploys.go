package core

import "github.com/perigee-sched/perigee/scheduler/record"

// DeployPools lists the pools that a request sets together with its deploy: both happen, or neither.
type DeployPools []SetPool

func (d DeployPools) poolsToSet() DeployPools { return d }

// Records returns the pools as they will be, by name. current returns an existing pool, or nil.
func (d DeployPools) Records(current func(name string) *record.Pool) map[string]*record.Pool {
	all := make(map[string]*record.Pool, len(d))
	for _, op := range d {
		if op.Stages == nil {
			op.Stages = current(op.Name).GetStages()
		}
		all[op.Name] = &record.Pool{Name: op.Name, Slots: op.Slots, Stages: op.Stages}
	}
	return all
}

// applyWithPools applies a deploy, whose admission counts on its pools, and then sets them. No workflow advances in
// between. Each pool gets an entry in the audit log.
func (rq *requests) applyWithPools(r *Request, s subject, pools DeployPools) (Result, *Error) {
	if err := rq.pools.checkStages(pools...); err != nil {
		return Result{}, err
	}
	result, err := rq.applyAudited(r, s)
	if err != nil {
		return result, err
	}
	for _, op := range pools {
		op.isChecked = true
		set := *r
		set.Op, set.By.Operation, rq.notes = op, "set-pool", nil
		if _, err := rq.applyAudited(&set, op.subject(rq)); err != nil {
			panic(err) // only checkStages can fail
		}
	}
	return result, nil
}
