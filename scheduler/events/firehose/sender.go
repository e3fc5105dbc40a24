package firehose

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/cloudevent"
	"github.com/perigee-sched/perigee/scheduler/events/eventlog"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// batchSize is the number of events per batch.
	batchSize = 1_000
	// saveInterval is the minimum interval between saves of the position. After a crash, the next leader resends the
	// events since the last save.
	saveInterval = time.Second
	// readRetryDelay is the delay before history is read again after it failed or had nothing.
	readRetryDelay = time.Second
	// writeTimeout bounds one save of the cursor.
	writeTimeout = 30 * time.Second
	// logInterval is how often the log says that sending still fails.
	logInterval = 10 * time.Minute
	// leaveGrace is how long a batch may take when this scheduler hands over, and the save after it.
	leaveGrace = 500 * time.Millisecond
)

var backoff = retry.Backoff{Min: time.Second, Max: time.Minute}

// sender sends events during one term of leadership.
type sender struct {
	*Runner
	pos      engine.EventID // everything up to here was sent, rejected or lost
	lineage  eventlog.Lineage
	cursor   *record.WebhookCursor
	dirty    bool // cursor has unsaved changes
	savedAt  time.Time
	loggedAt map[string]time.Time // when each send error was last logged
}

// newSender returns a sender that resumes at the saved position. Without one, it starts with the events from now on.
func newSender(r *Runner, v *engine.View) *sender {
	s := &sender{
		Runner:   r,
		lineage:  eventlog.LineageOf(v.Cluster()),
		pos:      r.Engine.Newest(),
		cursor:   &record.WebhookCursor{Id: record.KeyFirehose},
		dirty:    true,
		loggedAt: map[string]time.Time{},
	}
	if c := v.Firehose(); c != nil {
		s.pos, s.cursor, s.dirty = engine.IDAt(c.Through), proto.CloneOf(c), false
	}
	if !s.lineage.Has(s.pos.Incarnation) { // there is no position to resume from
		s.pos, s.dirty = engine.EventID{Incarnation: s.lineage.Current}, true
	}
	s.cursor.Through = s.pos.Position()
	return s
}

func (s *sender) run(ctx context.Context) {
	for ctx.Err() == nil {
		if s.dirty && time.Since(s.savedAt) >= saveInterval {
			s.save(ctx, writeTimeout)
		}
		events, err := s.next(ctx)
		var gone *engine.GoneError
		switch {
		case errors.As(err, &gone):
			if !s.skipGap(gone) {
				_ = retry.Sleep(ctx, readRetryDelay)
			}
		case ctx.Err() != nil, s.dirty && errors.Is(err, context.DeadlineExceeded): // shutting down, or time to save
		case err != nil:
			s.Log.Warn("cannot read the next events; retrying", "after", s.pos.String(), "error", err)
			_ = retry.Sleep(ctx, readRetryDelay)
		case len(events) == 0: // history has not caught up yet
			_ = retry.Sleep(ctx, readRetryDelay)
		default:
			s.send(ctx, events)
		}
	}
}

// next returns the next events. It waits for them only until the next save is due.
func (s *sender) next(ctx context.Context) ([]engine.Published, error) {
	wait, cancel := ctx, context.CancelFunc(func() {})
	if s.dirty {
		wait, cancel = context.WithDeadline(ctx, s.savedAt.Add(saveInterval))
	}
	defer cancel()
	f, err := s.Engine.Follow(s.pos.String())
	if err == nil {
		var events []engine.Published
		if events, err = f.Next(wait); err == nil {
			return events, nil
		}
	}
	if eventlog.IsGone(err) {
		return eventlog.Reader{Memory: s.Engine, Backlog: s.Backlog, Lineage: s.lineage}.Read(ctx, s.pos, batchSize)
	}
	return nil, err
}

// skipGap advances past events that are no longer retained anywhere, and records the gap. It returns false if there is
// no later event to continue from.
func (s *sender) skipGap(gone *engine.GoneError) bool {
	oldest, ok := s.lineage.GapEnd(s.pos, gone)
	if !ok {
		s.Log.Warn("cannot read the next events; retrying", "after", s.pos.String(), "error", gone)
		return false
	}
	if oldest.Incarnation != s.pos.Incarnation {
		s.Log.Warn("the events have a gap, because the state was restored", "after", s.pos.String())
		s.cursor.Gaps = eventlog.AppendGap(s.cursor.Gaps, s.pos, oldest, time.Now().UnixMilli())
	} else if s.pos.Index > 0 { // else they were before the first event of a restored state
		lost := oldest.Index - s.pos.Index
		s.Log.Error("events were lost: they were no longer kept when the firehose reached them",
			"after", s.pos.String(), "through", oldest.String(), "entries", lost)
		s.Stats.Expired.Add(lost)
		s.cursor.Dropped += lost
		s.cursor.Gaps = eventlog.AppendGap(s.cursor.Gaps, s.pos, oldest, time.Now().UnixMilli())
	}
	s.advance(oldest)
	return true
}

