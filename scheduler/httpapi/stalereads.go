package httpapi

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// A standby's state is a moment behind the leader's, and a load balancer may send it the request that follows a write.
// So it catches up with the leader's index, like a follower with Raft's ReadIndex, in two cases: the client asks for a
// consistent read, or the response would say that a token, role or object does not exist. Other reads cost no request
// to the leader. If the leader cannot be reached, the standby responds from its own state, so that reads outlast a
// failover.

// catchUpTimeout is how long a read waits for a standby to catch up with the leader.
const catchUpTimeout = 10 * time.Second

// serveRead serves a read at a standby.
func (s *peers) serveRead(w *responseWriter, r *http.Request, next http.Handler) {
	leaderIndex := sync.OnceValue(func() uint64 {
		if leader := s.fetchLeaderStatus(r.Context()); leader != nil {
			return leader.Index
		}
		return 0
	})
	if !isConsistentRead(r) && serveUnlessStale(w, r, next, func() bool { return leaderIndex() > w.startIndex }) {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), catchUpTimeout)
	defer cancel()
	if _, err := s.Scheduler.WaitIndex(ctx, leaderIndex()); err != nil {
		newProblem(http.StatusServiceUnavailable, "this scheduler is behind the leader: retry, or ask another one").
			withKind("unavailable").retryAfter(1).write(w)
		return
	}
	next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), authResultKey{}, nil))) // identify the caller again
}

// isConsistentRead reports whether a request asks for the newest state. Requests about the schedulers themselves never
// do: they show the lag.
func isConsistentRead(r *http.Request) bool {
	return r.Header.Get(api.HeaderConsistent) != "" &&
		strings.HasPrefix(r.URL.Path, "/v1/") && !strings.HasPrefix(r.URL.Path, schedulerPath)
}

// serveUnlessStale serves a request, and returns false if it has discarded a rejection that newer state may reverse.
func serveUnlessStale(w *responseWriter, r *http.Request, next http.Handler, isBehind func() bool) bool {
	header := maps.Clone(w.Header())
	w.isStale = func(status int) bool {
		hasBadToken := status == http.StatusUnauthorized && r.Header.Get("Authorization") != ""
		return (hasBadToken || status == http.StatusForbidden || status == http.StatusNotFound) && isBehind()
	}
	defer func() { w.isStale, w.discarded = nil, false }()
	next.ServeHTTP(w, r)
	if w.discarded {
		clear(w.Header())
		maps.Copy(w.Header(), header)
	}
	return !w.discarded
}
