package placement

import (
	"cmp"
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Task is a pending or launched task.
type Task interface {
	// Record returns the current record of the task.
	Record() *record.Task
	Class() *Class
	// Placement returns placement's state for the task. The caller stores a TaskState with each task, usually by
	// embedding it.
	Placement() *TaskState
}

// TaskState is placement's private state for a task.
type TaskState struct {
	share *share
	seq   uint64 // queue.seq when it was last queued
	// How many executors were starting on the agent once it was launched; 0 if another leader launched it.
	position      int32
	residentIndex int32 // index among the residents of its agent
	queued        bool
	pinned        bool // it was last queued for one agent
	starting      bool // its executor is starting, and its agent counts it
	reuses        bool // its executor has run another task before
}

// Placement implements Task for types that embed a TaskState.
func (n *TaskState) Placement() *TaskState { return n }

// Queued reports whether the task is in the queue.
func (n *TaskState) Queued() bool { return n.queued }

// queue holds the pending tasks in lanes of interchangeable ones: if one fits nowhere,
// neither do the others of its lane.
type queue struct {
	lanes     map[laneKey]*lane
	order     []*lane // those with tasks, oldest first
	seq       uint64  // of the task that was queued last
	queued    int
	instances int            // queued tasks of services
	inRole    map[string]int // queued tasks of further roles
	shares    map[shareKey]*share

	coarse, hasManyLanes bool // in this pass; see sizeOf

	sizeGroups    map[sizeGroupKey]*sizeGroup
	overflowing   []*sizeGroup // those with an overflow
	overflowLanes int
	hasRefilled   bool // since the pass began
}

type laneKey struct {
	class    *Class
	share    *share
	priority int32
	pinned   bool
}

type lane struct {
	laneKey
	pins    *pins  // nil unless its tasks are pinned
	tasks   []Task // first in, first out; may include tasks that are no longer queued
	n       int    // queued
	running int    // sizeOf when the lane was last sorted
	seq     uint64 // age of the lane, which is roughly that of its first task
	ahead   bool   // see Placer.ProductionFirst
	// overtakenAt is when a later lane first got a place while this one fit nowhere, Unix ms; 0 after a placement.
	overtakenAt int64
	searchAt    int64 // when to look for an agent to hold, Unix ms
	// quotaOvertakenAt is like overtakenAt, for a lane that waits for its team's quota.
	quotaOvertakenAt int64

	group     *sizeGroup // nil unless its deploy has several sizes
	overflows bool
}

// share is the unit of fair sharing: the tasks of one job for one build.
type share struct {
	key     shareKey
	running int // launched, live tasks
	live    int
	behind  laneHeap // during a pass: its lanes, apart from the one in turns
}

type shareKey struct{ job, group string }

// Track counts a live task in its share until Untrack.
func (p *Placer) Track(t Task) {
	rec := t.Record()
	key := shareKey{rec.Job, rec.Group}
	s := p.shares[key]
	if s == nil {
		s = &share{key: key}
		p.shares[key] = s
	}
	s.live++
	t.Placement().share = s
}

// Untrack stops counting a task that has ended.
func (p *Placer) Untrack(t Task) {
	s := t.Placement().share
	s.live--
	if s.live == 0 {
		delete(p.shares, s.key)
	}
}

func keyOf(t Task) laneKey {
	return laneKey{t.Class(), t.Placement().share, t.Record().Priority, t.Placement().pinned}
}

// Enqueue adds a task, to be placed as soon as it fits somewhere.
func (p *Placer) Enqueue(t Task) {
	pin := p.pinFor(t)
	t.Placement().pinned = pin != ""
	key := keyOf(t)
	key.class.priority = key.priority
	l := p.lanes[key]
	p.seq++
	t.Placement().seq = p.seq
	if l == nil {
		l = &lane{laneKey: key, seq: p.seq}
		p.addLane(l)
		p.WantsOffers = true
		if key.class.queued == 0 {
			key.class.firstLane = l
		}
	}
	if key.pinned {
		p.addPin(l, t, pin)
	}
	t.Placement().queued = true
	if t.Record().GetHeldAgent() != "" {
		p.recordedHolds = append(p.recordedHolds, t)
	}
	p.unblockForShares(key.class)
	if key.class.waiting == 0 {
		key.class.timings.since = p.now
	}
	key.class.waiting++
	key.class.queued++
	l.tasks = append(l.tasks, t)
	l.count(1)
	p.queued++
	p.countQueuedInRole(key.class, 1)
	p.instances += boolDelta(false, key.class.isService)
}

// Dequeue removes a task that was placed or is no longer wanted.
func (p *Placer) Dequeue(t Task) {
	n := t.Placement()
	if !n.queued {
		return
	}
	n.queued = false
	key := keyOf(t)
	l := p.lanes[key]
	if key.pinned {
		l.pins.remove(t)
	}
	l.count(-1)
	p.queued--
	p.countQueuedInRole(key.class, -1)
	p.instances += boolDelta(key.class.isService, false)
	key.class.waiting--
	key.class.queued--
	if key.class.queued == 0 {
		key.class.blocked = false // it is no longer checked against new offers
		key.class.awaitsSince = 0
	}
	if l.n == 0 {
		p.removeLane(l)
	}
}

// Prefer moves the tasks that match to the front of a queued task's lane.
func (p *Placer) Prefer(t Task, matches func(Task) bool) {
	l := p.lanes[keyOf(t)]
	var front, rest []Task
	for _, queued := range l.tasks {
		if matches(queued) {
			front = append(front, queued)
		} else {
			rest = append(rest, queued)
		}
	}
	l.tasks = append(front, rest...)
}

// Age returns the age of a queued task's lane, 0 if the task is not queued. KeepAge
// applies it to the lane that the task is in later.
func (p *Placer) Age(t Task) uint64 {
	if !t.Placement().queued {
		return 0
	}
	return p.lanes[keyOf(t)].seq
}

// KeepAge makes the lane of a queued task at least as old as age.
func (p *Placer) KeepAge(t Task, age uint64) {
	if t.Placement().queued && age != 0 {
		l := p.lanes[keyOf(t)]
		l.seq = min(l.seq, age)
	}
}

// Queued returns how many tasks of the class are queued.
func (cl *Class) Queued() int { return cl.queued }

// Queued returns the number of queued tasks.
func (p *Placer) Queued() int { return p.queued }

// QueuedInstances returns how many of them belong to services.
func (p *Placer) QueuedInstances() int { return p.instances }

// NumLanes returns the number of lanes in the order. A pass takes time for each.
func (p *Placer) NumLanes() int { return len(p.lanes) - p.overflowLanes }

// Waiting yields the classes with queued tasks, and how many. A class may come more than
// once.
func (p *Placer) Waiting() iter.Seq2[*Class, int] {
	return func(yield func(*Class, int) bool) {
		for _, l := range p.order {
			if l.n > 0 && !yield(l.class, l.n) {
				return
			}
		}
	}
}

// Lanes yields the first task of each lane with queued tasks, and how many there are. The tasks of a lane
// are interchangeable.
func (p *Placer) Lanes(yield func(first Task, n int) bool) {
	for _, l := range p.order {
		if l.n == 0 {
			continue
		}
		if t := l.head(); t != nil && !yield(t, l.n) {
			return
		}
	}
}

// ProductionLanes is like Lanes, but yields only the lanes of production, in the order in which they take turns.
func (p *Placer) ProductionLanes(yield func(first Task, n int) bool) {
	var lanes []*lane
	for _, l := range p.order {
		if l.n > 0 && l.class.Production {
			lanes = append(lanes, l)
		}
	}
	slices.SortFunc(lanes, func(a, b *lane) int { // as precedes does, whose sizes are valid only during a pass
		return cmp.Or(cmp.Compare(b.priority, a.priority),
			boolDelta(a.pinned, b.pinned),
			cmp.Compare(a.weighted(a.share.running), b.weighted(b.share.running)),
			cmp.Compare(a.seq, b.seq))
	})
	for _, l := range lanes {
		if t := l.head(); t != nil && !yield(t, l.n) {
			return
		}
	}
}

// has reports whether one of a lane's tasks is still queued, and has not moved to another lane.
func (l *lane) has(t Task) bool {
	state := t.Placement()
	return state.queued && state.pinned == l.pinned && t.Class() == l.class
}

// head returns the first task of the lane that is still queued.
func (l *lane) head() Task {
	for len(l.tasks) > 0 {
		if t := l.tasks[0]; l.has(t) {
			return t
		}
		l.tasks[0] = nil
		l.tasks = l.tasks[1:]
	}
	return nil
}
