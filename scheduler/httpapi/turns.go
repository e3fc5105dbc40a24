package httpapi

import (
	"context"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

// maxPages is the number of pages that one caller gets at a time; its further requests for lists wait. A page can have
// several MiB, which stay in memory until the client has read them or the response times out.
const maxPages = 8

// pageTurns limits the concurrent requests for lists of each caller.
type pageTurns struct {
	mu      sync.Mutex
	callers map[string]*turns
}

type turns struct {
	taken    chan struct{}
	requests int // that have a turn or wait for one
}

// middleware holds one of the caller's turns until the response is sent.
func (p *pageTurns) middleware(ctx huma.Context, next func(huma.Context)) {
	c := callerOf(ctx.Context())
	key := c.ID
	if c.free || c.stranger {
		key = addressKey(c.from)
	}
	p.with(ctx.Context(), key, func() { next(ctx) })
}

// with calls do during a turn of a caller, unless ctx ends first.
func (p *pageTurns) with(ctx context.Context, key string, do func()) {
	p.mu.Lock()
	t := p.callers[key]
	if t == nil {
		t = &turns{taken: make(chan struct{}, maxPages)}
		p.callers[key] = t
	}
	t.requests++
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if t.requests--; t.requests == 0 {
			delete(p.callers, key)
		}
	}()
	select {
	case t.taken <- struct{}{}:
		defer func() { <-t.taken }()
		do()
	case <-ctx.Done():
	}
}
