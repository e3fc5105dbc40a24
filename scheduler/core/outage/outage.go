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
	// minAgents keeps the failure of a single machine from counting as an outage.
	minAgents = 2
)

// Begins reports whether the agents that were lost within the Window are most of the cluster.
func Begins(lost, remaining int) bool { return lost >= minAgents && lost > remaining }

// State describes an outage in progress.
type State struct {
	Since  int64
	Agents int // before it
	Return Return
}

// IsOver reports whether an outage has ended, now that a number of agents is present.
func (s State) IsOver(present int, now int64) bool {
	areMostBack := 2*present > s.Agents
	return now >= s.Since+Limit || (areMostBack && !s.Return.IsOngoing(now))
}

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
