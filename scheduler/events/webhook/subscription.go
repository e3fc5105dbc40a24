package webhook

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/eventlog"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxWindowEvents and maxWindowBytes bound the events that a subscription holds. At the limit, it
	// accepts no more until half are gone, and then reads the events that it missed.
	maxWindowEvents = 1_000
	maxWindowBytes  = 1 << 20
	// maxConcurrentJobs is the number of jobs whose events are delivered concurrently.
	maxConcurrentJobs = 4
	// maxSuspects is the number of jobs whose events must fail, without a delivery in between, before the
	// consumer is considered down, rather than the events at fault.
	maxSuspects = 3
	// maxRecentAttempts is the number of attempts shown to users.
	maxRecentAttempts = 20
)

// policy holds the settings and state that all subscriptions share.
type policy struct {
	clock     clock
	retryFor  time.Duration  // after that, an event becomes a dead letter
	jitter    func() float64 // returns 0 to 1
	lineage   eventlog.Lineage
	heldBytes int // total bytes of the events held by all subscriptions
}

// maxHeldBytes bounds the events that all subscriptions hold. Beyond it, each may still hold minHeld
// events, so that those that keep up can continue.
const (
	maxHeldBytes = 64 << 20
	minHeld      = 16
)

// subscription manages the deliveries of one webhook: the events that it should receive, and when each
// may be tried. Times are those of the policy's clock.
type subscription struct {
	policy *policy
	hook   *record.Webhook
	filter matcher

	// Events up to through were queued. A subscription at the tail receives new events directly, and does not use
	// through.
	atTail  bool
	through engine.EventID
	reader  reader
	// awaitsStart is set until the event arrives that reports the creation or enabling of the webhook.
	// Deliveries start with the next one.
	awaitsStart bool

	lanes    map[lane]*queue
	ready    []*queue // may be attempted, in this order
	waiting  retryHeap
	entries  int
	bytes    int
	inFlight int
	touched  engine.EventID // the latest event that was tried or given up

	failingSince int64 // time of the first failure since the last success; 0: none
	failures     uint32
	err          string
	suspects     map[string]bool // jobs that failed since the last success; at most maxSuspects
	probes       uint32          // failures in a row since the consumer is considered down; 0: it is up
	retryAt      int64           // earliest next attempt
	sentAt       int64           // time of the last message, if it notifies; 0: none
	batchUntil   int64           // end of the batching window for the next message; 0 if no events wait

	counts       counts
	recent       []attempt                             // newest first
	dead         int                                   // number of dead letters, including unsaved ones
	redeliveries map[engine.EventID]*record.DeadLetter // being redelivered
	saver        saver
	loop         loopState
}

// counts are totals since the webhook was created.
type counts struct {
	delivered, failed, dropped uint64
	deliveredAt                int64                // by the wall clock, as in gaps
	gaps                       []*record.WebhookGap // oldest first
}

func newSubscription(p *policy, w *record.Webhook) *subscription {
	s := &subscription{
		policy:       p,
		lanes:        map[lane]*queue{},
		suspects:     map[string]bool{},
		redeliveries: map[engine.EventID]*record.DeadLetter{},
	}
	s.setHook(w)
	return s
}

// setHook applies a changed webhook. It retries failed events immediately, since the change may have fixed the problem.
func (s *subscription) setHook(w *record.Webhook) {
	s.hook, s.filter = w, newMatcher(w)
	s.retryNow()
	s.dropIf(func(e *entry) bool { return e.dead == nil && !s.filter.accepts(e.event) })
	s.saver.invalidate()
}

// dropIf drops the events that match, except those in flight.
func (s *subscription) dropIf(match func(*entry) bool) {
	for _, q := range s.lanes {
		kept := q.entries[:0:0]
		for i, e := range q.entries {
			if i < q.inFlight || !match(e) {
				kept = append(kept, e)
				continue
			}
			s.entries--
			s.bytes -= e.size
			s.policy.heldBytes -= e.size
		}
		q.entries, q.received = kept, nil
		if len(kept) == 0 && q.heapIndex >= 0 {
			s.waiting.remove(q)
			delete(s.lanes, q.lane)
		}
	}
	s.removeEmptyQueues()
	s.saver.markDirty()
}

// cancelRedelivery drops a dead letter that is no longer to be redelivered.
func (s *subscription) cancelRedelivery(id engine.EventID) {
	delete(s.redeliveries, id)
	matches := func(d *record.DeadLetter) bool { return d != nil && engine.IDAt(d.At) == id }
	s.reader.marked = slices.DeleteFunc(s.reader.marked, matches)
	s.dropIf(func(e *entry) bool { return matches(e.dead) })
}

// hasCapacity reports whether another event may be added. A notifier always has capacity, since it only counts the
// events that do not fit.
func (s *subscription) hasCapacity() bool { return s.isNotifier() || s.fits() }

// fits reports whether another event is within the memory limits.
func (s *subscription) fits() bool {
	if s.policy.heldBytes >= maxHeldBytes {
		return s.entries < minHeld
	}
	return s.entries < maxWindowEvents && s.bytes < maxWindowBytes || s.entries == 0
}

// needsEvents reports whether it is time to read more events.
func (s *subscription) needsEvents() bool {
	if s.isNotifier() {
		return true
	}
	if s.policy.heldBytes >= maxHeldBytes {
		return s.entries <= minHeld/2
	}
	return s.entries <= maxWindowEvents/2 && s.bytes <= maxWindowBytes/2
}

func (s *subscription) laneOf(e *record.Event, redelivery bool) lane {
	if s.isNotifier() {
		return lane{redelivery: redelivery}
	}
	return lane{e.Job, redelivery}
}

// push adds an event.
func (s *subscription) push(e *entry) {
	e.size = sizeOf(e.event)
	e.began = s.policy.clock.fromWall(e.event.At)
	if e.dead != nil {
		e.began = s.policy.clock.fromWall(e.dead.RedeliverAt)
	}
	key := s.laneOf(e.event, e.dead != nil)
	q := s.lanes[key]
	if s.isNotifier() && !s.fits() && q != nil && len(q.entries) > q.inFlight {
		q.entries[len(q.entries)-1].coalesce(e)
		q.received = nil
		s.saver.markDirty()
		return
	}
	if q == nil {
		q = &queue{lane: key, heapIndex: -1}
		s.lanes[key] = q
	}
	q.entries = append(q.entries, e)
	s.entries++
	s.bytes += e.size
	s.policy.heldBytes += e.size
	if len(q.entries) == 1 && q.inFlight == 0 {
		s.enqueue(q)
	}
	s.saver.markDirty()
}
