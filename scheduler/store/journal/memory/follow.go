package memory

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// cursor is the progress of replaying a journal to an Applier.
type cursor struct {
	started       bool
	next          uint64 // next entry to read
	snapshotIndex uint64 // index of the replayed snapshot
	groups        journal.Assembler
}

// Follow implements journal.Follower.
func (j *Journal) Follow(ctx context.Context, apply journal.Applier) (err error) {
	j.cursor = cursor{}
	defer func() {
		if ctx.Err() == nil {
			j.cursor = cursor{} // start over next time
		}
	}()
	for {
		changed, err := j.catchUp(ctx, apply)
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
		if delay := time.Duration(j.storage.followDelay.Load()); delay > 0 {
			if err := retry.Sleep(ctx, delay); err != nil {
				return err
			}
		}
	}
}

// catchUp delivers new entries and returns a channel that is closed when there are more.
func (j *Journal) catchUp(ctx context.Context, apply journal.Applier) (<-chan struct{}, error) {
	s := j.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := j.checkOpen(ctx); err != nil {
		return nil, err
	}
	if s.unreachable {
		return nil, errUnreachable
	}
	first := !j.cursor.started
	if err := s.replay(&j.cursor, apply); err != nil {
		return nil, err
	}
	if reader, ok := apply.(journal.Reader); ok && first {
		if err := reader.Reached(s.next() - 1); err != nil {
			return nil, err
		}
	}
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed, nil
}

// replay delivers everything after cursor r, and advances r.
func (s *Storage) replay(r *cursor, apply journal.Applier) error {
	if !r.started {
		if err := s.replaySnapshot(r, apply); err != nil {
			return err
		}
		r.started = true
	}
	if r.next < s.first {
		return journal.ErrBehind
	}
	for ; r.next < s.next(); r.next++ {
		e := new(record.Entry)
		if err := proto.Unmarshal(s.entries[r.next-s.first], e); err != nil {
			return err
		}
		group, err := r.groups.Add(e)
		if err != nil {
			return &journal.CorruptError{File: "memory", Reason: err.Error()}
		}
		switch {
		case group == nil:
		case e.GetIndex() <= r.snapshotIndex:
			err = apply.Past(group)
		default:
			err = apply.Apply(group)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaySnapshot replays the newest readable snapshot. It sets r.next to the first entry after the older snapshot.
func (s *Storage) replaySnapshot(r *cursor, apply journal.Applier) error {
	snap, ok := s.newestSnapshot()
	if !ok {
		return &journal.CorruptError{File: "memory", Reason: "both snapshots are damaged"}
	}
	r.next = max(s.first, 1)
	if len(s.snapshots) == 2 {
		r.next = s.snapshots[1].index + 1
	}
	if snap == nil {
		return nil
	}
	r.snapshotIndex = snap.index
	for i, key := range snap.keys {
		if err := apply.Record(key, snap.values[i]); err != nil {
			return err
		}
	}
	return nil
}

var _ journal.Follower = (*Journal)(nil)
