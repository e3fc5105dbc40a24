package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

func (s *peers) newMonitor() *freshness.Monitor {
	return freshness.New(freshness.Options{Local: s.localKnowledge, Fetch: s.fetchPeerStatus, Log: s.Log})
}

func (s *peers) localKnowledge() freshness.Local {
	v, status := s.Scheduler.View(), s.Scheduler.Status()
	hasExpiredLease := v.Leads && !status.Leads
	isDiskFailing := status.Stalled != "" && !s.Scheduler.Standby()
	return freshness.Local{
		Address: status.Address, Loaded: v.Loaded, Index: v.Index, Leads: status.Leads && !isDiskFailing,
		IsDiskFailing: isDiskFailing, OlderJournal: status.OlderJournal,
		CutOff: status.Problem != "" || hasExpiredLease, Elected: status.Leader, Members: status.Schedulers,
		Writer: v.Leader().GetAddress(),
	}
}

// maxStatusSize bounds the status of another scheduler, in bytes.
const maxStatusSize = 1 << 20

func (s *peers) fetchPeerStatus(ctx context.Context, address string) (*api.Scheduler, error) {
	status := new(api.Scheduler)
	if err := s.getFromPeer(ctx, address+schedulerPath, maxStatusSize, status); err != nil {
		return nil, err
	}
	if status.Cluster != s.Cluster && address != s.Scheduler.Leader() { // a former peer's address was reused
		return nil, fmt.Errorf("it belongs to the cluster %q", status.Cluster)
	}
	return status, nil
}

// routeByFreshness is middleware that keeps outdated state from clients. A peer with newer state serves the request if
// possible. Otherwise a scheduler that is behind refuses it, and one without a leader marks its response as stale.
func (s *relay) routeByFreshness(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w, op := writerOf(r.Context()), s.operations.lookup(r)
		verdict, streams := s.monitor.Verdict()
		if verdict.State == freshness.Behind || verdict.Isolated {
			w.Header().Set("Connection", "close") // a TCP load balancer chooses only for a new connection
		}
		isWrite := r.Method != http.MethodGet && !op.local
		if isWrite || op.servedBy.pinned {
			next.ServeHTTP(rw, r)
			return
		}
		if op.servedBy.isFeed && s.Freshness().Unconfirmed {
			newProblem(http.StatusServiceUnavailable, "this scheduler %s", freshness.UnconfirmedReason).
				withKind("unavailable").retryAfter(1).write(w)
			return
		}
		if !isWebSocket(r) { // a command must not be killed for this
			w.rerouted = streams
		}
		if verdict.State == freshness.Behind {
			if !s.delegate(w, r, verdict.Source) {
				errBehind().write(w)
			}
			return
		}
		if verdict.State == freshness.Leaderless {
			staleness.Mark(w.Header(), time.Since(verdict.ConfirmedAt))
			staleness.MarkCause(w.Header(), verdict.Cause)
			prefersPeer := r.Method == http.MethodGet && !op.servedBy.pinnedWithoutLeader
			if prefersPeer && s.delegate(w, r, verdict.Source) {
				return
			}
		} else if since := s.Scheduler.View().Leader().MesosAwaySince(time.Now()); since != nil {
			staleness.MarkMesosAway(w.Header(), *since)
		}
		next.ServeHTTP(rw, r)
	})
}
