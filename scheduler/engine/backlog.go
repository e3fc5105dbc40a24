package engine

import "slices"

// The costs of requests, as core estimates them.
const (
	// maxCheapCost is the maximum cost of a request that goes into the next step ahead of the backlog.
	maxCheapCost = 64
	// stepBudget is the cost at which a step takes no more requests. A single request may exceed it.
	stepBudget = 1024
)

// backlog queues expensive requests, and requests that are retried after a failed step.
//
// A step takes from it only while the writer has little queued. So a cheap request waits for at most two steps with
// expensive ones, however many there are: one that is being appended, and one that is appended with it.
type backlog struct {
	waiting   []*waiter // oldest first
	lastActor string    // actor of the request that was taken last
}

// isDue reports whether the next step may take requests from the backlog.
func (b *backlog) isDue(w *writer) bool { return len(b.waiting) > 0 && w.queuedCost() < stepBudget }

// take removes the next request: the oldest one from a different actor than the previous request's, so that one
// caller's burst does not hold up everybody else's expensive requests.
func (b *backlog) take() *waiter {
	i := max(slices.IndexFunc(b.waiting, func(w *waiter) bool { return w.request.Actor != b.lastActor }), 0)
	if b.waiting[0].isolated {
		i = 0
	}
	next := b.waiting[i]
	b.waiting, b.lastActor = slices.Delete(b.waiting, i, i+1), next.request.Actor
	return next
}
