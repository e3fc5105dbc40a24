package zk

import (
	"encoding/json"
	"errors"
	"fmt"

	zklib "github.com/go-zookeeper/zk"
)

// manifest lists the valid snapshots, newest first, at most two. It is always replaced as a whole.
type manifest struct {
	Snapshots []snapshotRef `json:"snapshots"`

	version int32 // version of its znode
}

// snapshotRef refers to a snapshot: a table of chunks that together hold all records as of entry Index.
type snapshotRef struct {
	Table   string `json:"table"`
	CRC32C  uint32 `json:"crc32c"` // of the table's znode
	Index   uint64 `json:"index"`  // of the last entry it includes
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"` // of all its znodes
}

// chunkRef refers to a chunk, which holds the records from key From up to the start of the next chunk.
type chunkRef struct {
	Node    string `json:"node"`
	CRC32C  uint32 `json:"crc32c"` // of the znode
	SHA256  []byte `json:"sha256"` // of the records; equal hashes mean an unchanged chunk
	From    string `json:"from"`
	Cut     uint64 `json:"cut"` // index of the view that it was written from
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`
}

// firstNeeded returns the index of the first entry that must be kept.
func (m manifest) firstNeeded() uint64 {
	if len(m.Snapshots) < 2 {
		return 1
	}
	return m.Snapshots[1].Index + 1
}

func (m manifest) encode() ([]byte, error) {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, err
	}
	return appendChecksum(append(b, '\n')), nil
}

func readManifest(s session) (manifest, error) {
	var m manifest
	path := s.Path(manifestNode)
	b, stat, err := s.Get(manifestNode)
	if errors.Is(err, zklib.ErrNoNode) {
		// If the whole path was deleted, a scheduler has the only copy of the state. Corruption would make it exit.
		if _, _, err := s.Get(layoutNode); err != nil {
			return m, fmt.Errorf("read %s: %w", s.Path(layoutNode), err)
		}
		return m, corruptf(path, "the znode is missing")
	}
	if err != nil {
		return m, fmt.Errorf("read %s: %w", path, err)
	}
	body, err := verifyChecksum(path, b)
	if err != nil {
		return m, err
	}
	if err := json.Unmarshal(body, &m); err != nil {
		return m, corruptf(path, "cannot be decoded: %v", err)
	}
	m.version = stat.Version
	return m, nil
}

// readTable returns the chunks of a snapshot.
func readTable(s session, ref snapshotRef) ([]chunkRef, error) {
	path := s.Path(snapshotPath(ref.Table))
	b, err := readSnapshotNode(s, ref.Table, ref.CRC32C)
	if err != nil {
		return nil, err
	}
	raw, err := unpack(b)
	if err != nil {
		return nil, corruptf(path, "%v", err)
	}
	var chunks []chunkRef
	if err := json.Unmarshal(raw, &chunks); err != nil {
		return nil, corruptf(path, "cannot be decoded: %v", err)
	}
	return chunks, nil
}

// readSnapshotNode reads a znode of a snapshot. It returns a *journal.CorruptError if the znode is missing or
// damaged. That is real damage only if the manifest has not changed in the meantime.
func readSnapshotNode(s session, name string, crc uint32) ([]byte, error) {
	path := s.Path(snapshotPath(name))
	b, err := readNode(s, snapshotPath(name))
	if errors.Is(err, zklib.ErrNoNode) {
		return nil, corruptf(path, "the znode is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if checksum(b) != crc {
		return nil, corruptf(path, "the content does not match its checksum")
	}
	return b, nil
}
