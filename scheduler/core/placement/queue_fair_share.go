package placement

import (
	"container/heap"
	"math/bits"
	"slices"
)

// turns has the lanes that a pass has yet to try. Only the first lane of each share competes with those of other
// shares, since a launch changes the load of all lanes of its share, and a build may have thousands of sizes.
type turns struct{ first laneHeap }

// laneHeap is a heap by priority, then the smallest share by its team's weight, then age.
type laneHeap []*lane

func (h laneHeap) Len() int           { return len(h) }
func (h laneHeap) Less(i, j int) bool { return precedes(h[i], h[j]) }
func (h laneHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *laneHeap) Push(x any)        { *h = append(*h, x.(*lane)) }
func (h *laneHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return l
}

func precedes(a, b *lane) bool {
	switch {
	case a.ahead != b.ahead:
		return a.ahead
	case a.priority != b.priority:
		return a.priority > b.priority
	case a.pinned != b.pinned:
		return a.pinned // the others can go elsewhere
	case a.load() != b.load():
		return a.load() < b.load()
	}
	return a.seq < b.seq
}

// Each turn of a service costs a pass over its instances, and so does each step with its status updates. So when much
// is queued, services take turns in batches: only the leading bits of their sizes count.
const (
	// From coarseQueue queued tasks on, sizes are rounded down to 0, 1, 2, 3, 4, 6, 8, 12 and so on. Every service
	// still gets its first instances early, but 200 take only 16 turns.
	coarseQueue    = 10_000
	coarseSizeBits = 2
	// In a shorter queue with batchedLanes, a batch is at most an eighth of its service. Otherwise a pass would visit
	// all instances of a hundred services to launch one more of each.
	batchedLanes = 32
	fineSizeBits = 4
)

// sizeOf returns the size of a lane's share, by which lanes take turns.
func (q *queue) sizeOf(l *lane) int {
	n := l.share.running
	switch {
	case !l.class.isService:
		return n
	case q.coarse:
		return keepLeadingBits(n, coarseSizeBits)
	case q.hasManyLanes:
		return keepLeadingBits(n, fineSizeBits)
	}
	return n
}

func keepLeadingBits(n, count int) int {
	dropped := max(bits.Len(uint(n))-count, 0)
	return n >> dropped << dropped
}

// candidates returns the lanes to try in this pass: those that are not blocked, or all if
// there are fresh offers.
func (q *queue) candidates(overflow []*lane, fresh, productionFirst bool) *turns {
	t := &turns{first: make(laneHeap, 0, min(len(q.lanes), len(q.shares)))}
	q.coarse = q.queued >= coarseQueue
	q.order = slices.DeleteFunc(q.order, func(l *lane) bool { return l.n == 0 })
	q.hasManyLanes = len(q.order) >= batchedLanes
	for _, lanes := range [][]*lane{q.order, overflow} {
		for _, l := range lanes {
			if l.class.blocked && !fresh && !l.pinned {
				continue
			}
			if len(l.share.behind) == 0 {
				t.first = append(t.first, l)
			}
			l.wait()
		}
	}
	for i, l := range t.first {
		l = heap.Pop(&l.share.behind).(*lane)
		t.first[i], l.running, l.ahead = l, q.sizeOf(l), productionFirst && l.class.Production
	}
	heap.Init(&t.first)
	return t
}

// skip ends the pass for the lane whose turn it is.
func (t *turns) skip() {
	if l := t.first[0]; len(l.share.behind) == 0 {
		heap.Pop(&t.first)
	} else {
		t.advance(l.running, l.ahead)
	}
}

// requeue puts the lane whose turn it is behind its equals that have older tasks. Otherwise the sizes of a build would
// start one after the other, and a job or size whose runs keep arriving would stay ahead of all others.
func (t *turns) requeue() {
	l := t.first[0]
	if head := l.head(); head != nil {
		running, ahead := l.running, l.ahead
		l.seq = head.Placement().seq
		l.wait()
		t.advance(running, ahead)
	}
}

// wait adds a lane to those of its share that are behind the first one. They all have the same load.
func (l *lane) wait() {
	l.running, l.ahead = 0, false
	heap.Push(&l.share.behind, l)
}

// advance replaces the lane whose turn it is with the next one of its share.
func (t *turns) advance(running int, ahead bool) {
	next := heap.Pop(&t.first[0].share.behind).(*lane)
	t.first[0], next.running, next.ahead = next, running, ahead
	heap.Fix(&t.first, 0)
}

// restoreOrder ends the precedence of production.
func (t *turns) restoreOrder() {
	for _, l := range t.first {
		l.ahead = false
	}
	heap.Init(&t.first)
}

// drain removes the remaining lanes, and returns them in no particular order.
func (t *turns) drain() []*lane {
	all := t.first
	for _, first := range t.first {
		for _, l := range first.share.behind {
			l.running, l.ahead = first.running, first.ahead
		}
		all, first.share.behind = append(all, first.share.behind...), nil
	}
	t.first = nil
	return all
}
