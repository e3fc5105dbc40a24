package core

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// poolWaiter is the place of a workflow task in the queue of its pool.
type poolWaiter struct {
	run      *run // of the workflow
	task     *workflowTask
	priority int32
	ticket   int64 // orders equal priorities
	index    int   // in the queue; -1 outside of it
	askedIn  int   // the last of workflowRun.advances in which the task asked for a slot
}

// poolQueue has the highest priority first, and then the longest wait. It implements heap.Interface.
type poolQueue []*poolWaiter

func (q poolQueue) Len() int { return len(q) }

func (q poolQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[j].priority, q[i].priority), cmp.Compare(q[i].ticket, q[j].ticket)) < 0
}

func (q poolQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *poolQueue) Push(x any) {
	w := x.(*poolWaiter)
	w.index, *q = len(*q), append(*q, w)
}

func (q *poolQueue) Pop() any {
	last := len(*q) - 1
	w := (*q)[last]
	w.index, *q = -1, slices.Delete(*q, last, last+1)
	return w
}

// acquire takes a slot for a child run. If none is free, or another task comes first, it queues the task and returns
// false. A task's first request always queues, so that tasks that become ready together compete by priority.
func (ps *pools) acquire(w *run, s *workflowTask) bool {
	if s.spec.Pool == "" {
		return true
	}
	p, isFirstRequest := ps.get(poolOf(w, s)), s.waiter == nil
	if isFirstRequest {
		s.waiter = &poolWaiter{run: w, task: s, index: -1}
	}
	if s.waiter.index < 0 {
		p.tickets++
		s.waiter.priority, s.waiter.ticket = ps.priorityOf(w, s), p.tickets
		heap.Push(&p.queue, s.waiter)
	}
	s.waiter.askedIn = w.workflow.advances
	granted := !isFirstRequest && p.hasFreeSlot() && p.queue[0] == s.waiter
	if granted {
		heap.Pop(&p.queue)
		p.used++
	}
	ps.wakeNext(p)
	return granted
}

// priorityOf returns the priority with which a workflow task's runs are placed.
func (ps *pools) priorityOf(w *run, s *workflowTask) int32 {
	own := s.spec.Priority
	if j := ps.jobByKey[s.spec.Run]; j != nil {
		own = cmp.Or(own, j.target().class.spec.Priority)
	}
	return ps.priority(w.job, int32(own))
}

// release frees the slot of a child run.
func (ps *pools) release(w *run, s *workflowTask) {
	if s.spec.Pool == "" {
		return
	}
	p := ps.get(poolOf(w, s))
	p.used--
	ps.wakeNext(p)
}

// wakeNext wakes the workflow run that is first in the queue, if there is a slot for it.
func (ps *pools) wakeNext(p *pool) {
	if p.hasFreeSlot() && len(p.queue) > 0 && p.queue[0].run.workflow != nil {
		ps.wakeWorkflow(p.queue[0].run)
	}
}

// dropUnwanted dequeues the tasks that did not ask for a slot in the last advance of their run. It may be paused, or
// no longer need one.
func (ps *pools) dropUnwanted(w *run, f *workflowRun) {
	for s := range f.reached {
		if s.waiter == nil || s.waiter.index < 0 {
			continue
		}
		if s.waiter.askedIn != f.advances || w.workflow == nil {
			p := ps.get(poolOf(w, s))
			heap.Remove(&p.queue, s.waiter.index)
			ps.wakeNext(p)
		}
	}
}

// releaseForBackoff frees the slot of a run whose next attempt is delayed.
func (ps *pools) releaseForBackoff(r *run) {
	s := r.workflowTask()
	if s != nil && s.spec.Pool != "" && r.task != nil && r.task.rec.NotBefore > ps.now && !r.rec.AwaitsSlot {
		ps.editRun(r).AwaitsSlot = true
		ps.release(r.parent, s)
	}
}

// startRetries hands the retries whose backoff has ended to placement, as far as there are slots. It reports whether
// none is left.
func (fs *workflows) startRetries(w *run, s *workflowTask) bool {
	for r := s.paused.first(); r != nil; r = s.paused.first() {
		r.job.runs.dequeue(r)
		fs.runs.offers.enqueue(r.task)
		fs.charge(1)
	}
	for s.retries.Len() > 0 && fs.pools.acquire(w, s) {
		r := s.retries.first()
		r.job.runs.dequeue(r)
		fs.editRun(r).AwaitsSlot = false
		fs.runs.offers.enqueue(r.task)
		if fs.turnOver() {
			return false
		}
	}
	return s.retries.Len() == 0
}

// countSlots counts the slots that the loaded runs of a workflow task hold.
func (ps *pools) countSlots(w *run, s *workflowTask) {
	for _, r := range s.runs {
		if r.rec.AwaitsSlot && r.task != nil && r.task.launched() { // while its workflow was quarantined
			ps.editRun(r).AwaitsSlot = false
		}
		if !r.rec.State.Terminal() && !r.rec.AwaitsSlot {
			ps.get(poolOf(w, s)).used++
		}
	}
}

// explainRetries adds the retries that wait for a slot to the reasons of pending tasks, by job.
func (ps *pools) explainRetries(pending map[string][]api.PendingReason) {
	for _, name := range sortedKeys(ps.byName) {
		summary := "waits for a slot of the pool " + name
		for _, waiter := range ps.byName[name].queue {
			r := waiter.task.retries.first()
			if r == nil {
				continue
			}
			pending[r.rec.Job] = withPending(pending[r.rec.Job],
				api.PendingReason{Deploy: r.rec.Deploy, Tasks: waiter.task.retries.Len(), Summary: summary})
		}
	}
}

// explainPausedRetries adds the retries that wait for the end of a pause to the reasons of pending tasks, by job.
func (fs *workflows) explainPausedRetries(pending map[string][]api.PendingReason) {
	for _, j := range fs.jobByKey {
		if !j.rec.Paused {
			continue
		}
		for _, w := range j.runs.begun.runs {
			for s := range w.workflow.reached {
				if r := cmp.Or(s.paused.first(), s.retries.first()); r != nil && w.isPausing(s.node) {
					pending[r.rec.Job] = withPending(pending[r.rec.Job], api.PendingReason{Deploy: r.rec.Deploy,
						Tasks: s.paused.Len() + s.retries.Len(), Summary: "waits until its workflow is resumed"})
				}
			}
		}
	}
}
