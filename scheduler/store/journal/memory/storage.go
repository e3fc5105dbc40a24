// Package memory keeps a journal in memory, for tests.
//
// Several journals can share one Storage, as several schedulers share one ZooKeeper. Tests can inject faults, such as a
// lost response to an append. Nothing survives the process.
package memory

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Outcome is the result of one attempt to append.
type Outcome int

const (
	Commits       Outcome = iota // durable, and Append returns nil
	LosesResponse                // durable, but Append returns ErrUnknown
	LosesWrite                   // not durable, and Append returns ErrUnknown
)

// Storage outlives the journals that use it, as a directory does. The zero value is empty.
type Storage struct {
	mu          sync.Mutex
	epoch       uint64
	first       uint64 // index of entries[0]; 0 before the first append
	entries     [][]byte
	snapshots   []*snapshot // newest first, at most two
	outcome     func(group []*record.Entry) Outcome
	unreachable bool
	followDelay atomic.Int64  // a time.Duration
	changed     chan struct{} // closed when entries are stored or unreachable changes
}

type snapshot struct {
	index   uint64
	bytes   int64
	keys    []string
	values  [][]byte
	damaged bool
}

// Open returns a journal on the storage. Any number may be open concurrently.
func (s *Storage) Open() *Journal { return &Journal{storage: s} }

// Inject makes outcome decide each attempt to append, including those of Resolve. Nil commits all.
func (s *Storage) Inject(outcome func(group []*record.Entry) Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outcome = outcome
}

// SetFollowDelay makes followers read new entries that much later.
func (s *Storage) SetFollowDelay(d time.Duration) { s.followDelay.Store(int64(d)) }

// SetUnreachable makes every use of the storage fail while unreachable is set. Append and Resolve return
// ErrUnknown, and a running Follow fails.
func (s *Storage) SetUnreachable(unreachable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unreachable = unreachable
	s.wake()
}

var errUnreachable = errors.New("the storage cannot be reached")

// wake notifies followers to check for new entries.
func (s *Storage) wake() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// WritePartial stores entries like a writer that dies in the middle of a group.
func (s *Storage) WritePartial(entries []*record.Entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.store(entries)
}

// DamageSnapshot makes the newest snapshot unreadable.
func (s *Storage) DamageSnapshot() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.snapshots) == 0 {
		return errors.New("there is no snapshot")
	}
	s.snapshots[0].damaged = true
	return nil
}

func (s *Storage) store(entries []*record.Entry) error {
	for _, e := range entries {
		b, err := proto.Marshal(e)
		if err != nil {
			return err
		}
		if len(s.entries) == 0 && s.first == 0 {
			s.first = e.GetIndex()
		}
		s.entries = append(s.entries, b)
	}
	s.wake()
	return nil
}

// next returns the index after the last stored entry.
func (s *Storage) next() uint64 {
	if s.first == 0 {
		return 1
	}
	return s.first + uint64(len(s.entries))
}

// newestSnapshot returns the newest readable snapshot, or nil if there is none, and false if both
// snapshots are damaged.
func (s *Storage) newestSnapshot() (*snapshot, bool) {
	for _, snap := range s.snapshots {
		if !snap.damaged {
			return snap, true
		}
	}
	return nil, len(s.snapshots) < 2
}

// trimLog deletes the entries up to and including index, which no snapshot needs.
func (s *Storage) trimLog(index uint64) {
	if n := index + 1 - s.first; index >= s.first && n <= uint64(len(s.entries)) {
		s.entries = s.entries[n:]
		s.first = index + 1
	}
}
