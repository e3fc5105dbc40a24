package engine

import (
	"context"
	"fmt"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// EventID orders events and identifies each permanently: a restore from a backup starts a new
// incarnation.
type EventID struct {
	Incarnation string
	Index       uint64 // of the journal entry
	Ordinal     int    // within the entry
}

// String returns the form that ParseEventID reads.
func (id EventID) String() string {
	return id.Incarnation + "-" + strconv.FormatUint(id.Index, 10) + "-" + strconv.Itoa(id.Ordinal)
}

// ParseEventID parses an id that a consumer sent back.
func ParseEventID(s string) (EventID, error) {
	parts := strings.Split(s, "-")
	if len(parts) == 3 && parts[0] != "" {
		index, err1 := strconv.ParseUint(parts[1], 10, 64)
		ordinal, err2 := strconv.ParseUint(parts[2], 10, 31)
		if err1 == nil && err2 == nil {
			return EventID{Incarnation: parts[0], Index: index, Ordinal: int(ordinal)}, nil
		}
	}
	return EventID{}, fmt.Errorf("%q is not an event id: expected incarnation-index-ordinal, as the stream gave it", s)
}

func (id EventID) isAfter(index uint64, ordinal int) bool {
	return id.Index > index || id.Index == index && id.Ordinal > ordinal
}

// endOfEntry returns a position after all events of an entry and before those of the next.
func endOfEntry(index uint64) EventID {
	if index == 0 {
		return EventID{}
	}
	return EventID{Index: index, Ordinal: 1<<31 - 1}
}

// Published is a durable event.
type Published struct {
	ID    EventID
	Event *record.Event
}

// GoneError means that events after the requested id are no longer kept.
type GoneError struct{ Oldest string } // resume after this id to get all events that are kept

func (e *GoneError) Error() string {
	return "events after that id are no longer kept; the oldest to resume after is " + e.Oldest
}

var errNotLoaded = fmt.Errorf("%w: the journal is not loaded yet", ErrUnavailable)

// eventLog retains the latest events for followers.
type eventLog struct {
	capacity int

	mu      sync.Mutex
	events  eventQueue
	dropped EventID // the last event that is no longer kept
	through uint64  // all events up to this entry were published
	origin  EventID // the last event when the journal was loaded
	changed chan struct{}
}

func newEventLog(capacity int) *eventLog {
	return &eventLog{capacity: capacity, changed: make(chan struct{})}
}

// publish appends events, which must be newer than all earlier ones. The log is then complete up to the entry through.
func (l *eventLog) publish(events []Published, through uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.append(events, through)
}

func (l *eventLog) append(events []Published, through uint64) {
	l.through = max(l.through, through)
	if len(events) == 0 {
		return
	}
	l.events.push(events)
	// Trim only now and then, so that the cost of a publish depends on its own events.
	if extra := l.events.length - l.capacity; extra > l.capacity/4 {
		l.dropped = l.events.dropOldest(extra)
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// load takes over the events of a journal that was loaded up to the entry through. They come after dropped, whose
// incarnation is ignored. If the log was loaded before, it continues where it was, unless events are missing in
// between: then it starts afresh.
func (l *eventLog) load(incarnation string, dropped EventID, events []Published, through uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.dropped.Incarnation == ""
	if !first && l.dropped.Incarnation == incarnation && dropped.Index <= l.through {
		i := sort.Search(len(events), func(i int) bool { return events[i].ID.Index > l.through })
		l.append(events[i:], through)
		return
	}
	l.through = through
	l.dropped = dropped
	l.dropped.Incarnation = incarnation
	if first {
		l.origin = l.dropped
		if n := len(events); n > 0 {
			l.origin = events[n-1].ID
		}
	}
	if extra := len(events) - l.capacity; extra > 0 {
		l.dropped = events[extra-1].ID
		events = events[extra:]
	}
	l.events = eventQueue{}
	l.events.push(events)
	close(l.changed)
	l.changed = make(chan struct{})
}

// since returns up to max events after id, oldest first, and a channel that is closed when more arrive.
func (l *eventLog) since(id EventID, max int) ([]Published, <-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id == (EventID{}) {
		id = l.origin // following since before the journal was loaded
	}
	if l.dropped.Incarnation == "" && id != (EventID{}) {
		return nil, nil, errNotLoaded
	}
	if id.Incarnation != l.dropped.Incarnation || l.dropped.isAfter(id.Index, id.Ordinal) {
		return nil, nil, &GoneError{Oldest: l.dropped.String()}
	}
	return l.events.after(id, max), l.changed, nil
}

// all returns the events that are kept, the last event before them, and the journal index up to which
// they are complete.
func (l *eventLog) all() (events eventQueue, before EventID, through uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.events, l.dropped, l.through
}

// last returns the id of the newest event.
func (l *eventLog) last() EventID {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := l.events.length; n > 0 {
		return l.events.at(n - 1).ID
	}
	return l.dropped
}

// Follower reads the events in order, one batch at a time.
type Follower struct {
	log *eventLog
	at  EventID
}

// BacklogEnd returns the position at which the follower will have read all events published so far.
func (f *Follower) BacklogEnd() EventID {
	if last := f.log.last(); last.isAfter(f.at.Index, f.at.Ordinal) {
		return last
	}
	return f.at
}

// Next waits for events and returns 1 to 1,000 of them. It returns a *GoneError if the follower was too
// slow, and ctx's error if ctx ends.
func (f *Follower) Next(ctx context.Context) ([]Published, error) {
	for {
		events, more, err := f.log.since(f.at, 1000)
		if err != nil {
			return nil, err
		}
		if len(events) > 0 {
			f.at = events[len(events)-1].ID
			return events, nil
		}
		select {
		case <-more:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
