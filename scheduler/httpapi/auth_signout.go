package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// signOutsPath is where a standby asks the leader to end a session of the web interface.
const signOutsPath = schedulerPath + "/sign-outs"

// signOutRetries is the delay between attempts to reach a leader.
var signOutRetries = retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}

// SignOut ends a session of the web interface on all schedulers. It waits out a failover.
func (s *peers) SignOut(ctx context.Context, session string, keepFor time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, s.FailoverTimeout)
	defer cancel()
	query := url.Values{"session": {session}, "keep_for": {keepFor.String()}}
	var err error
	// Only this scheduler's own view proves that its next response rejects the session.
	for attempts := 1; !s.Scheduler.View().IsSignedOut(session); attempts++ {
		if attempts > 1 && retry.Sleep(ctx, signOutRetries.Delay(attempts-1)) != nil {
			return err
		}
		if s.Scheduler.View().Leads {
			err = s.recordSignOut(ctx, session, keepFor)
		} else {
			err = s.postToLeader(ctx, signOutsPath, query)
		}
	}
	return nil
}

func (s *handlerDeps) recordSignOut(ctx context.Context, session string, keepFor time.Duration) error {
	op := core.SignOut{Session: session, KeepFor: keepFor.Milliseconds()}
	_, _, err := s.Scheduler.Do(ctx, core.Request{Op: op})
	return err
}

// receiveSignOut records a standby's sign-out.
func (s *handlerDeps) receiveSignOut(w http.ResponseWriter, r *http.Request) {
	const maxSessionID = 64
	session := r.URL.Query().Get("session")
	keepFor, err := time.ParseDuration(r.URL.Query().Get("keep_for"))
	if err != nil || session == "" || len(session) > maxSessionID {
		newProblem(http.StatusBadRequest, "a sign-out needs a session and keep_for").write(w)
		return
	}
	if err := s.recordSignOut(r.Context(), session, keepFor); err != nil {
		problemOf(err).write(w)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
