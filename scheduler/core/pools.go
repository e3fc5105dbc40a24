package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// pool is a semaphore that limits how many child runs use a shared resource concurrently.
type pool struct {
	rec     *record.Pool // nil if there is no such pool, which then limits nothing
	used    int
	queue   poolQueue
	tickets int64 // issued so far
}

// SetPool creates a pool, or changes its size.
type SetPool struct {
	Name  string // team/name
	Slots uint32
	// Stages lists the stages that may use the pool, sorted. nil keeps the current ones, and an empty list allows all.
	Stages []string

	isChecked bool // by checkStages
}

func (SetPool) cost() int                       { return 1 }
func (op SetPool) subject(rq *requests) subject { return teamSubject(op.Name, rq.poolFields) }

func (op SetPool) apply(rq *requests) (Result, *Error) { return rq.pools.set(op, rq.actor) }

// RemovePool removes a pool that no workflow uses.
type RemovePool struct{ Name string }

func (RemovePool) cost() int                       { return 1 }
func (op RemovePool) subject(rq *requests) subject { return teamSubject(op.Name, rq.poolFields) }

func (op RemovePool) apply(rq *requests) (Result, *Error) { return rq.pools.remove(op) }

func poolOf(w *run, s *workflowTask) string { return w.job.team + "/" + s.spec.Pool }

func (ps *pools) get(name string) *pool {
	p := ps.byName[name]
	if p == nil {
		p = &pool{}
		ps.byName[name] = p
	}
	return p
}

func (p *pool) hasFreeSlot() bool { return p.rec == nil || p.used < int(p.rec.Slots) }

func (ps *pools) set(op SetPool, actor string) (Result, *Error) {
	p := ps.get(op.Name)
	if op.Stages == nil {
		op.Stages = p.rec.GetStages()
	}
	sameStages := slices.Equal(op.Stages, p.rec.GetStages())
	if p.rec != nil && p.rec.Slots == op.Slots && sameStages {
		return Result{}, nil
	}
	if !op.isChecked {
		if err := ps.checkStages(op); err != nil {
			return Result{}, err
		}
	}
	created := p.rec == nil
	p.rec = &record.Pool{Name: op.Name, Slots: op.Slots, Stages: op.Stages, By: actor, At: ps.now}
	ps.put(record.PoolKey(op.Name), p.rec)
	ps.wakeNext(p)
	return Result{Changed: true, Created: created}, nil
}

func (ps *pools) remove(op RemovePool) (Result, *Error) {
	p := ps.byName[op.Name]
	if p == nil || p.rec == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no pool %s", op.Name)}
	}
	if j, task, _ := ps.userOf(map[string][]string{op.Name: nil}); j != nil {
		return Result{}, conflict("pool %s is in use: first remove it from the task %s of %s, and deploy that workflow",
			op.Name, task, j.rec.Key)
	}
	p.rec = nil
	ps.delete(record.PoolKey(op.Name))
	ps.wakeNext(p)
	return Result{Changed: true}, nil
}

// checkStages rejects stages that would exclude a workflow from a pool that it uses.
func (ps *pools) checkStages(ops ...SetPool) *Error {
	changed := map[string][]string{}
	for _, op := range ops {
		if p := ps.byName[op.Name]; len(op.Stages) > 0 && (p == nil || !slices.Equal(op.Stages, p.rec.GetStages())) {
			changed[op.Name] = op.Stages
		}
	}
	if len(changed) == 0 {
		return nil
	}
	if j, task, pool := ps.userOf(changed); j != nil {
		return conflict("%s uses the pool %s: add the stage %s, or deploy it without the pool in its task %s",
			j.rec.Key, pool, j.stage, task)
	}
	return nil
}

// userOf returns the first workflow that uses one of these pools outside the given stages, and its first such task.
func (ps *pools) userOf(stagesByPool map[string][]string) (first *job, task, pool string) {
	teams := map[string]bool{}
	for name := range stagesByPool {
		team, _, _ := strings.Cut(name, "/")
		teams[team] = true
	}
	for _, j := range ps.jobByKey {
		if !teams[j.team] || first != nil && first.rec.Key < j.rec.Key {
			continue
		}
		for name, t := range j.target().class.spec.Tasks {
			stages, ok := stagesByPool[j.team+"/"+t.Pool]
			if ok && !slices.Contains(stages, j.stage) && (first != j || name < task) {
				first, task, pool = j, name, j.team+"/"+t.Pool
			}
		}
	}
	return first, task, pool
}
