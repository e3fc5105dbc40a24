// Package lease defines leader election among schedulers. With package static a lone scheduler always leads. Package zk
// elects one of the schedulers that share a ZooKeeper.
//
// A lease is only advisory. Fencing in the journal makes a second leader harmless, because the journal rejects writes
// of an older epoch.
package lease

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Lease is a scheduler's candidacy.
type Lease interface {
	// Acquire waits until this scheduler leads.
	Acquire(ctx context.Context) (Term, error)

	// Leader returns the address that the current leader advertises. It returns "" if there is no leader or if it is
	// unknown. It does not block.
	Leader() string

	// Close withdraws from the election.
	Close() error
}

// Membership is implemented by a Lease that tracks the live schedulers.
type Membership interface {
	// Members returns the live schedulers in order of succession: the leader first, and non-candidates last. It returns
	// nil while they are unknown. The channel is closed when the result may have changed.
	Members() ([]Member, <-chan struct{})
}

// Electorate is implemented by a Term that has read the live schedulers when it began. Membership may lag behind that.
type Electorate interface {
	Members() []Member
}

// Member is the status that a live scheduler last published.
type Member struct {
	Address string // of its API
	Version string // of the program; "" if unknown
	// Features is read by leaders of 7f30900c, which use only what all members name; nil if unknown.
	Features []string
	// RecordVersion is the record.Version that it writes; 0 for releases up to 7f30900c.
	RecordVersion uint32
	// Index and Epoch identify the last journal entry in the state that the member serves.
	Index, Epoch uint64
	// Skew is how far the storage's clock is ahead of its own; nil if unknown.
	Skew *time.Duration
	// History is the journal index up to which its own history is complete; nil if it keeps none or if
	// unknown.
	History *uint64
	// Seen has the newest journal entries that it knows of; nil for releases up to 7f30900c.
	Seen []api.SeenEntry
	// Refusal is set if it has won the election, but does not lead.
	Refusal *api.OlderJournal
	// Candidate reports whether the member leads or is a candidate.
	Candidate bool
}

// Term is one period of leadership.
type Term interface {
	// Deadline returns the time, on this machine's clock, before which no other scheduler can have been elected.
	// Renewing the lease extends it. After the deadline, do not send calls unless a journal write precedes them.
	Deadline() time.Time

	// Lost is closed when the lease is known to have ended.
	Lost() <-chan struct{}

	// Release ends the term immediately, so that another scheduler can lead without waiting for the lease to expire.
	Release(ctx context.Context) error
}
