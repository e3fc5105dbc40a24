package core

import (
	"cmp"
	"container/heap"
	"slices"
)

// class returns the class of the deploy that an unfinished run uses.
func (r *run) class() *class { return r.job.deploy(r.rec.Deploy).class }

// runChain is a linked list of runs: there may be many, and they leave in any order.
type runChain struct {
	first, last *run
	n           int
}

func (l *runChain) add(r *run) {
	r.prev = l.last
	if r.prev == nil {
		l.first = r
	} else {
		r.prev.next = r
	}
	l.last = r
	l.n++
}

func (l *runChain) remove(r *run) {
	if r.prev == nil {
		l.first = r.next
	} else {
		r.prev.next = r.next
	}
	if r.next == nil {
		l.last = r.prev
	} else {
		r.next.prev = r.prev
	}
	r.prev, r.next = nil, nil
	l.n--
}

func (l *runChain) all() []*run {
	runs := make([]*run, 0, l.n)
	for r := l.first; r != nil; r = r.next {
		runs = append(runs, r)
	}
	return runs
}

// runList has the unfinished runs of a job, oldest first, with indexes so that no operation on one run has to scan the
// others.
type runList struct {
	runChain
	added     int64 // how many runs were ever added
	byInstant map[int64]*run
	byDeploy  map[uint32]int
	manual    map[int64]int // how many manual runs of a cron count for an instant

	// The runs that count toward the schedule's limit. Backfills have their own limit, and must not block scheduled
	// runs.
	active, waiting int
	oldest          *run
	backfills       map[string]*backfillRuns // by group

	// Each waiting run is in one of these heaps, or in that of its backfill.
	candidates runHeap                 // may be able to begin
	queued     runHeap                 // wait for other runs under the schedule's limit
	overflow   runHeap                 // of backfills: wait for the limits of active runs
	awaiting   map[dependency]*runHeap // wait for other jobs, or under the job's own name for marks
	heldUntil  int64                   // when the first wait for marks expires, Unix ms; 0 if there is none

	begun runHeap // active runs of a workflow, by deadline

	sweeping bool // see sweep
	cursor   *run // where the sweep continues
}

// backfillRuns are the unfinished runs of a backfill.
type backfillRuns struct {
	n, active int
	waiting   runHeap // runs blocked by its concurrency limit
}

// dependency identifies the event that a run waits for: the success of a job's run for an instant, or any change of
// that job if instant is 0.
type dependency struct {
	job     string
	instant int64
}

func (l *runList) add(r *run) {
	l.runChain.add(r)
	if l.byDeploy == nil {
		l.byDeploy, l.byInstant, l.backfills = map[uint32]int{}, map[int64]*run{}, map[string]*backfillRuns{}
	}
	if r.rec.Instant != 0 {
		l.byInstant[r.rec.Instant] = r
	}
	if r.rec.MaxParallel > 0 {
		if l.backfillOf(r) == nil {
			l.backfills[r.rec.Group] = &backfillRuns{}
		}
		l.backfillOf(r).n++
	} else if l.oldest == nil {
		l.oldest = r
	}
	l.count(r, 1)
	l.added++
	r.key = l.added
	if r.rec.State == runWaiting {
		l.enqueue(r, &l.candidates)
	}
}

// remove removes a run. Its record must still have the state in which it was counted.
func (l *runList) remove(r *run) {
	l.dequeue(r)
	l.count(r, -1)
	if l.byInstant[r.rec.Instant] == r {
		delete(l.byInstant, r.rec.Instant)
	}
	if b := l.backfillOf(r); b != nil {
		l.promoteBackfill(r)
		b.n--
		if b.n == 0 {
			delete(l.backfills, r.rec.Group)
		}
	}
	if l.oldest == r {
		for l.oldest = r.next; l.oldest != nil && l.oldest.rec.MaxParallel > 0; {
			l.oldest = l.oldest.next
		}
	}
	if l.cursor == r {
		l.cursor = r.next
	}
	l.runChain.remove(r)
}