func (s *sender) advance(id engine.EventID) {
	s.pos, s.cursor.Through, s.dirty = id, id.Position(), true
}

// send sends events, retrying with backoff until they are stored or ctx ends.
func (s *sender) send(ctx context.Context, published []engine.Published) {
	events, last := s.encode(published), published[len(published)-1].ID
	s.Stats.oldest.Store(published[0].Event.At)
	if ctx.Err() != nil {
		return
	}
	for attempt := range backoff.Attempts(ctx) {
		rejected, err := s.attempt(ctx, events)
		if err == nil {
			s.recordSuccess(events, rejected)
			s.advance(last)
			if s.lineage.Compare(s.Engine.Newest(), last) <= 0 {
				s.Stats.oldest.Store(0)
			}
			return
		}
		if ctx.Err() == nil {
			s.recordFailure(ctx, err, backoff.Delay(attempt))
		}
	}
}

// attempt sends a batch once. When ctx ends, a batch in flight gets leaveGrace to complete.
func (s *sender) attempt(ctx context.Context, events []Event) ([]Rejected, error) {
	if len(events) == 0 {
		return nil, nil
	}
	sendCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		_ = retry.Sleep(sendCtx, leaveGrace)
		cancel()
	})()
	return s.Destination.Send(sendCtx, events)
}

func (s *sender) recordSuccess(events []Event, rejected []Rejected) {
	if len(events) == 0 {
		return
	}
	for _, r := range rejected {
		s.Log.Error("the destination rejected an event; dropping it", "event", r.ID, "error", r.Err)
	}
	sent := uint64(len(events) - len(rejected))
	s.Stats.Sent.Add(sent)
	s.Stats.Rejected.Add(uint64(len(rejected)))
	s.cursor.Delivered += sent
	s.cursor.Failed += uint64(len(rejected))
	s.cursor.DeliveredAt = time.Now().UnixMilli()
	if s.cursor.FailingSince != 0 {
		s.Log.Info("sending events has recovered", "failing_since", time.UnixMilli(s.cursor.FailingSince).UTC())
		s.cursor.FailingSince, s.cursor.Failures, s.cursor.LastError = 0, 0, ""
	}
	s.Stats.Failing.Store(false)
}

// recordFailure records a send error. It logs and saves the error when it is new, and then once per logInterval.
// Several brokers may fail in turn, each for its own reason.
func (s *sender) recordFailure(ctx context.Context, err error, delay time.Duration) {
	c, now := s.cursor, time.Now()
	if c.FailingSince == 0 {
		c.FailingSince = now.UnixMilli()
		clear(s.loggedAt)
	}
	c.Failures++
	c.LastError = err.Error()
	s.Stats.Failing.Store(true)
	s.dirty = true
	if last, ok := s.loggedAt[c.LastError]; !ok || now.Sub(last) >= logInterval {
		s.loggedAt[c.LastError] = now
		s.Log.Error("cannot send events; retrying", "error", err, "after", s.pos.String(),
			"waiting", s.Stats.Lag().Round(time.Second), "retry_in", delay)
		s.save(ctx, writeTimeout)
	}
}

// encode converts events to their wire format. As for webhooks without types, audit events are omitted.
func (s *sender) encode(published []engine.Published) []Event {
	events := make([]Event, 0, len(published))
	for _, p := range published {
		if p.Event.Type == api.AuditType {
			continue
		}
		id := p.ID.String()
		e := cloudevent.ForReader(func(string) bool { return true }, s.Cluster, id, p.Event)
		text, err := json.Marshal(e)
		if err != nil {
			panic(err) // an event can always be encoded
		}
		events = append(events, Event{ID: id, Subject: e.Subject, JSON: text})
	}
	return events
}

// save saves the position if this scheduler still leads.
func (s *sender) save(ctx context.Context, timeout time.Duration) {
	if !s.dirty || !s.Engine.Leads() {
		return
	}
	s.savedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _, err := s.Engine.Do(ctx, core.Request{
		Actor: "perigee", Op: core.SaveDeliveries{Firehose: proto.CloneOf(s.cursor)},
	})
	if err != nil {
		if errors.Is(ctx.Err(), context.Canceled) {
			return // the last save follows
		}
		s.Log.Warn("cannot save the position of the firehose; a new leader would repeat events", "error", err)
		return
	}
	s.dirty = false
}
