// Package freshness decides whether a scheduler's state is current. It asks the last known peers, because ZooKeeper
// cannot tell a scheduler that is cut off from it. The API, DNS and the frontends all act on its Verdict.
package freshness

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/staleness"
)

// State is how a scheduler's state relates to the leader's.
type State string

// The states of a scheduler.
const (
	Current    State = "current"    // it leads, or keeps up with the journal
	Behind     State = "behind"     // the cluster continues without it, so it must not serve its own state
	Leaderless State = "leaderless" // it finds no leader, and serves the last state, since routing outlives ZooKeeper
)

const (
	// maxStall is how long a standby may apply no entry while the leader is ahead. This detects a link that drops
	// packets long before its session times out.
	maxStall = 2500 * time.Millisecond
	// maxLag is how far a standby that still applies entries may trail.
	maxLag = 10 * time.Second
	// electionGrace is how long no leader is found before that is reported. A handover is shorter.
	electionGrace = 1500 * time.Millisecond
)

// Verdict is the result of the latest check.
type Verdict struct {
	State State
	// Source is the address of a peer with newer state, which should serve reads instead; "" if there is none.
	Source string
	// Isolated means that neither ZooKeeper nor any peer responds, so there may be a leader that clients can reach.
	Isolated bool
	// Leader is the address of the peer that responded as the leader; "" if none did.
	Leader string
	// LeaderIndex is the leader's index, as it or a peer reported it; 0 if unknown.
	LeaderIndex uint64
	// ConfirmedAt is the last time at which the leader is known to have had no more than this scheduler has.
	ConfirmedAt time.Time
	// Cause is why there is no leader; "" if there is one, or the cause is unknown.
	Cause staleness.Cause
	// Unconfirmed means that a new journal may stand in for a missing one. Routers must not take it for the truth.
	Unconfirmed bool
}

// UnconfirmedReason describes a scheduler whose Verdict is Unconfirmed, as a predicate.
const UnconfirmedReason = "has a new journal, and Mesos has not confirmed yet that the cluster is new too"

// evidence is the input of one check.
type evidence struct {
	now       time.Time
	local     Local
	peers     int              // how many are known
	responses []*api.Scheduler // of those that were asked
}

// judge turns a series of evidence into verdicts. It does no I/O.
type judge struct {
	verdict Verdict

	index    uint64    // of this scheduler, at the last check
	movedAt  time.Time // when it last changed
	target   uint64    // an index of the leader that this scheduler has yet to reach; 0 if there is none
	targetAt time.Time // when the leader had it
	missedAt time.Time // since when no leader is found; zero while one is
}

func (j *judge) decide(e evidence) Verdict {
	if e.local.Leads {
		*j = judge{verdict: Verdict{State: Current, ConfirmedAt: e.now}}
		return j.verdict
	}
	v := &j.verdict
	v.Leader, v.LeaderIndex = e.leader()
	if older := e.olderJournal(); older != nil && v.Leader == "" {
		return j.decideWithOlderJournal(e, older)
	}
	v.Cause = ""
	if e.local.IsDiskFailing {
		v.Cause = staleness.UnwritableJournal
	}
	j.trackProgress(e)
	v.State = j.nextState(e)
	v.Isolated = v.State == Leaderless && e.isIsolated()
	v.Source = ""
	if v.State != Current {
		v.Source = e.source()
	}
	return *v
}

// decideWithOlderJournal lets the scheduler with the lost entries serve all reads. Indices say little then, since the
// journal may have grown again.
func (j *judge) decideWithOlderJournal(e evidence, older *api.OlderJournal) Verdict {
	v := Verdict{State: Leaderless, ConfirmedAt: j.verdict.ConfirmedAt, Cause: staleness.OlderJournal}
	isHolder := func(peer *api.Scheduler) bool { return peer.Address == older.Missing.Scheduler }
	if older.Missing.In == api.SeenInMemory && slices.ContainsFunc(e.responses, isHolder) {
		v.Source = older.Missing.Scheduler
		if e.local.Index <= older.Index {
			v.State = Behind
		}
	}
	*j = judge{verdict: v}
	return v
}

