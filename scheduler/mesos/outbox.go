package mesos

import (
	"context"
	"sync"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// maxOutbox is how many events may wait for the engine before the driver stops reading the stream.
const maxOutbox = 8192

// outbox holds events on their way to the engine, in order.
type outbox struct {
	mu     sync.Mutex
	events []core.Input
	// responded is 1 + the index of the Responded in events, or 0. It cannot be of an earlier subscription, since the
	// next one starts only after the engine has taken Connecting.
	responded int
	ready     chan struct{} // signals new events; capacity 1
	space     chan struct{} // signals that events were taken; capacity 1
}

func newOutbox() *outbox {
	return &outbox{ready: make(chan struct{}, 1), space: make(chan struct{}, 1)}
}

// put adds events without blocking. It is for responses to calls, which cannot outnumber the calls.
func (o *outbox) put(events ...core.Input) {
	o.mu.Lock()
	o.events = append(o.events, events...)
	o.mu.Unlock()
	signal(o.ready)
}

// putResponded adds a report, or merges it into one that is waiting.
func (o *outbox) putResponded(e core.Responded) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.responded == 0 {
		o.events = append(o.events, e)
		o.responded = len(o.events)
		signal(o.ready)
		return
	}
	waiting := o.events[o.responded-1].(core.Responded)
	o.events[o.responded-1] = core.Responded{Load: waiting.Load.Plus(e.Load), Took: max(waiting.Took, e.Took)}
}

// putBlocking adds an event, and blocks while the outbox is full. Only one goroutine may use it.
func (o *outbox) putBlocking(ctx context.Context, event core.Input) error {
	for {
		o.mu.Lock()
		if len(o.events) < maxOutbox {
			o.events = append(o.events, event)
			o.mu.Unlock()
			signal(o.ready)
			return nil
		}
		o.mu.Unlock()
		select {
		case <-o.space:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// run delivers waiting events in batches until ctx ends.
func (o *outbox) run(ctx context.Context, deliver func(context.Context, ...core.Input) error) error {
	for {
		select {
		case <-o.ready:
		case <-ctx.Done():
			return ctx.Err()
		}
		if events := o.take(); len(events) > 0 {
			if err := deliver(ctx, events...); err != nil {
				return err
			}
		}
	}
}

func (o *outbox) take() []core.Input {
	o.mu.Lock()
	defer o.mu.Unlock()
	events := o.events
	o.events, o.responded = nil, 0
	signal(o.space)
	return events
}

// signal sends to a channel of capacity 1, unless it is full.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
