package zk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// A znode that does not fit into one request is stored in parts, and holds only a reference to them: partsMagic, their
// ID and their number. No chunk begins with that letter, and no entry has a zero after its checksum.
const partsMagic = "part\x00"

func partPath(path, id string, n int) string { return fmt.Sprintf("%s.%s-%d", path, id, n) }

// ownerOf returns the name of the znode that a part belongs to. It returns other names unchanged.
func ownerOf(name string) string {
	owner, _, _ := strings.Cut(name, ".")
	return owner
}

// writeParts returns what to store in the znode at path: content if it fits, or else a reference to the parts that it
// has written. Their names follow from the content, so a retry reuses them, and other leaders' parts do not clash.
func writeParts(s session, epochVersion int32, path string, content []byte) ([]byte, error) {
	size, err := s.Fit(len(content) + opOverhead)
	size -= opOverhead
	if err != nil || size == len(content) {
		return content, err
	}
	id, n := fmt.Sprintf("%.16x-%d", sha256.Sum256(content), size), 0
	for part := range slices.Chunk(content, size) {
		err := s.Multi(zookeeper.Check(epochNode, epochVersion), zookeeper.Create(partPath(path, id, n), part))
		if err != nil && !errors.Is(err, zklib.ErrNodeExists) {
			return nil, err
		}
		n++
	}
	return fmt.Appendf(nil, "%s%s %d", partsMagic, id, n), nil
}

// readNode returns the content of a znode that may be stored in parts. The caller verifies its checksum.
func readNode(s session, path string) ([]byte, error) {
	b, _, err := s.Get(path)
	reference, hasParts := bytes.CutPrefix(b, []byte(partsMagic))
	if err != nil || !hasParts {
		return b, err
	}
	var id string
	var count int
	if _, err := fmt.Sscan(string(reference), &id, &count); err != nil {
		return nil, corruptf(s.Path(path), "has no valid reference to its parts")
	}
	var content []byte
	for n := range count {
		part, _, err := s.Get(partPath(path, id, n))
		if errors.Is(err, zklib.ErrNoNode) {
			_, _, err = s.Get(path) // a compaction deletes it before its parts
			if err == nil {
				err = corruptf(s.Path(partPath(path, id, n)), "the znode is missing")
			}
		}
		if err != nil {
			return nil, err
		}
		content = append(content, part...)
	}
	return content, nil
}

// deletesPerMulti is the maximum number of znodes that one multi deletes.
const deletesPerMulti = 500

// deleteNodes deletes znodes in sorted order: entries from the oldest, and each znode before its parts.
func deleteNodes(ctx context.Context, s session, epochVersion int32, paths []string) error {
	slices.Sort(paths)
	for len(paths) > 0 && ctx.Err() == nil {
		size, err := s.Fit(min(len(paths), deletesPerMulti) * opOverhead)
		if err != nil {
			return err
		}
		n := size / opOverhead
		ops := []zookeeper.Op{zookeeper.Check(epochNode, epochVersion)}
		for _, p := range paths[:n] {
			ops = append(ops, zookeeper.Delete(p))
		}
		if err := s.Multi(ops...); err != nil {
			return err
		}
		paths = paths[n:]
	}
	return ctx.Err()
}
