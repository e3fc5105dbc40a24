package httpapi

import (
	"context"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

// maxConcurrentPages is the number of pages that one caller gets at a time; its further requests for lists wait. A page
// can have several MiB, which stay in memory until the client has read them or the response times out.
const maxConcurrentPages = 8

// concurrencyLimiter limits the concurrent requests of each caller.
type concurrencyLimiter struct {
	limit   int
	mu      sync.Mutex
	callers map[string]*callerSlots
}

type callerSlots struct {
	taken    chan struct{}
	requests int // that hold a slot or wait for one
}

func newConcurrencyLimiter(limit int) *concurrencyLimiter {
	return &concurrencyLimiter{limit: limit, callers: map[string]*callerSlots{}}
}

// concurrencyKey identifies a caller by its token, or else by its address.
func concurrencyKey(c *caller) string {
	if c.unrestricted || c.anonymous || c.ID == "" {
		return addressKey(c.from)
	}
	return c.ID
}

// middleware holds one of the caller's slots until the response is sent.
func (p *concurrencyLimiter) middleware(ctx huma.Context, next func(huma.Context)) {
	p.withSlot(ctx.Context(), concurrencyKey(callerOf(ctx.Context())), func() { next(ctx) })
}

// withSlot calls do while holding one of a caller's slots, and returns false if ctx ends first.
func (p *concurrencyLimiter) withSlot(ctx context.Context, key string, do func()) bool {
	p.mu.Lock()
	t := p.callers[key]
	if t == nil {
		t = &callerSlots{taken: make(chan struct{}, p.limit)}
		p.callers[key] = t
	}
	t.requests++
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		t.requests--
		if t.requests == 0 {
			delete(p.callers, key)
		}
	}()
	select {
	case t.taken <- struct{}{}:
		defer func() { <-t.taken }()
		do()
		return true
	case <-ctx.Done():
		return false
	}
}
