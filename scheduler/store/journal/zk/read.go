package zk

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	zklib "github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// maxInFlight is the number of parallel reads. It hides the latency of a connection, which responds in order, and
// limits the memory for responses that were not delivered yet.
const maxInFlight = 16

// cursor is the progress of a replay: the Applier has received the records of a snapshot, and all groups before next.
type cursor struct {
	apply           journal.Applier
	groups          journal.Assembler
	next            uint64 // index of the next entry to read
	snapshotIndex   uint64
	manifestVersion int32 // last version seen
	last            stamp // of the entry before next; zero if that was not read
}

// applyError is an error from the Applier. Reading must then start over.
type applyError struct{ error }

func (e *applyError) Unwrap() error { return e.error }

func parseIndex(name string) (uint64, bool) {
	index, err := strconv.ParseUint(name, 10, 64)
	return index, err == nil
}

// Read replays everything durable to apply, as Lead does, but changes nothing, so another scheduler may keep leading.
// The replay may start over, beginning with the records.
func (j *Journal) Read(ctx context.Context, apply journal.Applier) error {
	s, err := j.sessions(ctx)
	if err == nil {
		err = j.checkRestore(s)
	}
	if err == nil {
		_, err = j.readAll(ctx, s, nil, apply)
	}
	if err != nil {
		return fmt.Errorf("read journal: %w", err)
	}
	return nil
}

// Cluster returns the name of the journal's cluster.
func (j *Journal) Cluster(ctx context.Context) (string, error) {
	s, err := j.sessions(ctx)
	if err == nil {
		var name string
		if name, err = readCluster(s); err == nil {
			return name, nil
		}
	}
	return "", fmt.Errorf("read journal: %w", err)
}

// errManifestChanged means that the manifest changed while its snapshot was being read.
var errManifestChanged = errors.New("the manifest changed")

// loadSnapshot replays the newest readable snapshot. It reads the whole snapshot first, so a lost connection does not
// interrupt the replay. It starts over if the manifest changes in the meantime.
func (j *Journal) loadSnapshot(ctx context.Context, s session, apply journal.Applier) (*cursor, error) {
	for {
		c, err := j.tryLoadSnapshot(ctx, s, apply)
		if !errors.Is(err, errManifestChanged) {
			return c, err
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

func (j *Journal) tryLoadSnapshot(ctx context.Context, s session, apply journal.Applier) (*cursor, error) {
	m, err := readManifest(s)
	if err != nil {
		return nil, err
	}
	c := &cursor{apply: apply, next: m.firstNeeded(), manifestVersion: m.version}
	ref, chunks, err := j.readNewestSnapshot(ctx, s, m)
	if err != nil {
		return nil, err
	}
	for _, packed := range chunks {
		raw, err := unpack(packed)
		if err == nil {
			err = parseChunk(raw, func(key string, value []byte) error {
				if err := apply.Record(key, value); err != nil {
					return &applyError{err}
				}
				return nil
			})
		}
		if _, ok := errors.AsType[*applyError](err); ok {
			return nil, err
		}
		if err != nil { // the checksum is correct, so the chunk was invalid when written
			return nil, corruptf(s.Path(snapshotPath(ref.Table)), "a chunk of it %v", err)
		}
	}
	c.snapshotIndex = ref.Index
	j.mu.Lock()
	defer j.mu.Unlock()
	j.snapshot, j.size = ref, logSize{}
	j.publishStat(ref.Index)
	return c, nil
}

// readNewestSnapshot returns the newest readable snapshot. An older one also works, because the entries after it
// are kept.
func (j *Journal) readNewestSnapshot(ctx context.Context, s session, m manifest) (snapshotRef, [][]byte, error) {
	var firstErr error
	for _, ref := range m.Snapshots {
		chunks, err := readChunks(ctx, s, ref)
		if err == nil {
			return ref, chunks, nil
		}
		if _, ok := errors.AsType[*journal.CorruptError](err); !ok {
			return snapshotRef{}, nil, err
		}
		if stat, err := s.Exists(manifestNode); err != nil {
			return snapshotRef{}, nil, err
		} else if stat == nil || stat.Version != m.version {
			return snapshotRef{}, nil, errManifestChanged
		}
		if firstErr == nil {
			firstErr = err
		}
		j.mu.Lock()
		j.damaged[ref.Table] = true
		j.mu.Unlock()
		j.log.Warn("snapshot is damaged; recovering from the previous one and the log", "error", err)
	}
	if m.firstNeeded() > 1 {
		return snapshotRef{}, nil, firstErr
	}
	return snapshotRef{}, nil, nil
}

func readChunks(ctx context.Context, s session, ref snapshotRef) ([][]byte, error) {
	refs, err := readTable(s, ref)
	if err != nil {
		return nil, err
	}
	chunks := make([][]byte, len(refs))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxInFlight)
	for i, k := range refs {
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			var err error
			chunks[i], err = readSnapshotNode(s, k.Node, k.CRC32C)
			return err
		})
	}
	return chunks, group.Wait()
}