// count adds a run to the counts by state and deploy if n is 1, and removes it if n is -1.
func (l *runList) count(r *run, n int) {
	l.byDeploy[r.rec.Deploy] += n
	if l.byDeploy[r.rec.Deploy] == 0 {
		delete(l.byDeploy, r.rec.Deploy)
	}
	if at := r.rec.CountsFor; at != 0 {
		if l.manual == nil {
			l.manual = map[int64]int{}
		}
		l.manual[at] += n
		if l.manual[at] == 0 {
			delete(l.manual, at)
		}
	}
	switch b, active := l.backfillOf(r), r.rec.State == runActive; {
	case b == nil && active:
		l.active += n
	case b == nil:
		l.waiting += n
	case active:
		b.active += n
	}
}

// backfillOf returns the backfill that a run belongs to, nil if there is none.
func (l *runList) backfillOf(r *run) *backfillRuns {
	if r.rec.MaxParallel == 0 {
		return nil
	}
	return l.backfills[r.rec.Group]
}

// enqueue moves a run to a heap.
func (l *runList) enqueue(r *run, h *runHeap) {
	l.dequeue(r)
	heap.Push(h, r)
}

// dequeue takes a run out of its heap, if it is in one.
func (l *runList) dequeue(r *run) {
	h := r.heap
	if h == nil {
		return
	}
	heap.Remove(h, int(r.index))
	if h.Len() == 0 {
		h.runs = nil
		delete(l.awaiting, h.dep)
	}
}

// promote makes the oldest run of a heap a candidate.
func (l *runList) promote(h *runHeap) {
	if r := h.first(); r != nil {
		l.enqueue(r, &l.candidates)
	}
}

// promoteBackfill makes the next run of r's backfill a candidate, if its limit allows another one.
func (l *runList) promoteBackfill(r *run) {
	if b := l.backfillOf(r); b != nil && b.active < int(r.rec.MaxParallel) {
		l.promote(&b.waiting)
	}
}

// park parks a run until its dependency is released.
func (l *runList) park(r *run, dep dependency) {
	if l.awaiting == nil {
		l.awaiting = map[dependency]*runHeap{}
	}
	if l.awaiting[dep] == nil {
		l.awaiting[dep] = &runHeap{dep: dep}
	}
	l.enqueue(r, l.awaiting[dep])
}

// release makes the runs that wait for dep candidates.
func (l *runList) release(dep dependency) {
	if h := l.awaiting[dep]; h != nil {
		delete(l.awaiting, dep)
		for _, r := range h.runs {
			heap.Push(&l.candidates, r)
		}
	}
}

// releaseAll releases all dependencies on a job. The order does not matter, since the keys of candidates differ.
func (l *runList) releaseAll(job string) {
	for dep := range l.awaiting {
		if dep.job == job {
			l.release(dep)
		}
	}
}

// runHeap is a heap of runs by their keys, from which any of them can be removed. It implements heap.Interface.
type runHeap struct {
	runs []*run
	dep  dependency // its key in runList.awaiting; zero for other heaps
}

func (h *runHeap) Len() int           { return len(h.runs) }
func (h *runHeap) Less(i, j int) bool { return compareKeys(h.runs[i], h.runs[j]) < 0 }

func compareKeys(a, b *run) int {
	if a.key != b.key {
		return cmp.Compare(a.key, b.key)
	}
	return cmp.Compare(a.rec.Id, b.rec.Id)
}

func (h *runHeap) Swap(i, j int) {
	h.runs[i], h.runs[j] = h.runs[j], h.runs[i]
	h.runs[i].index, h.runs[j].index = int32(i), int32(j)
}

func (h *runHeap) Push(x any) {
	r := x.(*run)
	r.heap, r.index = h, int32(len(h.runs))
	h.runs = append(h.runs, r)
}

func (h *runHeap) Pop() any {
	last := len(h.runs) - 1
	r := h.runs[last]
	r.heap, h.runs[last], h.runs = nil, nil, h.runs[:last]
	return r
}

// first returns the run with the lowest key, nil if there is none.
func (h *runHeap) first() *run {
	if len(h.runs) == 0 {
		return nil
	}
	return h.runs[0]
}

func (h *runHeap) sorted() []*run { return slices.SortedFunc(slices.Values(h.runs), compareKeys) }
