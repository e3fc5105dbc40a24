package zk

import (
	"context"
	"errors"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Lead implements journal.Journal. After a Follow it delivers only the later entries. If it fails because of a lost
// connection, the next Lead continues from there. In all other cases it replays the whole journal.
func (j *Journal) Lead(ctx context.Context, apply journal.Applier) (journal.Position, error) {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	err := j.checkOpen(ctx)
	j.leading, j.pending = false, nil
	j.mu.Unlock()
	if err != nil {
		return journal.Position{}, err
	}
	c := j.cursor
	if c != nil {
		c.apply = apply
	}
	at, err := j.lead(ctx, c, apply)
	if err == nil || !canResume(ctx, err) {
		j.cursor = nil
	}
	if err != nil {
		return journal.Position{}, fmt.Errorf("lead journal: %w", err)
	}
	return at, nil
}

// canResume reports whether reading can continue where it stopped when err occurred.
func canResume(ctx context.Context, err error) bool {
	return zookeeper.IsRetryable(err) || ctx.Err() != nil && errors.Is(err, ctx.Err())
}

// lead raises the epoch before it reads: earlier leaders can then write nothing that this session does
// not see.
func (j *Journal) lead(ctx context.Context, c *cursor, apply journal.Applier) (journal.Position, error) {
	s, err := j.sessions(ctx)
	if err != nil {
		return journal.Position{}, err
	}
	if err := j.checkRestore(s); err != nil { // without fencing a restore
		return journal.Position{}, err
	}
	epoch, version, err := raiseEpoch(s, 0)
	if err == nil { // a restore that starts later raises the epoch, and so fences this leader
		err = j.checkRestore(s)
	}
	if err != nil {
		return journal.Position{}, err
	}
	if c, err = j.readAll(ctx, s, c, apply); err != nil {
		return journal.Position{}, err
	}
	if last := c.groups.Last(); last.Epoch >= epoch { // the epoch znode was reset externally
		j.log.Warn("epoch was behind the log; raising it", "epoch", epoch, "log", last.Epoch)
		if epoch, version, err = raiseEpoch(s, last.Epoch); err != nil {
			return journal.Position{}, err
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.leading, j.failed, j.session, j.epochVersion = true, false, s, version
	j.pos = journal.Position{Epoch: epoch, Index: c.next}
	j.last = c.last
	j.publishStat(c.next - 1)
	return j.pos, nil
}

// readAll delivers all entries after c. It replays the whole journal if c is nil or if the next entries were compacted
// away.
func (j *Journal) readAll(ctx context.Context, s session, c *cursor, apply journal.Applier) (*cursor, error) {
	for {
		if c == nil {
			var err error
			if c, err = j.loadSnapshot(ctx, s, apply); err != nil {
				return nil, err
			}
		}
		err := j.readLog(ctx, s, c)
		if !errors.Is(err, journal.ErrBehind) {
			return c, err
		}
		j.log.Info("cannot continue after the last entry; reloading the journal", "error", err)
		c = nil
	}
}

// Follow implements journal.Follower. It survives lost connections and expired sessions.
func (j *Journal) Follow(ctx context.Context, apply journal.Applier) error {
	j.mu.Lock()
	err := j.checkOpen(ctx)
	j.cursor = j.cursorAfterLeading(apply)
	j.leading, j.pending = false, nil
	j.mu.Unlock()
	if err != nil {
		return err
	}
	for {
		s, err := j.sessions(ctx)
		if err == nil {
			err = j.follow(ctx, s, apply)
		}
		if !canResume(ctx, err) {
			j.cursor = nil
			return fmt.Errorf("follow journal: %w", err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		j.log.Warn("lost contact while following the journal", "error", err)
	}
}

// cursorAfterLeading returns a cursor after the last append, or nil if apply needs a replay. After an expired session
// it always does, since the journal may have been restored meanwhile. The caller holds mu.
func (j *Journal) cursorAfterLeading(apply journal.Applier) *cursor {
	r, ok := apply.(journal.Resumer)
	if !ok || !j.leading || j.failed || r.Applied()+1 != j.pos.Index || j.checkSession() != nil {
		return nil
	}
	return &cursor{apply: apply, next: j.pos.Index, snapshotIndex: j.snapshot.Index, manifestVersion: -1, last: j.last}
}

// follow replays the journal and then tails it, on a single session.
func (j *Journal) follow(ctx context.Context, s session, apply journal.Applier) error {
	if err := j.checkRestore(s); err != nil {
		return err
	}
	if j.cursor == nil {
		c, err := j.loadSnapshot(ctx, s, apply)
		if err != nil {
			return err
		}
		j.cursor = c
	}
	reconnected := s.Reconnected() // a watch misses entries created and deleted while disconnected
	// Read everything that exists, and detect missing entries: readTail would wait for them forever.
	if err := j.readLog(ctx, s, j.cursor); err != nil {
		return err
	}
	if reader, ok := apply.(journal.Reader); ok {
		if err := reader.Reached(j.cursor.next - 1); err != nil {
			return &applyError{err}
		}
	}
	for {
		select {
		case <-reconnected:
			reconnected = s.Reconnected()
			if err := checkUnchanged(s, j.cursor); err != nil {
				return err
			}
		default:
		}
		if err := j.readTail(ctx, s, j.cursor); err != nil {
			return err
		}
		stat, created, err := s.Watch(logPath(j.cursor.next))
		if err != nil {
			return err
		}
		if stat != nil {
			continue
		}
		if err := j.checkBehind(s, j.cursor); err != nil {
			return err
		}
		select {
		case <-created:
		case <-reconnected:
		case <-s.Expired():
			return zookeeper.ErrSessionExpired
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readTail delivers all existing entries. It doubles the number of parallel reads while there are more.
func (j *Journal) readTail(ctx context.Context, s session, c *cursor) error {
	for n := uint64(1); ctx.Err() == nil; n = min(2*n, maxInFlight) {
		read, err := j.readBatch(s, c, n)
		if err != nil || read < n {
			return err
		}
	}
	return ctx.Err()
}
