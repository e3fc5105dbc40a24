package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// maxPages is the number of pages that one caller gets at a time; its further requests for lists wait. A page can have
// several MiB, which stay in memory until the client has read them or the response times out.
const maxPages = 8

// callerTurns limits the concurrent requests of each caller.
type callerTurns struct {
	limit   int
	mu      sync.Mutex
	callers map[string]*turns
}

type turns struct {
	taken    chan struct{}
	requests int // that have a turn or wait for one
}

func newCallerTurns(limit int) *callerTurns {
	return &callerTurns{limit: limit, callers: map[string]*turns{}}
}

// turnKey identifies a caller by its token, or else by its address.
func turnKey(c *caller) string {
	if c.free || c.stranger || c.ID == "" {
		return addressKey(c.from)
	}
	return c.ID
}

// middleware holds one of the caller's turns until the response is sent.
func (p *callerTurns) middleware(ctx huma.Context, next func(huma.Context)) {
	p.with(ctx.Context(), turnKey(callerOf(ctx.Context())), func() { next(ctx) })
}

// with calls do during a turn of a caller, and returns false if ctx ends first.
func (p *callerTurns) with(ctx context.Context, key string, do func()) bool {
	p.mu.Lock()
	t := p.callers[key]
	if t == nil {
		t = &turns{taken: make(chan struct{}, p.limit)}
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
		return true
	case <-ctx.Done():
		return false
	}
}

// oneLargeBody lets each caller have one request with a large body in progress. The bodies of its others stay unread
// until it is their turn, so they take no memory, and other callers' large requests wait for only one of them.
func (s *admission) oneLargeBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.operations.of(r).most <= freely || !hasLargeBody(w, r) {
			next.ServeHTTP(w, r)
			return
		}
		c, _ := s.authenticate(r) // authorize reports the problem
		waiting, cancel := context.WithTimeout(r.Context(), bodyTimeout)
		defer cancel()
		if !s.largeBodies.with(waiting, turnKey(c), func() { next.ServeHTTP(w, r) }) {
			newProblem(http.StatusServiceUnavailable, "your other requests above %d KiB are still in progress; nothing "+
				"was changed: send such requests one at a time", freely>>10).kind("unavailable").retryAfter(5).write(w)
		}
	})
}

// hasLargeBody reports whether a body exceeds freely. If its length is unknown, it reads that much ahead.
func hasLargeBody(w http.ResponseWriter, r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > freely
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout)) // recorders in tests have no deadlines
	start, _ := io.ReadAll(io.LimitReader(r.Body, freely+1)) // after an error, readBody gets one too
	_ = control.SetReadDeadline(time.Time{})
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), r.Body), r.Body}
	return len(start) > freely
}
