package zk

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Chunks normally hold between minChunk and maxChunk bytes, so the largest record fits into one. A chunk
// that outgrows maxChunk is cut in half.
const (
	maxChunk = journal.MaxEntryBytes
	minChunk = maxChunk / 4
)

// Compact implements journal.Journal. It writes only chunks whose records have changed, and one at a
// time, so that an append waits for at most one.
func (j *Journal) Compact(ctx context.Context, src journal.Source) error {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	if err := j.compact(ctx, src); err != nil {
		return fmt.Errorf("compact journal: %w", err)
	}
	return nil
}

func (j *Journal) compact(ctx context.Context, src journal.Source) error {
	c, err := j.beginCompact(ctx, src)
	if err != nil {
		return err
	}
	if err := c.multi(); err != nil { // checks the epoch
		return err
	}
	old, err := readManifest(c.session)
	if err != nil {
		return err
	}
	old.Snapshots = slices.DeleteFunc(old.Snapshots, func(r snapshotRef) bool { return c.damaged[r.Table] })
	if c.index == 0 || len(old.Snapshots) > 0 && c.index <= old.Snapshots[0].Index {
		return nil
	}
	ref, err := c.write(ctx, src, old)
	if err != nil {
		return err
	}
	m := manifest{Snapshots: append([]snapshotRef{ref}, old.Snapshots...)}
	m.Snapshots = m.Snapshots[:min(len(m.Snapshots), 2)]
	b, err := m.encode()
	if err != nil {
		return err
	}
	if err := c.multi(zookeeper.Set(manifestNode, b, old.version)); err != nil {
		return err
	}
	j.mu.Lock()
	j.snapshot = ref
	j.size.markCompacted(ref.Index)
	j.publishStat(j.pos.Index - 1)
	j.mu.Unlock()
	return c.deleteObsolete(ctx, m)
}

// compaction writes one snapshot.
type compaction struct {
	journal *Journal
	session session
	version int32 // of the epoch znode
	epoch   uint64
	index   uint64
	damaged map[string]bool

	written  int // number of znodes written, used in their names
	present  map[string]bool
	reusable map[string]chunkRef // reusable chunks, by first key
	starts   []string            // first keys of the newest snapshot's chunks
	tables   map[string][]chunkRef

	raw      []byte // the chunk being built
	offsets  []int  // of the records in raw
	firstKey string // first key in raw
	chunks   []chunkRef
}

func (j *Journal) beginCompact(ctx context.Context, src journal.Source) (*compaction, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.checkOpen(ctx); err != nil {
		return nil, err
	}
	if !j.leading {
		return nil, errors.New("lead first")
	}
	c := &compaction{
		journal: j, session: j.session, version: j.epochVersion, epoch: j.pos.Epoch, index: src.Index(),
		damaged: j.damaged, present: map[string]bool{}, reusable: map[string]chunkRef{},
		tables: map[string][]chunkRef{},
	}
	if c.index >= j.pos.Index {
		return nil, fmt.Errorf("the view is of entry %d, the last durable one is %d", c.index, j.pos.Index-1)
	}
	return c, nil
}

// multi runs ops if this scheduler still leads.
func (c *compaction) multi(ops ...zookeeper.Op) error {
	ops = append([]zookeeper.Op{zookeeper.Check(epochNode, c.version)}, ops...)
	return c.journal.wrapFenced(c.session.Multi(ops...))
}

// write writes the chunks that have changed, and then the snapshot's table.
func (c *compaction) write(ctx context.Context, src journal.Source, old manifest) (snapshotRef, error) {
	ref := snapshotRef{Index: c.index}
	if err := c.findReusable(old); err != nil {
		return ref, err
	}
	last, hasLast := "", false
	for key, value := range src.Records("") {
		if ctx.Err() != nil {
			return ref, ctx.Err()
		}
		if hasLast && key <= last {
			return ref, fmt.Errorf("key %q comes after %q", key, last)
		}
		last, hasLast = key, true
		if err := c.add(key, value); err != nil {
			return ref, err
		}
	}
	if err := c.emit(len(c.offsets)); err != nil {
		return ref, err
	}
	table, err := json.Marshal(c.chunks)
	if err != nil {
		return ref, err
	}
	packed := pack(table)
	ref.Table, err = c.createNode(packed)
	if err != nil {
		return ref, err
	}
	ref.CRC32C, ref.Bytes = checksum(packed), int64(len(packed))+znodeBytes
	for _, k := range c.chunks {
		ref.Records += k.Records
		ref.Bytes += k.Bytes + znodeBytes
	}
	c.tables[ref.Table] = c.chunks
	return ref, nil
}

