package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// Lead implements journal.Journal. It reads everything from disk, even what this process wrote.
func (j *Journal) Lead(ctx context.Context, apply journal.Applier) (journal.Position, error) {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.checkOpen(ctx); err != nil {
		return journal.Position{}, err
	}
	if err := j.lead(ctx, apply); err != nil {
		_ = j.release()
		return journal.Position{}, fmt.Errorf("lead journal %s: %w", j.dir, err)
	}
	j.leading = true
	j.publishStat()
	return j.pos, nil
}

// checkOpen returns an error if the journal is closed or ctx is done.
func (j *Journal) checkOpen(ctx context.Context) error {
	if j.closed {
		return journal.ErrClosed
	}
	return ctx.Err()
}

func (j *Journal) lead(ctx context.Context, apply journal.Applier) error {
	_ = j.release() // the reads below find any damage
	j.pending, j.syncFailed, j.size, j.segments = nil, false, logSize{}, nil
	epoch, err := readEpoch(j.dir)
	if err != nil {
		return err
	}
	onDisk, err := readManifest(j.dir)
	if err != nil {
		return err
	}
	j.manifest = onDisk
	r, err := j.replaySnapshot(ctx, apply)
	if err != nil {
		return err
	}
	next, last, err := j.replayLog(ctx, r)
	if err != nil {
		return err
	}
	if err := j.repairTail(last, next); err != nil {
		return err
	}
	j.pos = journal.Position{Epoch: max(epoch, r.groups.Last().Epoch) + 1, Index: next}
	// The lock keeps other writers out, and the first entry stores the epoch too. So a full disk stops only appends.
	if err := writeEpoch(j.disk, j.dir, j.pos.Epoch); err != nil && !isDiskFull(err) {
		return err
	}
	j.saveMark()
	return j.cleanUp(onDisk)
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// replay delivers groups to an Applier: to Past if the snapshot includes them, and to Apply otherwise.
type replay struct {
	apply         journal.Applier
	groups        journal.Assembler
	snapshotIndex uint64 // index of the replayed snapshot
	firstNeeded   uint64 // first entry that any snapshot needs
}

// replaySnapshot replays the newest readable snapshot. An older one also works, because the entries after it are
// retained.
func (j *Journal) replaySnapshot(ctx context.Context, apply journal.Applier) (*replay, error) {
	r := &replay{apply: apply, firstNeeded: j.manifest.firstNeeded()}
	var firstErr error
	for len(j.manifest.Snapshots) > 0 {
		ref := j.manifest.Snapshots[0]
		err := readSnapshot(ctx, j.dir, ref, apply.Record)
		if err == nil {
			r.snapshotIndex = ref.Index
			return r, nil
		}
		var replayErr *replayError
		if ctx.Err() != nil || errors.As(err, &replayErr) {
			return nil, err
		}
		if firstErr == nil {
			firstErr = err
		}
		j.log.Warn("snapshot is damaged; recovering from the previous one and the log", "error", err)
		j.manifest.Snapshots = j.manifest.Snapshots[1:]
	}
	if r.firstNeeded > 1 {
		return nil, firstErr
	}
	return r, nil
}

// logTail describes the last segment as read by replayLog.
type logTail struct {
	data  []byte
	torn  bool
	acked int64 // offset up to which the mark confirms appends
}

// replayLog replays all groups of the log and returns the index after the last entry.
func (j *Journal) replayLog(ctx context.Context, r *replay) (next uint64, last logTail, err error) {
	paths, err := listFiles(j.dir, segmentPattern)
	if err != nil {
		return 0, last, err
	}
	if len(paths) == 0 {
		return 0, last, corruptf(filepath.Join(j.dir, segmentPattern), 0, "there is no log segment")
	}
	m := readMark(j.dir)
	for i, path := range paths {
		if ctx.Err() != nil {
			return 0, last, ctx.Err()
		}
		s, data, err := readSegment(path)
		if err != nil {
			return 0, last, err
		}
		if err := j.checkContiguous(s, next, r.firstNeeded); err != nil {
			return 0, last, err
		}
		next, err = s.scan(data, func(f frame) error { return j.replayFrame(f, s, r) })
		j.segments = append(j.segments, s)
		var torn *tornError
		if errors.As(err, &torn) && i == len(paths)-1 {
			last.torn, err = true, nil
		} else if torn != nil {
			err = corruptf(path, s.end, "%v, and another segment follows", torn)
		}
		if err != nil {
			return 0, last, err
		}
		last.data = data
	}
	s := j.segments[len(j.segments)-1]
	last.acked, err = m.check(s, next)
	if err != nil {
		return 0, last, err
	}
	return next, last, nil
}

// checkContiguous checks that no needed entry is missing before a segment. Other entries may be missing, because
// a power cut can undo some removals of segments and not others.
func (j *Journal) checkContiguous(s *segment, next, needed uint64) error {
	switch {
	case next == 0 && s.base > needed:
		return corruptf(s.path, 0, "is the first log segment and starts with entry %d, but entry %d is needed",
			s.base, needed)
	case next != 0 && s.base != next && (s.base > needed || s.base < next):
		return corruptf(s.path, 0, "starts with entry %d where entry %d is next: a log segment is missing",
			s.base, next)
	}
	return nil
}

// replayFrame decodes a frame of s and delivers its group to r's Applier.
func (j *Journal) replayFrame(f frame, s *segment, r *replay) error {
	if f.end() <= r.firstNeeded {
		return nil // kept only because other entries in the file are needed
	}
	if f.end() > r.snapshotIndex+1 {
		j.size.add(f.end()-1, int64(f.size))
	}
	var applyErr error
	err := f.decode(func(e *record.Entry) error {
		group, err := r.groups.Add(e)
		if err != nil || group == nil {
			return err
		}
		if e.GetIndex() <= r.snapshotIndex {
			applyErr = r.apply.Past(group)
		} else {
			applyErr = r.apply.Apply(group)
		}
		return applyErr
	})
	if err != nil && applyErr == nil {
		return corruptf(s.path, s.end, "%v", err)
	}
	return applyErr
}

// check returns an error if acknowledged entries are missing. Otherwise it returns the acknowledged
// offset in the last segment.
func (m mark) check(last *segment, next uint64) (acked int64, err error) {
	switch {
	case m.segment > last.number:
		return 0, corruptf(last.path, last.end,
			"entries up to %d were acknowledged, and log segment %d, which has them, is missing", m.next-1, m.segment)
	case m.segment == last.number && int64(m.offset) > last.end, m.next > next:
		return 0, corruptf(last.path, last.end,
			"entries up to %d were acknowledged, but nothing after entry %d can be read", m.next-1, next-1)
	case m.segment < last.number:
		return segmentHeaderBytes, nil
	}
	return int64(m.offset), nil
}

// repairTail truncates a torn write and makes everything that was read durable. Groups beyond the mark may have been
// read from the page cache, where a failed sync of an earlier process can leave pages marked clean that never reached
// the disk. So repairTail rewrites these groups before it syncs.
func (j *Journal) repairTail(last logTail, next uint64) error {
	s := j.segments[len(j.segments)-1]
	var err error
	j.active, err = j.disk.open(s.path, os.O_WRONLY)
	if err != nil {
		return err
	}
	if last.torn {
		j.log.Warn("truncating an incomplete write at the end of the journal; it was never acknowledged",
			"file", s.path, "offset", s.end, "bytes", int64(len(last.data))-s.end)
		if err := j.active.Truncate(s.end); err != nil {
			return err
		}
	}
	if s.end > last.acked {
		if _, err := j.active.WriteAt(last.data[last.acked:s.end], last.acked); err != nil {
			return err
		}
	}
	if last.torn || s.end > last.acked {
		if err := j.active.Sync(); err != nil {
			return err
		}
	}
	j.marks, err = j.disk.open(filepath.Join(j.dir, markFile), os.O_CREATE|os.O_WRONLY)
	return err
}

// saveMark records how far appends are acknowledged. If it fails, the mark stays older, and later damage
// at the end of the log is harder to recognise.
func (j *Journal) saveMark() {
	s := j.segments[len(j.segments)-1]
	var b [markBytes]byte
	_, _ = j.marks.WriteAt(mark{segment: s.number, offset: uint64(s.end), next: j.pos.Index}.encode(b[:]), 0)
}

// cleanUp deletes unfinished files and everything that no snapshot needs. It keeps a damaged snapshot for
// inspection until the next Compact.
func (j *Journal) cleanUp(onDisk manifest) error {
	if err := removeLeftovers(j.disk, j.dir); err != nil {
		return err
	}
	return j.removeObsolete(j.detachObsolete(), onDisk)
}
