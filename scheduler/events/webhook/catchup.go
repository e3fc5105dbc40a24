package webhook

import (
	"errors"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// readKind is the kind of events that a subscription reads next.
type readKind int

const (
	readNone readKind = iota
	readPending
	readMarked
	readStream
)

// nextRead returns the kind and time of a subscription's next read. Pending events come first, because they precede all
// others in order. Dead letters delay nothing.
func (s *subscription) nextRead(now int64) (readKind, int64) {
	switch r := &s.reader; {
	case r.busy || !s.needsEvents():
		return readNone, 0
	case len(r.pending) > 0:
		return readPending, r.retryAt
	case len(r.marked) > 0 && (r.markedRetryAt <= now || s.atTail):
		return readMarked, r.markedRetryAt
	case !s.atTail:
		return readStream, r.retryAt
	}
	return readNone, 0
}

// startReads starts the reads that a subscription needs.
func (dp *dispatcher) startReads(s *subscription, now int64) {
	for !s.loop.awaitsReader {
		kind, at := s.nextRead(now)
		if kind == readNone || at > now {
			return
		}
		switch kind {
		case readPending:
			dp.readAsync(s, dp.fetchPending(s))
		case readMarked:
			dp.readAsync(s, dp.fetchMarked(s))
		case readStream:
			dp.readLog(s, now)
		case readNone:
		}
	}
}

// readLog reads events that the engine still keeps.
func (dp *dispatcher) readLog(s *subscription, now int64) {
	events, err := dp.Engine.After(s.through, maxRead)
	var gone *engine.GoneError
	switch {
	case errors.As(err, &gone) && dp.Backlog != nil:
		dp.readAsync(s, dp.readHistory(s))
		return
	case errors.As(err, &gone):
		dp.skipGap(s, gone, now)
		return
	case err != nil:
		s.reader.problem, s.reader.retryAt = err.Error(), now+readRetryDelay
		return
	}
	s.reader.source, s.reader.problem = fromLog, ""
	switch all := s.ingest(events, dp.pos) && (len(events) < maxRead || events[len(events)-1].ID.Compare(dp.pos) > 0); {
	case all && s.awaitsStart:
		s.reader.retryAt = now + startPollInterval
	case all:
		s.atTail, s.reader.source = true, "" // it has read everything passed to the tail so far
	}
}

// skipGap advances past events that are no longer retained anywhere.
func (dp *dispatcher) skipGap(s *subscription, gone *engine.GoneError, now int64) {
	oldest, ok := dp.policy.lineage.GapEnd(s.through, gone)
	if !ok {
		s.reader.problem, s.reader.retryAt = gone.Error(), now+readRetryDelay
		return
	}
	message := "webhook missed events that are no longer kept"
	if oldest.Incarnation != s.through.Incarnation {
		message = "webhook has a gap, because the state was restored"
	}
	dp.Log.Warn(message, "webhook", s.hook.Id, "after", s.through.String(), "through", oldest.String())
	s.recordGap(oldest, now)
}

// readAsync runs read, which reads history, in a goroutine, and then the function that it returns in the loop. It runs
// at most maxReaders at a time.
func (dp *dispatcher) readAsync(s *subscription, read func() (done func())) {
	if dp.readers >= maxReaders {
		s.loop.awaitsReader = true
		dp.readWaiters = append(dp.readWaiters, s)
		return
	}
	dp.readers++
	s.reader.busy = true
	dp.workers.Go(func() {
		done := read()
		dp.runInLoop(func() {
			dp.readers--
			s.reader.busy = false
			if len(dp.readWaiters) > 0 {
				next := dp.readWaiters[0]
				dp.readWaiters = dp.readWaiters[1:]
				next.loop.awaitsReader = false
				dp.schedule(next)
			}
			if !s.loop.removed {
				done()
				dp.schedule(s)
			}
		})
	})
}

// readHistory returns a function for readAsync that reads events that the engine no longer retains.
func (dp *dispatcher) readHistory(s *subscription) func() (done func()) {
	after, ctx := s.through, s.loop.ctx
	return func() func() {
		events, err := dp.eventReader().Read(ctx, after, maxRead)
		return func() { dp.onHistoryRead(s, events, err) }
	}
}

// onHistoryRead processes events read from history.
func (dp *dispatcher) onHistoryRead(s *subscription, events []engine.Published, err error) {
	now := dp.nowMillis()
	var gone *engine.GoneError
	switch {
	case errors.As(err, &gone):
		dp.skipGap(s, gone, now)
	case err != nil:
		s.reader.problem, s.reader.retryAt = readErrorText(err), now+readRetryDelay
	case len(events) == 0:
		s.reader.problem, s.reader.retryAt = readErrorText(errBehind), now+readRetryDelay
	default:
		s.reader.source, s.reader.problem = fromHistory, ""
		s.ingest(events, dp.pos)
	}
}

// fetchPending returns a function for readAsync that fetches the events that were pending when this term began.
func (dp *dispatcher) fetchPending(s *subscription) func() (done func()) {
	ctx := s.loop.ctx
	var ids []engine.EventID
	for _, p := range s.reader.pending[:min(len(s.reader.pending), maxFetched)] {
		ids = append(ids, p.id)
	}
	return func() func() {
		f := dp.fetchAll(ctx, ids)
		return func() {
			dp.onPendingFetched(s, f)
			s.reader.problem = ""
			if f.err != nil {
				s.reader.problem, s.reader.retryAt = readErrorText(f.err), dp.nowMillis()+readRetryDelay
			}
		}
	}
}

// fetchMarked returns a function for readAsync that fetches the dead letters to be redelivered.
func (dp *dispatcher) fetchMarked(s *subscription) func() (done func()) {
	ctx := s.loop.ctx
	var ids []engine.EventID
	for _, d := range s.reader.marked[:min(len(s.reader.marked), maxFetched)] {
		ids = append(ids, engine.IDAt(d.At))
	}
	return func() func() {
		f := dp.fetchAll(ctx, ids)
		return func() {
			dp.onMarkedFetched(s, ids, f)
			if f.err != nil {
				s.reader.problem, s.reader.markedRetryAt = readErrorText(f.err), dp.nowMillis()+readRetryDelay
			}
		}
	}
}

func readErrorText(err error) string {
	if errors.Is(err, errBehind) {
		return err.Error()
	}
	return "history cannot be read: " + err.Error()
}

// onPendingFetched processes fetched pending events.
func (dp *dispatcher) onPendingFetched(s *subscription, f fetchResult) {
	for i, e := range f.events {
		p := s.reader.pending[i]
		switch {
		case e == nil:
			dp.Log.Warn("webhook missed an event that is no longer kept", "webhook", s.hook.Id, "event", p.id.String())
			s.counts.dropped++
		case s.filter.accepts(e):
			s.resume(p, e)
		}
	}
	s.reader.pending = s.reader.pending[len(f.events):]
	s.saver.markDirty()
}

// onMarkedFetched queues fetched dead letters, unless their redelivery was canceled meanwhile.
func (dp *dispatcher) onMarkedFetched(s *subscription, ids []engine.EventID, f fetchResult) {
	for i, e := range f.events {
		d := s.redeliveries[ids[i]]
		if d == nil {
			continue
		}
		if e != nil {
			s.push(&entry{id: ids[i], event: e, dead: d})
			continue
		}
		lost := failedRedelivery(d, 0, dp.policy.clock.toWall(dp.nowMillis()), "its content is no longer kept")
		s.saver.unsaved.Failed = append(s.saver.unsaved.Failed, lost)
	}
	taken := map[engine.EventID]bool{}
	for _, id := range ids[:len(f.events)] {
		taken[id] = true
	}
	kept := s.reader.marked[:0:0]
	for _, d := range s.reader.marked {
		if !taken[engine.IDAt(d.At)] {
			kept = append(kept, d)
		}
	}
	s.reader.marked = kept
	s.saver.markDirty()
}
