package mesos

import (
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// call is a core.Call that is queued or in flight.
type call struct {
	core.Call
	load     core.CallLoad
	queuedAt time.Time
	batch    *batch // nil for queries and offer controls
}

// batch counts the incomplete calls that were performed between two offer controls.
type batch struct {
	incomplete int
	control    *call // the one that follows them
}

type queueState uint8

const (
	queueClosed queueState = iota // no subscription: calls are dropped
	queueHeld                     // Subscribe was performed: calls wait for SUBSCRIBED
	queueOpen
)

// queue orders calls as Mesos must see them. A call goes to the lane of its agent immediately, and a query to the last
// lane. An offer control waits until all earlier calls for agents have completed, and goes to the first lane.
type queue struct {
	mu             sync.Mutex
	state          queueState
	expected       bool    // a Subscribe is expected in response to Connecting
	backlog        []*call // held until there are lanes
	lanes          []*lane
	batches        []*batch            // those whose offer control waits, oldest first
	current        *batch              // of the calls since the last offer control
	reviving       int                 // how many REVIVE calls are in their lane
	acks           map[ackKey]struct{} // incomplete acknowledgements
	pending        int                 // incomplete calls, excluding queries
	pendingQueries int
	drained        chan struct{} // closed when only queries are left; nil if there is no waiter
}

type ackKey struct{ task, uuid string }

// perform queues calls. It returns the calls that it dropped, and the Subscribe if one was expected.
func (q *queue) perform(calls []core.Call) (dropped []core.Call, subscribe *core.Subscribe) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, c := range calls {
		s, isSubscribe := c.(core.Subscribe)
		if isSubscribe && q.expected {
			q.expected, q.state, subscribe = false, queueHeld, &s
			q.current, q.acks = new(batch), map[ackKey]struct{}{}
			continue
		}
		if isSubscribe || q.state == queueClosed {
			dropped = append(dropped, c)
			continue
		}
		if !isQuery(c) {
			q.add(&call{Call: c, load: core.LoadOf(c), queuedAt: now})
			continue
		}
		for _, chunk := range splitCall(c) {
			q.pendingQueries++
			q.backlog = append(q.backlog, &call{Call: chunk, load: core.LoadOf(chunk), queuedAt: now})
		}
	}
	q.dispatch()
	return dropped, subscribe
}

// add queues a call other than a query. Agents resend updates while a slow master has yet to handle their
// acknowledgements; one for each update is enough.
func (q *queue) add(c *call) {
	if ack, ok := c.Call.(core.Acknowledge); ok {
		key := ackKey{ack.Task, string(ack.UUID)}
		if _, repeated := q.acks[key]; repeated {
			return
		}
		q.acks[key] = struct{}{}
	}
	q.pending++
	if isOfferControl(c.Call) {
		q.current.control = c
		q.batches, q.current = append(q.batches, q.current), new(batch)
		return
	}
	c.batch = q.current
	c.batch.incomplete++
	q.backlog = append(q.backlog, c)
}

// dispatch passes calls on to the lanes, as far as the order allows.
func (q *queue) dispatch() {
	if q.state != queueOpen {
		return
	}
	last := len(q.lanes) - 1
	for _, c := range q.backlog {
		if isQuery(c.Call) {
			q.lanes[last].enqueue(c)
		} else {
			q.lanes[laneOf(laneKey(c.Call), last)].enqueue(c)
		}
	}
	q.backlog = nil
	q.dispatchControls()
}

// dispatchControls passes on the offer controls whose turn has come. Each REVIVE makes Mesos examine all agents, so
// only one for each role is in flight, and the last of those that have waited for it replaces the others.
func (q *queue) dispatchControls() {
	if q.reviving > 0 {
		return
	}
	var revives []*call // the last one of each role
	n := 0
	for ; n < len(q.batches) && q.batches[n].incomplete == 0; n++ {
		c := q.batches[n].control
		if revive, ok := c.Call.(core.Revive); ok {
			revives = append(slices.DeleteFunc(revives, func(earlier *call) bool { return earlier.Call == revive }), c)
		}
	}
	q.reviving = len(revives)
	for _, b := range q.batches[:n] {
		if _, isRevive := b.control.Call.(core.Revive); isRevive && !slices.Contains(revives, b.control) {
			q.pending--
			continue
		}
		b.control.queuedAt = time.Now() // the calls that it waited for have reported their own time
		q.lanes[0].enqueue(b.control)
	}
	q.batches = q.batches[n:]
}

// complete marks a call as finished, and dispatches the calls that were waiting for it.
func (q *queue) complete(c *call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch c := c.Call.(type) {
	case core.Reconcile:
		q.pendingQueries--
		return
	case core.Revive:
		q.reviving--
	case core.Acknowledge:
		delete(q.acks, ackKey{c.Task, string(c.UUID)})
	}
	q.pending--
	if c.batch != nil {
		c.batch.incomplete--
	}
	q.dispatchControls()
	q.signalDrained()
}

// whenDrained returns a channel that is closed once every call performed so far has completed, or its subscription has
// ended. Queries do not count.
func (q *queue) whenDrained() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.drained == nil {
		q.drained = make(chan struct{})
	}
	drained := q.drained
	q.signalDrained()
	return drained
}

func (q *queue) signalDrained() {
	if q.drained != nil && q.pending == 0 {
		close(q.drained)
		q.drained = nil
	}
}

// take returns the calls that wait for a lane.
func (q *queue) take(l *lane) []*call {
	q.mu.Lock()
	defer q.mu.Unlock()
	calls := l.waiting
	l.waiting = nil
	return calls
}

func (q *queue) expectSubscribe() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expected = true
}

func (q *queue) open(lanes []*lane) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.state, q.lanes = queueOpen, lanes
	q.dispatch()
}

// close ends a subscription, whose lanes must have ended. It returns the calls that were never written.
func (q *queue) close() []*call {
	q.mu.Lock()
	defer q.mu.Unlock()
	var unsent []*call
	for _, l := range q.lanes {
		unsent = append(append(unsent, l.taken...), l.waiting...)
	}
	unsent = append(unsent, q.backlog...)
	for _, b := range q.batches {
		unsent = append(unsent, b.control)
	}
	q.state, q.lanes, q.backlog, q.batches = queueClosed, nil, nil, nil
	q.pending, q.pendingQueries, q.reviving = 0, 0, 0
	q.signalDrained()
	return unsent
}

// depth returns the numbers of queued and in-flight calls.
func (q *queue) depth() (queued, inFlight int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiting := len(q.backlog) + len(q.batches)
	for _, l := range q.lanes {
		waiting += len(l.waiting)
	}
	return waiting, q.pending + q.pendingQueries - waiting
}

// laneOf returns the lane of a key. It uses FNV-1a, so that the lane does not change between runs.
func laneOf(key string, lanes int) int {
	hash := uint32(2166136261)
	for i := range len(key) {
		hash = (hash ^ uint32(key[i])) * 16777619
	}
	return int(hash % uint32(lanes))
}