// findReusable finds chunks of earlier snapshots that can be reused.
func (c *compaction) findReusable(old manifest) error {
	names, err := c.session.Children(snapshotNode)
	if err != nil {
		return err
	}
	for _, n := range names {
		c.present[n] = true
	}
	for i, ref := range old.Snapshots {
		chunks, err := readTable(c.session, ref)
		if _, ok := errors.AsType[*journal.CorruptError](err); ok {
			continue // its chunks are unknown; later compactions replace the snapshot
		}
		if err != nil {
			return err
		}
		c.tables[ref.Table] = chunks
		if i > 0 {
			continue
		}
		for _, k := range chunks {
			c.starts = append(c.starts, k.From)
			if c.present[k.Node] {
				c.reusable[k.From] = k
			}
		}
	}
	return nil
}

// add appends a record to the current chunk. Chunks keep their boundaries unless they have become too
// large or too small, so that most of them stay unchanged.
func (c *compaction) add(key string, value []byte) error {
	atBoundary := false
	for len(c.starts) > 0 && c.starts[0] <= key {
		atBoundary = true
		c.starts = c.starts[1:]
	}
	if atBoundary && len(c.raw) >= minChunk {
		if err := c.emit(len(c.offsets)); err != nil {
			return err
		}
	}
	for len(c.raw) > 0 && len(c.raw)+len(key)+len(value)+20 > maxChunk {
		if err := c.emit(c.splitPoint()); err != nil {
			return err
		}
	}
	if len(c.raw) == 0 {
		c.firstKey = key
	}
	c.offsets = append(c.offsets, len(c.raw))
	c.raw = appendRecord(c.raw, key, value)
	return nil
}

// splitPoint returns the number of records in the first half of the chunk. Cutting there leaves both
// halves room to grow.
func (c *compaction) splitPoint() int {
	for n := 1; n < len(c.offsets); n++ {
		if c.offsets[n] >= len(c.raw)/2 {
			return n
		}
	}
	return len(c.offsets)
}

// emit ends a chunk after the first n records. It reuses the existing znode if the chunk has not changed.
func (c *compaction) emit(n int) error {
	if n == 0 {
		return nil
	}
	end := len(c.raw)
	if n < len(c.offsets) {
		end = c.offsets[n]
	}
	sum := sha256.Sum256(c.raw[:end])
	k, ok := c.reusable[c.firstKey]
	if !ok || string(k.SHA256) != string(sum[:]) {
		packed := pack(c.raw[:end])
		node, err := c.createNode(packed)
		if err != nil {
			return err
		}
		k = chunkRef{Node: node, CRC32C: checksum(packed), SHA256: sum[:], From: c.firstKey, Cut: c.index,
			Records: uint64(n), Bytes: int64(len(packed))}
	}
	c.chunks = append(c.chunks, k)
	c.raw = append(c.raw[:0], c.raw[end:]...)
	c.offsets = append(c.offsets[:0], c.offsets[n:]...)
	for i := range c.offsets {
		c.offsets[i] -= end
	}
	if len(c.raw) > 0 {
		key, _ := protowire.ConsumeBytes(c.raw)
		c.firstKey = string(key)
	}
	return nil
}

// createNode creates a znode for the snapshot. Its name is unique, because no epoch is used twice.
func (c *compaction) createNode(content []byte) (name string, err error) {
	c.written++
	name = fmt.Sprintf("%010d-%d-%d-%d", c.index, c.epoch, c.journal.attempt.Add(1), c.written)
	content, err = writeParts(c.session, c.version, snapshotPath(name), content)
	if err == nil {
		err = c.multi(zookeeper.Create(snapshotPath(name), content))
	}
	if err != nil {
		return "", fmt.Errorf("write %s: %w", c.session.Path(snapshotPath(name)), c.journal.wrapFenced(err))
	}
	return name, nil
}

// deleteObsolete deletes every znode that no snapshot in m needs, including leftovers of failed attempts. A reader that
// still uses a deleted snapshot notices that the manifest has changed.
func (c *compaction) deleteObsolete(ctx context.Context, m manifest) error {
	inUse := map[string]bool{}
	for _, ref := range m.Snapshots {
		inUse[ref.Table] = true
		for _, k := range c.tables[ref.Table] {
			inUse[k.Node] = true
		}
		if c.tables[ref.Table] == nil && ref.Records > 0 {
			return nil // the snapshot's chunks are unknown, so delete nothing until it is replaced
		}
	}
	var paths []string
	names, err := c.session.Children(snapshotNode)
	if err != nil {
		return err
	}
	for _, n := range names {
		if !inUse[ownerOf(n)] {
			paths = append(paths, snapshotPath(n))
		}
	}
	if names, err = c.session.Children(logNode); err != nil {
		return err
	}
	needed := m.firstNeeded()
	for _, n := range names {
		if index, ok := parseIndex(ownerOf(n)); ok && index < needed {
			paths = append(paths, logNode+"/"+n)
		}
	}
	return c.journal.wrapFenced(deleteNodes(ctx, c.session, c.version, paths))
}
