package httpapi

import (
	"context"
	"maps"
	"net/http"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

// A standby's state is a moment behind the leader's, and a load balancer may send it the request that follows a write.
// So it catches up with the leader's index, like a follower with Raft's ReadIndex, in two cases: the client has written
// something newer, or the response would say that a token, role or object does not exist. Other reads cost no request
// to the leader. If the leader cannot be reached, the standby's state is the newest there is.

// serveRead serves a read at a standby.
func (s *peers) serveRead(w *responseWriter, r *http.Request, next http.Handler) {
	var leaderIndex uint64
	isBehind := func() bool {
		if leader := s.fetchLeaderStatus(r.Context()); leader != nil {
			leaderIndex = leader.Index
		}
		return leaderIndex > w.startIndex
	}
	written, _ := strconv.ParseUint(r.Header.Get(api.HeaderLastWrite), 10, 64)
	if written > w.startIndex {
		if !isBehind() { // the leader is down, or the cluster was restored from a backup
			next.ServeHTTP(w, r)
			return
		}
	} else if serveUnlessStale(w, r, next, isBehind) {
		return
	}

	waitCtx, cancel := context.WithTimeout(r.Context(), maxIndexWait)
	defer cancel()
	if _, err := s.Scheduler.WaitIndex(waitCtx, leaderIndex); err != nil {
		newProblem(http.StatusServiceUnavailable, "this scheduler is behind the leader: retry, or ask another one").
			withKind("unavailable").retryAfter(1).write(w)
		return
	}
	next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), authResultKey{}, nil))) // identify the caller again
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
