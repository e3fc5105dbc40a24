package webhook

import "github.com/perigee-sched/perigee/scheduler/engine"

// This file applies the outcome of a delivery to its subscription.

// attempt is one attempt to deliver an event.
type attempt struct {
	at      int64
	event   engine.EventID
	typ     string
	job     string
	number  uint32
	outcome outcome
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

// farFuture is a time that never comes.
const farFuture = 1 << 61

// disable ends deliveries. Undelivered events are kept for the case that the webhook is enabled again.
func (s *subscription) disable(reason string) {
	s.saver.unsaved.Disable = reason
	s.retryAt = farFuture
	s.saver.markDirty()
}
