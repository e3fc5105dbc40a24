package core

import "github.com/perigee-sched/perigee/internal/ping"

// A partition that drops packets breaks no connection, so the master lists the agent as active for over a minute. Only
// its executor can show that a task has kept running. Updates arrive in order, so its response also shows that none is
// still to be resent.

// Bounds of the exponential backoff for repeating a ping, in ms. Mesos may drop messages.
const (
	minPingRetry = 1_000
	maxPingRetry = 8_000
)

// pingState is what this leader knows of the pings to a task. The times are in Unix ms.
type pingState struct {
	confirmedAt int64 // when the last ping was sent that has had a response
	retryAt     int64
	backoff     int64
}

// confirmByPing is confirmRunning for a task whose executor responds to pings.
func (s *state) confirmByPing(t *task, until int64) (due int64) {
	p := s.pings[t]
	if until > s.now || p.confirmedAt >= until {
		return until
	}
	if p.retryAt <= s.now {
		p.backoff = min(max(2*p.backoff, minPingRetry), maxPingRetry)
		p.retryAt = s.now + p.backoff
		s.pings[t] = p
		s.call(MessageExecutor{Agent: t.rec.Agent, Executor: t.rec.Executor(), Data: ping.Encode(s.now)})
	}
	return p.retryAt
}

// recordPong records the response to the ping that was sent at a time, if this leader waits for one.
func (s *state) recordPong(t *task, sentAt int64) {
	if p, isPinged := s.pings[t]; isPinged && p.confirmedAt < sentAt && sentAt <= s.now {
		s.pings[t] = pingState{confirmedAt: sentAt}
		s.touch(t.job)
	}
}
