package engine

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// inboxSize bounds the requests, and the chunks of events, that wait for a step.
	inboxSize      = 1024
	eventsPerChunk = 32
	// eventsPerStep is the number of events from which a step takes no more. Among cheap requests, it is one chunk.
	eventsPerStep = 128
)

// inbox has separate queues for requests and events, so that a request overtakes a flood of status updates.
type inbox struct {
	requests chan *waiter
	events   chan []core.Input
}

func newInbox() inbox {
	return inbox{make(chan *waiter, inboxSize), make(chan []core.Input, inboxSize)}
}

// send adds to a queue of the inbox, and blocks while that is full.
func send[T any](ctx context.Context, queue chan<- T, item T, stopped <-chan struct{}) error {
	select {
	case <-stopped:
		return errShuttingDown
	default:
	}
	select {
	case queue <- item:
		return nil
	case <-stopped:
		return errShuttingDown
	case <-ctx.Done():
		return ctx.Err()
	}
}

// poll returns the next item of a queue, or the zero value if it is empty.
func poll[T any](queue <-chan T) (item T) {
	select {
	case item = <-queue:
	default:
	}
	return item
}

// stepInputs holds the inputs of a step. Its events come first, since they may have arrived before its requests.
type stepInputs struct {
	events   []core.Input
	requests []*waiter
}

func (b *stepInputs) size() int { return len(b.events) + len(b.requests) }

// gather completes the inputs of a step with others that have arrived, and with requests from the backlog.
func (l *leadership) gather(w *writer, events []core.Input, first *waiter) stepInputs {
	b := &l.backlog
	if len(b.waiting) > 0 && b.waiting[0].isolated {
		if first != nil {
			b.waiting = append(b.waiting, first)
		}
		return stepInputs{events, []*waiter{b.take()}}
	}
	var requests []*waiter
	for cost, next := 0, first; cost < stepBudget; next = nil {
		if next == nil {
			if next = poll(l.inbox.requests); next == nil {
				break
			}
		}
		if next.cost > maxCheapCost {
			b.waiting = append(b.waiting, next)
		} else {
			requests, cost = append(requests, next), cost+max(next.cost, 1)
			l.cheapAt = time.Now()
		}
	}
	for cost := 0; cost < stepBudget && b.isDue(w) && !b.waiting[0].isolated; {
		next := b.take()
		requests, cost = append(requests, next), cost+next.cost
	}
	enough := eventsPerStep
	if l.hadCheapRequest() {
		enough = eventsPerChunk
	}
	for len(events) < enough && len(l.inbox.events) > 0 && !l.hasFullAppend(w) {
		events = append(events, <-l.inbox.events...)
	}
	return stepInputs{events, requests}
}
