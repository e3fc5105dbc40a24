package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

// serializeLargeBodies lets each caller have one request with a large body in progress. The bodies of its other
// requests stay unread until their turn, so they take no memory, and other callers' large requests wait for only one of
// them.
func (s *admission) serializeLargeBodies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.operations.lookup(r).maxBody <= largeBodyThreshold || !hasLargeBody(w, r) {
			next.ServeHTTP(w, r)
			return
		}
		c, _ := s.authenticate(r) // authorize reports the problem
		waitCtx, cancel := context.WithTimeout(r.Context(), bodyTimeout)
		defer cancel()
		if !s.largeBodies.withSlot(waitCtx, concurrencyKey(c), func() { next.ServeHTTP(w, r) }) {
			newProblem(http.StatusServiceUnavailable,
				"your other requests above %d KiB are still in progress; nothing "+
					"was changed: send such requests one at a time", largeBodyThreshold>>10).withKind("unavailable").
				retryAfter(5).write(w)
		}
	})
}

// hasLargeBody reports whether a body exceeds largeBodyThreshold. If its length is unknown, it reads that much ahead.
func hasLargeBody(w http.ResponseWriter, r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > largeBodyThreshold
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))             // recorders in tests have no deadlines
	start, _ := io.ReadAll(io.LimitReader(r.Body, largeBodyThreshold+1)) // after an error, readBody gets one too
	_ = control.SetReadDeadline(time.Time{})
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), r.Body), r.Body}
	return len(start) > largeBodyThreshold
}
