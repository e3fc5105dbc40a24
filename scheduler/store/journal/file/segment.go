package file

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// A segment is one file of the log: a header followed by frames without gaps.
//
//	 0  "PERIGLOG"
//	 8  fileVersion, 4 bytes
//	12  salt, 4 bytes
//	16  number of the segment, 8 bytes
//	24  index of its first entry, 8 bytes
//	32  0, 4 bytes
//	36  CRC-32C of the 36 bytes before, 4 bytes
type segment struct {
	path   string
	number uint64
	base   uint64 // index of its first entry, known even while it is empty
	salt   uint32
	end    int64 // offset after the last durable frame
}

const (
	segmentMagic       = "PERIGLOG"
	segmentHeaderBytes = 40
	segmentPattern     = "*.log"
)

// createSegment durably creates an empty segment and opens it for writing.
func createSegment(d disk, dir string, number, base uint64) (*segment, handle, error) {
	s := &segment{
		path:   filepath.Join(dir, fmt.Sprintf("%08d.log", number)),
		number: number, base: base, salt: rand.Uint32(), end: segmentHeaderBytes,
	}
	if err := writeAtomic(d, s.path, s.header()); err != nil {
		return nil, nil, fmt.Errorf("create log segment: %w", err)
	}
	f, err := d.open(s.path, os.O_WRONLY)
	if err != nil {
		return nil, nil, fmt.Errorf("create log segment: %w", err)
	}
	return s, f, nil
}

func (s *segment) header() []byte {
	b := make([]byte, segmentHeaderBytes)
	copy(b, segmentMagic)
	binary.LittleEndian.PutUint32(b[8:], fileVersion)
	binary.LittleEndian.PutUint32(b[12:], s.salt)
	binary.LittleEndian.PutUint64(b[16:], s.number)
	binary.LittleEndian.PutUint64(b[24:], s.base)
	binary.LittleEndian.PutUint32(b[36:], checksum(0, b[:36]))
	return b
}

// readSegment reads a whole segment and checks its header. The file gets its name only once the header is
// durable, so an invalid header is corruption even in the last segment.
func readSegment(path string) (*segment, []byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, fmt.Errorf("read log: %w", err)
	}
	if len(b) < segmentHeaderBytes || string(b[:8]) != segmentMagic ||
		checksum(0, b[:36]) != binary.LittleEndian.Uint32(b[36:]) {
		return nil, nil, corruptf(path, 0, "this is not the header of a log segment")
	}
	return &segment{
		path:   path,
		salt:   binary.LittleEndian.Uint32(b[12:]),
		number: binary.LittleEndian.Uint64(b[16:]),
		base:   binary.LittleEndian.Uint64(b[24:]),
		end:    segmentHeaderBytes,
	}, b, nil
}

// scan calls fn for each frame in data, the segment's content, and advances s.end past it. It returns the index after
// the last entry, and a *tornError if the data ends in an incomplete write.
func (s *segment) scan(data []byte, fn func(frame) error) (next uint64, err error) {
	next = s.base
	for s.end < int64(len(data)) {
		f, err := parseFrame(data[s.end:], s.salt)
		if err != nil {
			if s.isTorn(data, f, err) {
				return next, &tornError{cause: err}
			}
			return next, corruptf(s.path, s.end, "%v", err)
		}
		if f.index != next || f.count == 0 {
			return next, corruptf(s.path, s.end, "holds %d entries from %d where entry %d is next",
				f.count, f.index, next)
		}
		if err := fn(f); err != nil {
			return next, err
		}
		next = f.end()
		s.end += int64(f.size)
	}
	return next, nil
}

// tornError means that a file ends in an incomplete write.
type tornError struct{ cause error }

func (e *tornError) Error() string { return e.cause.Error() }

// isTorn reports whether the unreadable frame at s.end may be a write that a crash interrupted. Only one
// write is in flight at a time, so nothing valid follows a torn one. The file system may have kept any of
// its pages and lost others. The caller must check whether the write was acknowledged.
func (s *segment) isTorn(data []byte, f frame, parseErr error) bool {
	switch {
	case errors.Is(parseErr, errTruncated):
		return true
	case errors.Is(parseErr, errPayload):
		return s.end+int64(f.size) == int64(len(data))
	}
	for i := s.end + 1; i < int64(len(data)); i++ {
		if _, err := parseFrame(data[i:], s.salt); err == nil {
			return false
		}
	}
	return true
}

func corruptf(path string, offset int64, reason string, args ...any) error {
	return &journal.CorruptError{File: path, Offset: offset, Reason: fmt.Sprintf(reason, args...)}
}
