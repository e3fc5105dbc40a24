package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// pool is a fair semaphore that limits how many child runs use a shared resource concurrently.
type pool struct {
	rec     *record.Pool // nil if there is no such pool, which then limits nothing
	used    int
	waiting []*run        // workflow runs waiting for a slot, in FIFO order
	queued  map[*run]bool // the members of waiting
	grantee *run          // may take the next slot; nil if nobody waited
}

// SetPool creates a pool, or changes its size.
type SetPool struct {
	Name  string // team/name
	Slots uint32
	// Stages lists the stages that may use the pool, sorted. nil keeps the current ones, and an empty list allows all.
	Stages []string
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
		p = &pool{queued: map[*run]bool{}}
		ps.byName[name] = p
	}
	return p
}

func (p *pool) hasFreeSlot() bool { return p.rec == nil || p.used < int(p.rec.Slots) }

// acquire takes a slot for a child run. If none is free, or others have waited longer, it queues the workflow run and
// returns false.
func (ps *pools) acquire(w *run, s *workflowTask) bool {
	if s.spec.Pool == "" {
		return true
	}
	p := ps.get(poolOf(w, s))
	if !p.hasFreeSlot() || p.grantee != w && (p.grantee != nil || len(p.waiting) > 0) {
		if !p.queued[w] {
			p.waiting, p.queued[w] = append(p.waiting, w), true
		}
		return false
	}
	p.used++
	if p.grantee == w {
		p.grantee = nil
		ps.grantNext(p)
	}
	return true
}

// release frees the slot of a child run that has ended, or could not start.
func (ps *pools) release(w *run, s *workflowTask) {
	if s.spec.Pool == "" {
		return
	}
	p := ps.get(poolOf(w, s))
	p.used--
	ps.grantNext(p)
}

// grantNext wakes the run that has waited longest, if there is a slot for it.
func (ps *pools) grantNext(p *pool) {
	for p.grantee == nil && p.hasFreeSlot() && len(p.waiting) > 0 {
		if w := p.waiting[0]; w.workflow != nil {
			p.grantee, w.workflow.grants = w, append(w.workflow.grants, p)
			ps.wakeWorkflow(w)
		}
		delete(p.queued, p.waiting[0])
		p.waiting[0], p.waiting = nil, p.waiting[1:]
	}
}

// passUnused passes a run's unused grants on to the next waiters. The run may be paused, or no longer need them.
func (ps *pools) passUnused(w *run, grants []*pool) {
	for _, p := range grants {
		if p.grantee == w {
			p.grantee = nil
			ps.grantNext(p)
		}
	}
}

func (ps *pools) set(op SetPool, actor string) (Result, *Error) {
	p := ps.get(op.Name)
	if op.Stages == nil {
		op.Stages = p.rec.GetStages()
	}
	sameStages := slices.Equal(op.Stages, p.rec.GetStages())
	if p.rec != nil && p.rec.Slots == op.Slots && sameStages {
		return Result{}, nil
	}
	if !sameStages && len(op.Stages) > 0 {
		if !ps.hasFeature(featurePoolStages) {
			return Result{}, conflict("not all schedulers support the stages of a pool yet: upgrade them first")
		}
		if j, task := ps.userOf(op.Name, op.Stages); j != nil {
			return Result{},
				conflict("%s uses the pool %s: add the stage %s, or deploy it without the pool in its task %s",
					j.rec.Key, op.Name, j.stage, task)
		}
	}
	created := p.rec == nil
	p.rec = &record.Pool{Name: op.Name, Slots: op.Slots, Stages: op.Stages, By: actor, At: ps.now}
	ps.put(record.PoolKey(op.Name), p.rec)
	ps.grantNext(p)
	return Result{Changed: true, Created: created}, nil
}

func (ps *pools) remove(op RemovePool) (Result, *Error) {
	p := ps.byName[op.Name]
	if p == nil || p.rec == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no pool %s", op.Name)}
	}
	if j, task := ps.userOf(op.Name, nil); j != nil {
		return Result{}, conflict("pool %s is in use: deploy %s without it in its task %s", op.Name, j.rec.Key, task)
	}
	p.rec = nil
	ps.delete(record.PoolKey(op.Name))
	ps.grantNext(p)
	return Result{Changed: true}, nil
}

// userOf returns the first workflow outside the given stages that uses a pool, and its first such task.
func (ps *pools) userOf(pool string, except []string) (first *job, task string) {
	team, name, _ := strings.Cut(pool, "/")
	for _, j := range ps.jobByKey {
		if j.team != team || slices.Contains(except, j.stage) || first != nil && first.rec.Key < j.rec.Key {
			continue
		}
		for taskName, t := range j.target().class.spec.Tasks {
			if t.Pool == name && (first != j || taskName < task) {
				first, task = j, taskName
			}
		}
	}
	return first, task
}
