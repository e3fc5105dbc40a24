package webhook

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file gives up on events that have failed for too long.

// maxDeadLetters is the number of dead letters that the core keeps of a webhook.
const maxDeadLetters = 1_000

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
	isConsumerDown := s.probes > 0 && s.failingSince != 0
	hasConsumerFailedFirst := since == 0 || s.failingSince < since
	if isConsumerDown && hasConsumerFailedFirst {
		since = s.failingSince
	}
	hasFailedTooLong := e.attempts > 0 && e.firstAttemptAt <= cutoff
	hasWaitedTooLong := since != 0 && max(since, e.began) <= cutoff
	return hasFailedTooLong || hasWaitedTooLong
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
