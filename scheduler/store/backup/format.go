package backup

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"
)

// Version is a version of the format.
type Version struct{ Major, Minor uint16 }

func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// Current is the newest version that can be read.
var Current = Version{Major: 2, Minor: 0}

const (
	magic              = "PERIGBAK"
	headBytes          = 16 // size of the head of a file or a chunk
	chunkRawBytes      = 256 << 10
	maxChunkBytes      = 8 << 20 // compressed or not; the largest record has half a megabyte
	compressionNone    = 0
	compressionDeflate = 1
	checksummedBytes   = 12 // length of the prefix of a head that its checksum covers
)

// chunkKind is the type of a chunk's content.
type chunkKind uint8

const (
	headerChunk  chunkKind = 1
	recordsChunk chunkKind = 2
	trailerChunk chunkKind = 3
)

func (k chunkKind) String() string {
	switch k {
	case headerChunk:
		return "the header"
	case recordsChunk:
		return "a chunk of records"
	case trailerChunk:
		return "the trailer"
	}
	return fmt.Sprintf("a chunk of unknown kind %d", uint8(k))
}

// Header describes a backup.
type Header struct {
	Cluster     string `json:"cluster,omitempty"` // name of the cluster; "" if the journal does not have it
	Incarnation string `json:"incarnation"`
	Framework   string `json:"framework,omitempty"` // Mesos's framework ID
	// Index and Epoch are those of the last journal entry in the state.
	Index uint64 `json:"index"`
	Epoch uint64 `json:"epoch"`
	// At is when the backup was made, and Program the version that made it.
	At      time.Time `json:"at"`
	Program string    `json:"program"`
	// Records is the number of records by kind, which is the first part of a key.
	Records map[string]uint64 `json:"records"`
	// RecordVersion is the record.Version of the records; 0 for those of releases up to 7f30900c.
	RecordVersion uint32 `json:"record_version,omitempty"`
}

// format returns the version of a file with this header. The major number rises with the records' version, so a release
// restores its own state, whoever has saved it, and refuses any later one.
func (h Header) format() Version { return Version{Major: 1 + uint16(h.RecordVersion)} }

// Trailer ends a backup and shows that it is complete.
type Trailer struct {
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`  // number of bytes before the trailer
	SHA256  string `json:"sha256"` // of those bytes
}

// VersionError means that a newer Perigee wrote the file.
type VersionError struct{ Found, Supported Version }

func (e *VersionError) Error() string {
	return fmt.Sprintf("this backup has format %s, and this Perigee reads up to %d.x: use the version that made it, "+
		"or a newer one", e.Found, e.Supported.Major)
}

// ErrNotBackup means that a file is not a backup.
var ErrNotBackup = errors.New("this is not a Perigee backup")

// TruncatedError means that the end of a file is missing.
type TruncatedError struct {
	At       int64  // where the file ends
	Section  string // the section that is cut off
	From     int64  // offset of that section
	Records  uint64 // records read so far
	Expected uint64 // expected records; 0 if the header is missing
}

func (e *TruncatedError) Error() string {
	text := fmt.Sprintf("the backup is truncated: it ends at byte %d, ", e.At)
	if e.At == e.From {
		text += "before " + e.Section
	} else {
		text += fmt.Sprintf("in %s that begins at byte %d", e.Section, e.From)
	}
	if e.Expected > 0 {
		text += fmt.Sprintf(", with %d of %d records", e.Records, e.Expected)
	}
	return text + ": copy it again from a complete copy, or make a new backup"
}

// DamagedError means that a file has its full length but not its original content.
type DamagedError struct {
	Offset int64 // offset of the unreadable section
	Reason string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the backup is damaged at byte %d: %s; use another copy of it, or another backup",
		e.Offset, e.Reason)
}

func damagedf(offset int64, format string, args ...any) error {
	return &DamagedError{Offset: offset, Reason: fmt.Sprintf(format, args...)}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// fileHead returns the first bytes of a file.
func fileHead(v Version) []byte {
	b := make([]byte, 0, headBytes)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint16(b, v.Major)
	b = binary.LittleEndian.AppendUint16(b, v.Minor)
	return binary.LittleEndian.AppendUint32(b, checksum(b))
}

// chunkHead returns the head of a chunk.
func chunkHead(kind chunkKind, compression byte, content []byte) []byte {
	b := append(make([]byte, 0, headBytes), byte(kind), compression, 0, 0)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(content)))
	b = binary.LittleEndian.AppendUint32(b, checksum(content))
	return binary.LittleEndian.AppendUint32(b, checksum(b))
}

// isIntact reports whether a file's or a chunk's head matches its checksum.
func isIntact(head []byte) bool {
	return checksum(head[:checksummedBytes]) == binary.LittleEndian.Uint32(head[checksummedBytes:])
}

// compressor compresses chunks and reuses its buffers.
type compressor struct {
	w   *flate.Writer
	out bytes.Buffer
}

func newCompressor() *compressor {
	w, err := flate.NewWriter(nil, flate.BestSpeed)
	if err != nil {
		panic(err) // only an invalid level gives an error
	}
	return &compressor{w: w}
}

// compress compresses raw if that makes it smaller. The result is valid until the next call.
func (c *compressor) compress(raw []byte) (compression byte, content []byte) {
	c.out.Reset()
	c.w.Reset(&c.out)
	_, _ = c.w.Write(raw) // a bytes.Buffer never fails
	_ = c.w.Close()
	if c.out.Len() < len(raw) {
		return compressionDeflate, c.out.Bytes()
	}
	return compressionNone, raw
}

func decompress(compression byte, content []byte) ([]byte, error) {
	switch compression {
	case compressionNone:
		return content, nil
	case compressionDeflate:
		raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(content)), maxChunkBytes+1))
		if err != nil {
			return nil, fmt.Errorf("it cannot be decompressed: %w", err)
		}
		if len(raw) > maxChunkBytes {
			return nil, fmt.Errorf("it is more than %d bytes, decompressed", maxChunkBytes)
		}
		return raw, nil
	}
	return nil, fmt.Errorf("unknown compression method %d", compression)
}