// olderJournal returns the refusal of the elected scheduler. It reports that sooner itself than the election does.
func (e evidence) olderJournal() *api.OlderJournal {
	for _, peer := range e.responses {
		if older := peer.OlderJournal; older != nil && older.Elected == peer.Address {
			return older
		}
	}
	return e.local.OlderJournal
}

func (j *judge) trackProgress(e evidence) {
	if e.local.Index != j.index {
		j.index = e.local.Index
		j.movedAt = e.now
	}
	if j.target != 0 && j.index >= j.target {
		j.verdict.ConfirmedAt = j.targetAt
		j.target = 0
	}
	leaderIndex := j.verdict.LeaderIndex
	if leaderIndex != 0 && j.index >= leaderIndex {
		j.verdict.ConfirmedAt = e.now
		j.target = 0
	}
	if j.target == 0 && j.index < leaderIndex {
		j.target = leaderIndex
		j.targetAt = e.now
	}
}

func (j *judge) nextState(e evidence) State {
	hasLeader := j.verdict.LeaderIndex != 0 || e.hasSilentLeader() || e.hasConnectedPeerAhead()
	if hasLeader {
		j.missedAt = time.Time{}
		// Being cut off is not enough: when ZooKeeper fails for all, the leader keeps its lease for a while.
		othersContinue := j.target != 0 || e.hasConnectedPeerAhead() || e.isExpelled()
		isLeftOut := e.local.CutOff && othersContinue
		if isLeftOut || j.isLagging(e.now) {
			return Behind
		}
		return Current
	}
	if j.missedAt.IsZero() {
		j.missedAt = e.now
	}
	mayBeHandover := e.now.Sub(j.missedAt) < electionGrace && !e.isIsolated()
	if mayBeHandover {
		return j.verdict.State
	}
	return Leaderless
}

func (j *judge) isLagging(now time.Time) bool {
	if j.target == 0 {
		return false
	}
	lag := now.Sub(j.targetAt)
	stall := min(lag, now.Sub(j.movedAt))
	return stall >= maxStall || lag >= maxLag
}

// isIsolated reports whether neither ZooKeeper nor any peer responds.
func (e evidence) isIsolated() bool { return e.local.CutOff && e.peers > 0 && len(e.responses) == 0 }

// leader returns the leader's index, and its address if it has responded itself.
func (e evidence) leader() (address string, index uint64) {
	for _, peer := range e.responses {
		if peer.Role == api.RoleLeader {
			return peer.Address, peer.Index
		}
		if peer.Lag != nil { // it reaches the leader
			index = max(index, peer.Index+*peer.Lag)
		}
	}
	return "", index
}

// hasSilentLeader reports whether the election names a leader that does not respond. Its writes still arrive through
// the journal.
func (e evidence) hasSilentLeader() bool {
	for _, peer := range e.responses {
		if peer.Address == e.local.Elected {
			return false
		}
	}
	return e.local.Elected != "" && e.local.Elected != e.local.Address
}

// hasConnectedPeerAhead reports whether a peer with newer state still sees the election, as during a failover.
func (e evidence) hasConnectedPeerAhead() bool {
	for _, peer := range e.responses {
		if peer.Index > e.local.Index && len(peer.Schedulers) > 0 {
			return true
		}
	}
	return false
}

// isExpelled reports whether a peer sees an election without this scheduler.
func (e evidence) isExpelled() bool {
	return slices.ContainsFunc(e.responses, func(peer *api.Scheduler) bool {
		return len(peer.Schedulers) > 0 && !slices.Contains(peer.Schedulers, e.local.Address)
	})
}

// source returns the leader, or else the peer that is furthest ahead of this scheduler, or "".
func (e evidence) source() (address string) {
	if leader, _ := e.leader(); leader != "" {
		return leader
	}
	newest := e.local.Index
	for _, peer := range e.responses {
		if peer.Index > newest {
			address, newest = peer.Address, peer.Index
		}
	}
	return address
}
