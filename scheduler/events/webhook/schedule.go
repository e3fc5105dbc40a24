package webhook

// This file decides which of a subscription's events is delivered next, and when.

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