// readLog delivers all existing entries. If one is missing before the last, it was either compacted away or lost.
func (j *Journal) readLog(ctx context.Context, s session, c *cursor) error {
	if err := checkUnchanged(s, c); err != nil {
		return err
	}
	names, err := s.Children(logNode)
	if err != nil {
		return fmt.Errorf("read %s: %w", s.Path(logNode), err)
	}
	last := uint64(0)
	for _, n := range names {
		if index, ok := parseIndex(n); ok {
			last = max(last, index)
		}
	}
	for c.next <= last {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		n := min(maxInFlight, last+1-c.next)
		read, err := j.readBatch(s, c, n)
		if err != nil {
			return err
		}
		if read < n {
			if err := j.checkBehind(s, c); err != nil {
				return err
			}
			return corruptf(s.Path(logPath(c.next)), "the entry is missing, and later ones up to %d are there", last)
		}
	}
	if c.next <= c.snapshotIndex {
		if err := j.checkBehind(s, c); err != nil {
			return err
		}
		return corruptf(s.Path(logPath(c.snapshotIndex)), "the entry is missing, and the snapshot includes it")
	}
	return nil
}

// readBatch reads up to n entries in parallel, delivers them, and returns how many exist.
func (j *Journal) readBatch(s session, c *cursor, n uint64) (uint64, error) {
	entries := make([]*record.Entry, n)
	sizes := make([]int, n)
	var group errgroup.Group
	for i := range n {
		group.Go(func() error {
			index := c.next + i
			b, err := readNode(s, logPath(index))
			if errors.Is(err, zklib.ErrNoNode) {
				return nil
			}
			if err != nil {
				return fmt.Errorf("read %s: %w", s.Path(logPath(index)), err)
			}
			entries[i], err = decodeEntry(s.Path(logPath(index)), index, b)
			sizes[i] = len(b)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	for i := range n {
		if entries[i] == nil {
			return i, nil
		}
		if err := j.deliver(s, c, entries[i], sizes[i]); err != nil {
			return i, err
		}
	}
	return n, nil
}

// deliver advances c past e, and passes the group that e completes, if any, to the Applier.
func (j *Journal) deliver(s session, c *cursor, e *record.Entry, size int) error {
	group, err := c.groups.Add(e)
	if err != nil {
		return corruptf(s.Path(logPath(e.GetIndex())), "%v", err)
	}
	c.next = e.GetIndex() + 1
	c.last = stampOf(e)
	if e.GetIndex() > c.snapshotIndex {
		j.mu.Lock()
		j.size.add(e.GetIndex(), size)
		j.publishStat(e.GetIndex())
		j.mu.Unlock()
	}
	switch {
	case group == nil:
		return nil
	case e.GetIndex() <= c.snapshotIndex:
		err = c.apply.Past(group)
	default:
		err = c.apply.Apply(group)
	}
	if err != nil {
		return &applyError{err}
	}
	return nil
}

// checkBehind returns journal.ErrBehind if the next entry was compacted away. Otherwise an absent entry has
// not been written yet.
func (j *Journal) checkBehind(s session, c *cursor) error {
	stat, err := s.Exists(manifestNode)
	if err != nil {
		return err
	}
	if stat != nil && stat.Version == c.manifestVersion {
		return nil
	}
	m, err := readManifest(s)
	if err != nil {
		return err
	}
	c.manifestVersion = m.version
	if m.firstNeeded() > c.next {
		return fmt.Errorf("entry %d is next, the oldest kept is %d: %w", c.next, m.firstNeeded(), journal.ErrBehind)
	}
	if len(m.Snapshots) > 0 {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.snapshot = m.Snapshots[0]
		j.size.markCompacted(j.snapshot.Index)
		j.publishStat(c.next - 1)
	}
	return nil
}
