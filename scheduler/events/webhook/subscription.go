package webhook

import (
	"fmt"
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

// maxDeadLetters is the number of dead letters that the core keeps of a webhook.
const maxDeadLetters = 1_000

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

// attempt is one attempt to deliver an event.
type attempt struct {
	at      int64
	event   engine.EventID
	typ     string
	job     string
	number  uint32
	outcome outcome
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

// enqueue schedules the next attempt of a queue.
func (s *subscription) enqueue(q *queue) {
	if q.retryAt != 0 && s.probes == 0 {
		s.waiting.add(q)
		return
	}
	s.ready = append(s.ready, q)
}

// promoteDue moves queues whose delay has passed to ready.
func (s *subscription) promoteDue(now int64) {
	for len(s.waiting) > 0 && s.waiting[0].retryAt <= now {
		q := s.waiting[0]
		s.waiting.remove(q)
		q.retryAt = 0
		s.ready = append(s.ready, q)
	}
}

// maxInFlight returns the maximum number of concurrent deliveries.
func (s *subscription) maxInFlight() int {
	if s.probes > 0 {
		return 1
	}
	return maxConcurrentJobs
}

// takeNext returns the queue whose first event, or all of whose events, should be delivered now, and marks these as in
// flight. It returns nil if there is none.
func (s *subscription) takeNext(now int64) *queue {
	s.promoteDue(now)
	if s.inFlight >= s.maxInFlight() || len(s.ready) == 0 {
		return nil
	}
	q := s.ready[0]
	if s.isNotifier() {
		s.pace(q, now)
	}
	if s.retryAt > now || s.batchUntil > now {
		return nil
	}
	s.ready[0] = nil
	s.ready = s.ready[1:]
	q.inFlight = 1
	if s.isNotifier() {
		q.inFlight, s.batchUntil = len(q.entries), 0
	}
	s.inFlight++
	s.touch(q.head())
	return q
}

// touch records that e was attempted or given up.
func (s *subscription) touch(e *entry) {
	if !s.isNotifier() && s.isUntouched(e) {
		s.touched = e.id
	}
	s.saver.markDirty()
}

// isUntouched reports whether neither an event nor any later one was tried or given up.
func (s *subscription) isUntouched(e *entry) bool {
	return e.dead == nil && s.policy.lineage.Compare(s.touched, e.id) < 0
}

// nextWake returns when takeNext may return another queue, or 0 if that requires another event.
func (s *subscription) nextWake() int64 {
	if s.inFlight >= s.maxInFlight() {
		return 0
	}
	wake := int64(0)
	if len(s.waiting) > 0 {
		wake = s.waiting[0].retryAt
	}
	if len(s.ready) > 0 {
		wake = max(s.retryAt, s.batchUntil, 1)
	}
	if wake != 0 {
		wake = max(wake, s.retryAt)
	}
	return wake
}

// finishAttempt processes the outcome of a delivery that takeNext had started.
func (s *subscription) finishAttempt(q *queue, a attempt, now int64) {
	s.inFlight--
	a.number = q.head().attempts + 1
	s.recordAttempt(a)
	if a.outcome.delivered {
		s.onSuccess(q, now)
	} else {
		s.onFailure(q, a, now)
	}
	q.inFlight = 0
	s.saver.markDirty()
	s.requeue(q)
}

// requeue schedules the remaining events of a queue, or removes the queue.
func (s *subscription) requeue(q *queue) {
	if len(q.entries) == 0 {
		delete(s.lanes, q.lane)
		return
	}
	s.enqueue(q)
}

func (s *subscription) recordAttempt(a attempt) {
	s.recent = append([]attempt{a}, s.recent[:min(len(s.recent), maxRecentAttempts-1)]...)
}

// onSuccess removes the delivered events from q and clears the failure state.
func (s *subscription) onSuccess(q *queue, now int64) {
	for range q.inFlight {
		e := s.pop(q)
		if e.dead != nil {
			s.saver.unsaved.Redelivered = append(s.saver.unsaved.Redelivered, e.id.Position())
			s.dead--
		}
		s.counts.delivered += 1 + e.more.Sum()
	}
	q.failures, q.failingSince, q.retryAt, q.err, q.received = 0, 0, 0, "", nil
	s.sentAt = now
	s.counts.deliveredAt = s.policy.clock.toWall(now)
	s.markHealthy()
}

// markHealthy clears the failure state after the consumer has responded.
func (s *subscription) markHealthy() {
	s.failingSince, s.failures, s.err, s.retryAt = 0, 0, "", 0
	clear(s.suspects)
	if s.probes > 0 {
		s.retryNow()
	}
}

// retryNow makes all failed events due immediately, but keeps their failure counts.
func (s *subscription) retryNow() {
	s.probes, s.retryAt = 0, 0
	clear(s.suspects)
	for len(s.waiting) > 0 {
		q := s.waiting[0]
		s.waiting.remove(q)
		q.retryAt = 0
		s.ready = append(s.ready, q)
	}
	for _, q := range s.ready {
		q.retryAt = 0
	}
}

// pop removes the first event of a queue.
func (s *subscription) pop(q *queue) *entry {
	e := q.head()
	q.dropHead()
	s.entries--
	s.bytes -= e.size
	s.policy.heldBytes -= e.size
	s.touch(e)
	return e
}

// onFailure records a failed attempt and schedules the retry. It may also dead-letter events or disable the webhook.
func (s *subscription) onFailure(q *queue, a attempt, now int64) {
	at := a.at
	for _, e := range q.entries[:q.inFlight] {
		e.attempts++
		if e.firstAttemptAt == 0 {
			e.firstAttemptAt = at
		}
	}
	q.failures++
	q.err = a.outcome.err
	if q.failingSince == 0 {
		q.failingSince = at
	}
	s.counts.failed++
	s.failures++
	s.err = a.outcome.err
	if s.failingSince == 0 {
		s.failingSince = at
	}
	q.retryAt = now + s.backoff(q.failures)
	if len(a.outcome.served) > 0 && !a.outcome.final {
		q.markServed(a.outcome.served)
	}
	if q.received != nil {
		q.retryAt = now + notifyInterval // later events are for all recipients
	}
	if a.outcome.retryAfter > 0 { // the consumer requested the delay, so it applies to all events
		s.retryAt = max(s.retryAt, now+a.outcome.retryAfter.Milliseconds())
	}
	if a.outcome.gone {
		s.disable(a.outcome.err)
		return
	}
	s.detectOutage(q, now)
	s.expire(q, a.outcome.final, now)
}

func (s *subscription) backoff(failures uint32) int64 {
	return backoff(failures, s.policy.jitter()).Milliseconds()
}

// detectOutage counts failures of different jobs. After maxSuspects, the consumer is considered down: it is then probed
// with one event at a time, each of a different job.
func (s *subscription) detectOutage(q *queue, now int64) {
	if s.probes > 0 {
		s.probes++
		s.retryAt = max(s.retryAt, now+s.backoff(s.probes))
		return
	}
	s.suspects[q.job] = true
	if len(s.suspects) < maxSuspects {
		return
	}
	s.probes = 1
	s.retryAt = max(s.retryAt, now+s.backoff(1))
	for len(s.waiting) > 0 {
		other := s.waiting[0]
		s.waiting.remove(other)
		s.ready = append(s.ready, other)
	}
}

// expire turns events that were retried for too long into dead letters: the ones just attempted, and any that waited as
// long behind them or for the consumer. If the failure was final, the former are not retried.
func (s *subscription) expire(q *queue, final bool, now int64) {
	for ; q.inFlight > 0 && s.mayDeadLetter(now) && (final || s.isExpired(q, q.head(), now)); q.inFlight-- {
		s.deadLetter(q, now)
		q.retryAt = 0 // try the next event at least once
	}
	q.inFlight = 0
	if final { // the next events are not to blame
		q.failures, q.failingSince, s.sentAt = 0, 0, now
	}
	if s.probes == 0 || now-s.failingSince < s.retryFor() {
		return
	}
	for _, other := range s.lanes { // the attempts tested the consumer on behalf of all queues
		for other.inFlight == 0 && len(other.entries) > 0 && s.isExpired(other, other.head(), now) &&
			s.mayDeadLetter(now) {
			s.deadLetter(other, now)
		}
	}
	s.removeEmptyQueues()
}

func (s *subscription) retryFor() int64 { return s.policy.retryFor.Milliseconds() }

// isExpired reports whether e has been failing, or waiting behind failures, for the whole retry period.
func (s *subscription) isExpired(q *queue, e *entry, now int64) bool {
	cutoff := now - s.retryFor()
	since := q.failingSince
	if s.probes > 0 && s.failingSince != 0 && (since == 0 || s.failingSince < since) {
		since = s.failingSince
	}
	return e.attempts > 0 && e.firstAttemptAt <= cutoff || since != 0 && since <= cutoff && e.began <= cutoff
}

// removeEmptyQueues removes empty queues from ready.
func (s *subscription) removeEmptyQueues() {
	kept := s.ready[:0]
	for _, q := range s.ready {
		if len(q.entries) > 0 {
			kept = append(kept, q)
		} else {
			delete(s.lanes, q.lane)
		}
	}
	clear(s.ready[len(kept):])
	s.ready = kept
}

// deadLetter turns the first event of a queue into a dead letter.
func (s *subscription) deadLetter(q *queue, now int64) {
	e, unsaved, clock := s.pop(q), &s.saver.unsaved, &s.policy.clock
	s.counts.dropped += e.more.Sum()
	reason := q.err
	if reason == "" {
		reason = s.err
	}
	if e.dead != nil {
		unsaved.Failed = append(unsaved.Failed, failedRedelivery(e.dead, e.attempts, clock.toWall(now), reason))
		return
	}
	unsaved.Dead = append(unsaved.Dead,
		&record.DeadLetter{Webhook: s.hook.Id, At: e.id.Position(), Job: e.event.Job, Type: e.event.Type,
			Attempts: e.attempts, EventAt: e.event.At, FirstAt: clock.toWall(e.firstAttemptAt),
			LastAt: clock.toWall(now), Error: reason})
	s.dead++
}

// failedRedelivery returns a copy of d, updated for a redelivery that failed at the given wall clock time.
func failedRedelivery(d *record.DeadLetter, attempts uint32, at int64, reason string) *record.DeadLetter {
	return &record.DeadLetter{Webhook: d.Webhook, At: d.At, Job: d.Job, Type: d.Type, EventAt: d.EventAt,
		FirstAt:     d.FirstAt,
		RedeliverAt: d.RedeliverAt, Attempts: d.Attempts + attempts, LastAt: at, Error: reason}
}

// mayDeadLetter reports whether an event may become a dead letter. If the maximum number is reached, and the
// consumer has accepted nothing for the whole retry period, it disables the webhook instead, because more
// dead letters would displace others. Once enabled again, the webhook can continue where it stopped.
func (s *subscription) mayDeadLetter(now int64) bool {
	if s.dead < maxDeadLetters || s.failingSince == 0 || now-s.failingSince < s.retryFor() {
		return s.saver.unsaved.Disable == ""
	}
	s.disable(
		fmt.Sprintf("nothing was delivered since %s, in %d attempts, and it has %d dead letters; the last attempt: %s",
			time.UnixMilli(s.policy.clock.toWall(s.failingSince)).UTC().Format(time.RFC3339),
			s.failures, s.dead, s.err))
	return false
}

// farFuture is a time that never comes.
const farFuture = 1 << 61

// disable ends deliveries. Undelivered events are kept for the case that the webhook is enabled again.
func (s *subscription) disable(reason string) {
	s.saver.unsaved.Disable = reason
	s.retryAt = farFuture
	s.saver.markDirty()
}
