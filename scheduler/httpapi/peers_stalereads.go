package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/staleness"
)

// A standby's state is a moment behind the leader's, and a load balancer may send it the request that follows a write.
// So it catches up with the leader's index, like a follower with Raft's ReadIndex, in two cases: the client asks for a
// consistent read, or the response would say that a token, role or object does not exist. Other reads cost no request
// to the leader. If the leader cannot be reached, the standby catches up with the index that its peers last reported,
// so that reads outlast a failover.

// How long a read waits for a standby to catch up: before the leader serves it instead, and if the leader cannot.
const (
	delegateAfter  = time.Second
	catchUpTimeout = 10 * time.Second
)

// serveRead serves a read at a standby.
func (s *relay) serveRead(w *responseWriter, r *http.Request, next http.Handler) {
	locateLeader := sync.OnceValues(func() (address string, index uint64) {
		verdict := s.Freshness()
		if leader := s.fetchLeaderStatus(r.Context(), cmp.Or(s.Scheduler.Leader(), verdict.Leader)); leader != nil {
			return leader.Address, leader.Index
		}
		return "", verdict.LeaderIndex
	})
	isBehind := func() bool {
		_, index := locateLeader()
		return index > w.startIndex
	}
	if !s.isConsistentRead(r) && serveUnlessStale(w, r, next, isBehind) {
		return
	}
	leader, index := locateLeader()
	if !s.catchUp(r.Context(), index, delegateAfter) && s.delegate(w, r, leader) {
		return
	}
	if !s.catchUp(r.Context(), index, catchUpTimeout-delegateAfter) {
		errBehind().write(w)
		return
	}
	if leader != "" { // it may have been elected since the last verdict
		staleness.Unmark(w.Header())
	}
	next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), authResultKey{}, nil))) // identify the caller again
}

// catchUp reports whether this scheduler's state reaches an index in time.
func (s *relay) catchUp(ctx context.Context, index uint64, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := s.Scheduler.WaitIndex(ctx, index)
	return err == nil
}

// isConsistentRead reports whether a request asks for the newest state. Requests about the schedulers themselves never
// do: they show the lag.
func (s *relay) isConsistentRead(r *http.Request) bool {
	return r.Header.Get(api.HeaderConsistent) != "" && !s.operations.lookup(r).servedBy.pinned
}

// serveUnlessStale serves a request, and returns false if it has discarded a rejection that newer state may reverse.
func serveUnlessStale(w *responseWriter, r *http.Request, next http.Handler, isBehind func() bool) bool {
	isStale := func(status int) bool {
		hasBadToken := status == http.StatusUnauthorized && r.Header.Get("Authorization") != ""
		return (hasBadToken || status == http.StatusForbidden || status == http.StatusNotFound) && isBehind()
	}
	return w.serveUnless(isStale, func() { next.ServeHTTP(w, r) })
}
