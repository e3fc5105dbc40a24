package webhook

import (
	"context"
	"errors"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/eventlog"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxRead is the number of events per read, and maxFetched the number fetched by id per batch.
	maxRead    = 1_000
	maxFetched = 100
	// readRetryDelay is the delay in ms before history is read again after it failed or had nothing.
	readRetryDelay = 1_000
	// startPollInterval is the interval in ms between checks for the event that a subscription starts with.
	startPollInterval = 20
	// maxReaders is the number of subscriptions that read history at the same time.
	maxReaders = 4
)

// Sources of events, as shown to users.
const (
	fromLog     = "log"
	fromHistory = "history"
)

// reader is the reading state of a subscription.
type reader struct {
	pending       []pendingEvent       // events to fetch before all others, in order
	marked        []*record.DeadLetter // to fetch and redeliver
	busy          bool                 // a read is in progress
	source        string               // the last source
	problem       string               // why reading fails
	retryAt       int64                // earliest next read
	markedRetryAt int64                // earliest next fetch of marked
}

// pendingEvent is an event whose delivery an earlier leader had queued and not finished.
type pendingEvent struct {
	id             engine.EventID
	attempts       uint32
	firstAttemptAt int64
	retryAt        int64
}

// resume continues the delivery of a pending event.
func (s *subscription) resume(p pendingEvent, event *record.Event) {
	key := s.laneOf(event, false)
	if s.lanes[key] == nil && p.attempts > 0 {
		s.lanes[key] = &queue{
			lane:         key,
			heapIndex:    -1,
			failures:     p.attempts,
			failingSince: p.firstAttemptAt,
			retryAt:      p.retryAt,
			err:          s.err,
		}
	}
	s.push(&entry{id: p.id, event: event, attempts: p.attempts, firstAttemptAt: p.firstAttemptAt})
}

// ingest adds the events that match the subscription, up to last, while it has capacity. It reports whether it
// processed all of them.
func (s *subscription) ingest(events []engine.Published, last engine.EventID) (all bool) {
	for _, p := range events {
		if s.policy.lineage.Compare(p.ID, last) > 0 {
			return true
		}
		if s.awaitsStart {
			s.awaitsStart = p.Event.Object != s.hook.Id || !strings.HasPrefix(p.Event.Type, "webhook.")
			s.through = p.ID
			continue
		}
		if s.filter.accepts(p.Event) {
			if !s.hasCapacity() {
				return false
			}
			s.push(&entry{id: p.ID, event: p.Event})
		}
		s.through = p.ID
	}
	s.saver.markDirty()
	return true
}

// leaveTail makes a subscription read events itself, starting with the given one, for which it has no capacity.
func (s *subscription) leaveTail(at engine.EventID) {
	s.atTail, s.through = false, at.Before()
	s.saver.markDirty()
}

// recordGap records that events up to through could not be delivered.
func (s *subscription) recordGap(through engine.EventID, now int64) {
	s.counts.gaps = eventlog.AppendGap(s.counts.gaps, s.through, through, s.policy.clock.toWall(now))
	s.through, s.awaitsStart = through, false
	s.saver.markDirty()
}

// fetchResult is the result of fetching events by their ids.
type fetchResult struct {
	events []*record.Event // in the order of the ids; nil for an event that is no longer kept anywhere
	err    error           // why the rest is missing
}

// fetchAll fetches events, from the engine if it still keeps them.
func (r *Runner) fetchAll(ctx context.Context, ids []engine.EventID) fetchResult {
	var f fetchResult
	for _, id := range ids {
		e, err := r.fetchOne(ctx, id)
		if err != nil {
			f.err = err
			break
		}
		f.events = append(f.events, e)
	}
	return f
}

var errBehind = errors.New("history has not caught up yet")

// fetchOne returns an event from the engine or the backlog, or nil if neither retains it.
func (r *Runner) fetchOne(ctx context.Context, id engine.EventID) (*record.Event, error) {
	found, err := r.eventReader().Read(ctx, id.Before(), 1)
	switch {
	case eventlog.IsGone(err):
		return nil, nil
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, errBehind
	case found[0].ID != id:
		return nil, nil
	}
	return found[0].Event, nil
}

func (r *Runner) eventReader() eventlog.Reader {
	return eventlog.Reader{Memory: r.Engine, Backlog: r.Backlog, Lineage: eventlog.LineageOf(r.Engine.View().Cluster())}
}
