// Package outage has the rules for the loss of most agents at once. Such a mass outage is more likely a master that is
// cut off than dead machines, so their tasks are assumed to keep serving. Core records the state, and applies the rules.
//
// All times are in ms.
package outage

const (
	// Window is the time within which agents count as lost together. Mesos notices a cut over about 15 s.
	Window = 5 * 60_000
	// Limit is how long an outage, and an unconfirmed endpoint, lasts at most. It covers a night.
	Limit = 12 * 60 * 60_000
	// ShrinkAfter is how long an outage outlasts its last loss or return if only the tasks that it spares are left.
	// Mesos cannot tell a cluster that has shrunk for good from a master that still has a few of its agents.
	ShrinkAfter = 30 * 60_000
	// minAgents keeps the failure of a single machine from counting as an outage.
	minAgents = 2
)

// Begins reports whether the agents that were lost within the Window are most of the cluster.
func Begins(lost, remaining int) bool { return lost >= minAgents && lost > remaining }

// State describes an outage in progress.
type State struct {
	Since      int64
	LastLossAt int64
	Agents     int // before it
	Return     Return
}

// Cluster is what the end of an outage depends on.
type Cluster struct {
	Present     int // agents that the master has not given up on
	Unreachable int // tasks of services
	Spared      int // those of them that only the outage keeps from being lost
}

// EndsAt returns when an outage ends unless the cluster changes. The time is not after now if it is over.
func (s State) EndsAt(c Cluster, now int64) int64 {
	limit := s.Since + Limit
	areMostBack := 2*c.Present > s.Agents
	mayHaveShrunk := c.Present > 0 && c.Spared == c.Unreachable
	switch {
	case c.Unreachable == 0:
		return now
	case areMostBack && s.Return.IsOngoing(now):
		return min(limit, s.Return.Until)
	case areMostBack:
		return now
	case mayHaveShrunk:
		return min(limit, s.settlesAt())
	}
	return limit
}

func (s State) settlesAt() int64 { return max(s.LastLossAt, s.Return.Until) + ShrinkAfter }

// IsSettled reports whether the cluster has kept its size for so long that the loss is no passing fault, for a change
// that has agents to run on.
func (s State) IsSettled(now int64) bool { return s.settlesAt() <= now }

// Return is the period in which agents return, one by one. Replacements wait for its end, or the first agents would be
// filled with copies of the tasks that the others are about to bring back.
type Return struct{ From, Until int64 }

const (
	// returnWait is how long the next agent is awaited. An agent retries its registration at least once a minute.
	returnWait = 90_000
	// maxReturn limits the period, and minReturnGap separates it from the next, so that a flapping agent cannot hold up
	// replacements forever.
	maxReturn    = 5 * 60_000
	minReturnGap = 30_000
)

// IsOngoing reports whether more agents are awaited.
func (r Return) IsOngoing(now int64) bool { return r.From <= now && now < r.Until }

// Extended returns the period after the return of one more agent.
func (r Return) Extended(now int64) Return {
	if now >= r.Until+minReturnGap || now < r.From {
		r.From = now
	}
	r.Until = min(now+returnWait, r.From+maxReturn)
	return r
}
