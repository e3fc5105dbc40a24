package zk

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// An entry's znode holds the CRC-32C of the encoded entry (4 bytes, little endian), and then the entry, which
// ends in layoutMark.
const entryHeaderBytes = 4

// encodeEntry encodes an entry. It overwrites buf, if that is large enough.
func encodeEntry(buf []byte, e *record.Entry) ([]byte, error) {
	size := proto.Size(e)
	if err := journal.CheckSize(e.GetIndex(), size); err != nil {
		return nil, err
	}
	b := slices.Grow(buf[:0], entryHeaderBytes+size+len(encodedLayoutMark))[:entryHeaderBytes]
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, e)
	if err != nil {
		return nil, journal.Rejected("encode entry %d: %v", e.GetIndex(), err)
	}
	b = append(b, encodedLayoutMark...)
	binary.LittleEndian.PutUint32(b, checksum(b[entryHeaderBytes:]))
	return b, nil
}

func decodeEntry(path string, index uint64, b []byte) (*record.Entry, error) {
	if len(b) < entryHeaderBytes || checksum(b[entryHeaderBytes:]) != binary.LittleEndian.Uint32(b) {
		return nil, corruptf(path, "the entry does not match its checksum")
	}
	e := new(record.Entry)
	if err := proto.Unmarshal(b[entryHeaderBytes:], e); err != nil {
		return nil, corruptf(path, "the entry cannot be decoded: %v", err)
	}
	if e.GetIndex() != index {
		return nil, corruptf(path, "the entry has index %d", e.GetIndex())
	}
	dropLayoutMark(e)
	return e, nil
}
