package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// routeToLeader is middleware that makes a standby forward the requests that only the leader can serve. During a
// failover, writes wait for the next leader, and reads are served from this scheduler's state.
func (s *relay) routeToLeader(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w := writerOf(r.Context())
		switch {
		case s.Scheduler.View().Leads || !s.Scheduler.Standby() || s.operations.lookup(r).local || s.acceptsHere(r):
			next.ServeHTTP(rw, r)
		case r.Method != http.MethodGet:
			s.forwardWrite(w, r, next)
		case s.needsLeader(r):
			s.forwardRead(w, r, next)
		default:
			s.serveRead(w, r, s.rerouted(next))
		}
	})
}

// rerouted forwards a read that has come to need the leader, because the standby has caught up with its object.
func (s *relay) rerouted(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.needsLeader(r) {
			s.forwardRead(writerOf(r.Context()), r, next)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// needsLeader reports whether the response to a read needs observations that only the leader has.
func (s *relay) needsLeader(r *http.Request) bool {
	routing := s.operations.lookup(r).servedBy
	return routing.needsLeader != nil && routing.needsLeader(s.handlerDeps, s.Scheduler.View(), mux.Vars(r))
}

// forwardRead forwards a read to the leader. If that fails and the operation allows it, this scheduler responds from
// its own state, with the reason for missing details.
func (s *relay) forwardRead(w *responseWriter, r *http.Request, next http.Handler) {
	target, reason := s.leaderURL(r)
	noFallback := s.operations.lookup(r).servedBy.noFallback
	if reason == "" {
		err := s.forward(w, r, target, !noFallback)
		if err == nil {
			return
		}
		reason = s.logForwardError(r, target, err)
	}
	if noFallback {
		s.unavailable(r, reason).write(w)
		return
	}
	next.ServeHTTP(w, r.WithContext(withFallbackReason(r.Context(), reason)))
}

// forwardWrite forwards a write to the leader, or waits for the next leader. Once an attempt may have taken effect, the
// response of a later one must not say that nothing was changed.
func (s *relay) forwardWrite(w *responseWriter, r *http.Request, next http.Handler) {
	var mayBeDone atomic.Bool
	isMisleading := func(status int) bool {
		return mayBeDone.Load() && (status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests)
	}
	if !w.serveUnless(isMisleading, func() { s.retryWrite(w, r, next, &mayBeDone) }) {
		unknownOutcome().write(w)
	}
}

// retryWrite makes the attempts of forwardWrite. If one may have taken effect, it sets mayBeDone, and retries only a
// request with an idempotency key.
func (s *relay) retryWrite(w *responseWriter, r *http.Request, next http.Handler, mayBeDone *atomic.Bool) {
	var body []byte
	op := s.operations.lookup(r)
	canWait := s.mayWait(r, op)
	if canWait {
		var err error
		if body, err = readBody(w, r, op.maxBody); err != nil {
			problemOf(err).write(w)
			return
		}
	}
	failoverCtx, cancel := context.WithTimeout(r.Context(), s.FailoverTimeout)
	defer cancel()
	for {
		if canWait {
			r.Body, r.ContentLength = http.NoBody, int64(len(body))
			if len(body) > 0 {
				r.Body = io.NopCloser(bytes.NewReader(body))
			}
		}
		if s.Scheduler.View().Leads {
			next.ServeHTTP(w, r)
			return
		}
		prevLeader := s.Scheduler.Leader()
		target, reason := s.leaderURL(r)
		p, retryable := s.unavailable(r, reason), true
		if reason == "" {
			err := s.forward(w, r.WithContext(httpretry.TraceReplay(r.Context(), mayBeDone)), target, false)
			if err == nil {
				return
			}
			p, retryable = s.classifyWriteError(r, target, err)
			if p.Type == outcomeUnknownType {
				mayBeDone.Store(true)
			}
		}
		status := s.Scheduler.Status()
		leaderUnknown := status.Problem != "" || status.OlderJournal != nil // possibly for long
		if !canWait || !retryable || leaderUnknown || s.awaitLeader(failoverCtx, prevLeader) != nil {
			p.write(w)
			return
		}
	}
}

// mayWait reports whether a write may wait for the next leader, with its body in memory. Callers without permission are
// rejected by the leader, which may know of a newer token or task, and forwarded requests wait at the scheduler that
// forwards them.
func (s *relay) mayWait(r *http.Request, op *operation) bool {
	c, p := s.authenticate(r)
	return p == nil && !c.anonymous && !c.peer && r.Header.Get(api.HeaderForwardedBy) == "" &&
		s.checkPermission(op.perm, c, r) == nil
}

// awaitLeader waits until a scheduler other than the one at address leads, but at most a second: the old
// leader may have come back.
func (s *relay) awaitLeader(failoverCtx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(failoverCtx, time.Second)
	defer cancel()
	_ = s.Scheduler.AwaitLeader(ctx, address)
	return failoverCtx.Err()
}

// leaderURL returns the address of the leading scheduler, or the reason why a request cannot be forwarded to
// it.
func (s *relay) leaderURL(r *http.Request) (*url.URL, string) {
	status := s.Scheduler.Status()
	status.Leader = s.executorOf(r, status)
	target, err := url.Parse(status.Leader)
	switch by := r.Header.Get(api.HeaderForwardedBy); {
	case status.Leader == "":
		return nil, "this scheduler does not lead, and " + noLeaderReason(status)
	case status.Leader == status.Address:
		return nil, "this scheduler is about to lead"
	case by != "":
		return nil, by + " forwarded this request to a scheduler that does not lead"
	case s.givesUpOnSilence(r) && s.monitor.IsSilent(status.Leader):
		return nil, fmt.Sprintf("the leader, %s, cannot be reached from here: %v", status.Leader, freshness.ErrSilent)
	case err != nil || target.Host == "":
		return nil, fmt.Sprintf("the leader's address, %q, is not a URL", status.Leader)
	}
	return target, ""
}

// redactedForwardReason is the only reason shown to anonymous callers.
const redactedForwardReason = "this request cannot be forwarded to the leader"

// unavailable returns the error for a request that was not forwarded.
func (s *relay) unavailable(r *http.Request, reason string) *problem {
	if !s.maySeeSchedulers(r) {
		reason = redactedForwardReason
	}
	return newProblem(http.StatusServiceUnavailable, "%s; nothing was changed", reason).withKind("unavailable").
		retryAfter(1)
}

// maySeeSchedulers reports whether the caller may know the schedulers and which one leads.
func (s *relay) maySeeSchedulers(r *http.Request) bool {
	c, p := s.authenticate(r)
	return p == nil && c.seesSchedulers()
}

// classifyWriteError returns the problem for a write that the leader did not respond to, and reports whether to retry
// it with the next leader.
func (s *relay) classifyWriteError(r *http.Request, leader *url.URL, err error) (p *problem, retryable bool) {
	reason := s.logForwardError(r, leader, err)
	var tooLong *http.MaxBytesError
	var dial *net.OpError
	var certErr *tls.CertificateVerificationError
	switch {
	case errors.As(err, &tooLong):
		return s.rejectLongBody(r), false
	case errors.Is(err, errNotLeading), errors.As(err, &dial) && dial.Op == "dial":
		return s.unavailable(r, reason), !errors.As(err, &certErr)
	}
	return unknownOutcome(), r.Header.Get(api.HeaderIdempotencyKey) != ""
}

// rejectLongBody returns the problem for a body that is too long to forward. As on the leader, permissions come first.
func (s *relay) rejectLongBody(r *http.Request) *problem {
	c, p := s.authenticate(r)
	if p == nil {
		p = s.checkPermission(s.operations.lookup(r).perm, c, r)
	}
	if p != nil {
		return p
	}
	return newProblem(http.StatusRequestEntityTooLarge, "the body is longer than the %d bytes that are allowed",
		maxRunsBody)
}
