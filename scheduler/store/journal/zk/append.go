package zk

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// MaxMultiBytes limits the entries of one multi. Together with paths and ACLs they stay within half of the 1
// MB that a server accepts by default.
const MaxMultiBytes = journal.MaxEntryBytes + 4<<10

// batch is an encoded group without the entries that are known to be durable.
type batch struct {
	first   uint64 // index of entries[0]
	entries [][]byte
}

// Append implements journal.Journal. After the session has expired, its error matches both
// journal.ErrFenced and zookeeper.ErrSessionExpired: stand for election again.
func (j *Journal) Append(ctx context.Context, group []*record.Entry) error {
	b, err := j.prepareBatch(ctx, group)
	if err != nil {
		return err
	}
	first := b.entries[0]
	err = j.write(b)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failed = err != nil
	switch {
	case err == nil:
		j.markCommitted(group[len(group)-1].GetIndex())
		j.spare = first
	case errors.Is(err, journal.ErrFenced):
		return err
	default:
		j.pending = b
		return journal.Unknown(err)
	}
	return nil
}

// prepareBatch checks and encodes a group.
func (j *Journal) prepareBatch(ctx context.Context, group []*record.Entry) (*batch, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.checkOpen(ctx); err != nil {
		return nil, err
	}
	if j.pending != nil {
		return nil, journal.Unknown(errors.New("an earlier append is not resolved"))
	}
	if !j.leading {
		return nil, journal.Rejected("lead first")
	}
	if err := journal.Check(group, j.pos); err != nil {
		return nil, err
	}
	if err := j.checkSession(); err != nil {
		return nil, err
	}
	b := &batch{first: group[0].GetIndex()}
	for _, e := range group {
		encoded, err := encodeEntry(j.spare, e)
		j.spare = nil
		if err != nil {
			return nil, err
		}
		b.entries = append(b.entries, encoded)
	}
	j.last = stampOf(group[len(group)-1])
	return b, nil
}

// checkSession returns an ErrFenced if the session has expired.
func (j *Journal) checkSession() error {
	select {
	case <-j.session.Expired():
		return fmt.Errorf("append at epoch %d: %w: %w", j.pos.Epoch, journal.ErrFenced, zookeeper.ErrSessionExpired)
	default:
		return nil
	}
}

// markCommitted records that entries up to last are durable. The caller holds mu.
func (j *Journal) markCommitted(last uint64) {
	j.pending, j.failed = nil, false
	j.pos.Index = last + 1
	j.publishStat(last)
}

// write makes b durable in as few multis as possible. It removes entries from b once they are durable.
func (j *Journal) write(b *batch) error {
	for len(b.entries) > 0 {
		n, err := j.writeMulti(b)
		if err != nil {
			return err
		}
		j.mu.Lock()
		for _, e := range b.entries[:n] {
			j.size.add(b.first, len(e))
			b.first++
		}
		j.mu.Unlock()
		b.entries = b.entries[n:]
	}
	return nil
}

// writeMulti writes as many leading entries of b as fit into one multi, and returns their number.
func (j *Journal) writeMulti(b *batch) (n int, err error) {
	ops := []zookeeper.Op{zookeeper.Check(epochNode, j.epochVersion)}
	if b.first > 1 {
		ops = append(ops, zookeeper.Check(logPath(b.first-1), -1))
	}
	total := 0
	for _, e := range b.entries {
		total += len(e) + opOverhead
	}
	room, err := j.session.Fit(min(total, MaxMultiBytes))
	if err != nil {
		return 0, err
	}
	for ; n < len(b.entries) && (n == 0 || len(b.entries[n])+opOverhead <= room); n++ {
		path := logPath(b.first + uint64(n))
		content, err := writeParts(j.session, j.epochVersion, path, b.entries[n])
		if err != nil {
			return 0, j.wrapFenced(err)
		}
		ops = append(ops, zookeeper.Create(path, content))
		room -= len(content) + opOverhead
	}
	err = j.session.Multi(ops...)
	op, isOpError := errors.AsType[*zookeeper.OpError](err)
	if isOpError && b.first > 1 && op.Op == checkPreviousOp && errors.Is(err, zklib.ErrNoNode) {
		return 0, fmt.Errorf("ZooKeeper has lost entry %d: %w", b.first-1, journal.ErrFenced)
	}
	if err != nil {
		return 0, j.wrapFenced(err)
	}
	return n, nil
}

// checkPreviousOp is the position, in an append's multi, of the check that the previous entry exists.
const checkPreviousOp = 1

// opOverhead is roughly the size of an operation in a multi without its content.
const opOverhead = 300

// wrapFenced returns ErrFenced if a multi failed at its first operation, the epoch check, and otherwise err.
func (j *Journal) wrapFenced(err error) error {
	var op *zookeeper.OpError
	if errors.As(err, &op) && op.Op == 0 && errors.Is(err, zklib.ErrBadVersion) {
		return fmt.Errorf("epoch %d has ended: %w", j.pos.Epoch, journal.ErrFenced)
	}
	return err
}

// Resolve implements journal.Journal. After the session has expired it fails like Append, and the next
// Lead finds out whether the group is durable.
func (j *Journal) Resolve(ctx context.Context) error {
	j.mu.Lock()
	err, pending := j.checkOpen(ctx), j.pending
	if err == nil && pending != nil {
		err = j.checkSession()
	}
	j.mu.Unlock()
	if err != nil || pending == nil {
		return err
	}
	if err := j.resolve(pending); errors.Is(err, journal.ErrFenced) {
		return err
	} else if err != nil {
		return journal.Unknown(err)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.markCommitted(pending.first - 1)
	return nil
}

// resolve checks which entries of b are durable and writes the rest. An earlier attempt may still be in flight; then
// one of the two creates the znodes and the other fails. So after a rejected write, only another read shows the
// outcome.
func (j *Journal) resolve(b *batch) error {
	for writeErr := error(nil); ; {
		if err := j.skipDurable(b); err != nil || len(b.entries) == 0 {
			return err
		}
		if writeErr != nil && errors.Is(writeErr, journal.ErrFenced) {
			return writeErr // a newer epoch leads, so no earlier write of ours can still succeed
		}
		if writeErr = j.write(b); writeErr == nil || zookeeper.IsRetryable(writeErr) {
			return writeErr
		}
		if !errors.Is(writeErr, journal.ErrFenced) && !errors.Is(writeErr, zklib.ErrNodeExists) {
			return writeErr
		}
	}
}

// skipDurable removes the durable entries from b.
func (j *Journal) skipDurable(b *batch) error {
	if err := j.session.Sync(epochNode); err != nil {
		return err
	}
	for len(b.entries) > 0 {
		got, err := readNode(j.session, logPath(b.first))
		if errors.Is(err, zklib.ErrNoNode) {
			return nil
		}
		if err != nil {
			return err
		}
		if !bytes.Equal(got, b.entries[0]) {
			return fmt.Errorf("entry %d is another epoch's: %w", b.first, journal.ErrFenced)
		}
		j.mu.Lock()
		j.size.add(b.first, len(got))
		j.mu.Unlock()
		b.first++
		b.entries = b.entries[1:]
	}
	return nil
}
