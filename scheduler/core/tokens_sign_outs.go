package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// SignOut ends a session of the web interface. It comes from the scheduler that has read the session's cookie.
type SignOut struct {
	Session string
	KeepFor int64 // how long a copy of the cookie could stay valid, in ms
}

func (SignOut) cost() int                 { return maxExpiredSignOuts }
func (SignOut) subject(*requests) subject { return subject{} }

func (op SignOut) apply(rq *requests) (Result, *Error) { return rq.tokens.signOut(op) }

const (
	// maxSignOuts limits the stored sign-outs. None is evicted early, since its session would work again.
	maxSignOuts = 20_000
	// maxExpiredSignOuts is how many expired ones a sign-out deletes.
	maxExpiredSignOuts = 10
)

func (k *tokens) signOut(op SignOut) (Result, *Error) {
	if k.signOuts[op.Session] != nil {
		return Result{}, nil
	}
	k.deleteExpiredSignOuts()
	if len(k.signOuts) >= maxSignOuts {
		return Result{}, conflict("%d sessions were ended recently, which is the limit: revoke the token instead",
			maxSignOuts)
	}
	rec := &record.SignOut{Session: op.Session, ExpiresAt: k.wall() + op.KeepFor}
	k.signOuts[op.Session] = rec
	k.put(record.SignOutKey(op.Session), rec)
	return Result{Changed: true}, nil
}

func (k *tokens) deleteExpiredSignOuts() {
	var expired []string
	now := k.wall()
	for session, rec := range k.signOuts {
		if rec.ExpiresAt <= now {
			expired = append(expired, session)
		}
	}
	slices.Sort(expired)
	for _, session := range expired[:min(len(expired), maxExpiredSignOuts)] {
		delete(k.signOuts, session)
		k.delete(record.SignOutKey(session))
	}
}
