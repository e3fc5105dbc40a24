package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
)

// Reader reads a backup and verifies all of it.
type Reader struct {
	in      *bufio.Reader
	sum     hash.Hash
	offset  int64 // bytes read
	header  Header
	version Version
	records uint64
	kinds   map[string]uint64
	lastKey string
	content []byte
}

// NewReader reads the header. It returns ErrNotBackup, a *VersionError, a *TruncatedError, a
// *DamagedError, or an error from in.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(in, 1<<20), sum: sha256.New(), kinds: map[string]uint64{}}
	if err := r.readFileHead(); err != nil {
		return nil, err
	}
	kind, content, err := r.readChunk()
	if err != nil {
		return nil, err
	}
	if kind != headerChunk {
		return nil, damagedf(headBytes, "there is %s where the header should be", kind)
	}
	if err := json.Unmarshal(content, &r.header); err != nil {
		return nil, damagedf(headBytes, "the header cannot be decoded: %v", err)
	}
	return r, nil
}

// Header returns the backup's header.
func (r *Reader) Header() Header { return r.header }

// readFileHead reads the head of the file. A file that ends within a correct head is a truncated backup, but an
// empty file is not a backup.
func (r *Reader) readFileHead() error {
	head := make([]byte, headBytes)
	n, err := io.ReadFull(r.in, head)
	switch {
	case err != nil && !isEOF(err):
		return err
	case n == 0:
		return fmt.Errorf("%w: it is empty", ErrNotBackup)
	case string(head[:min(n, len(magic))]) != magic[:min(n, len(magic))]:
		return fmt.Errorf("%w: it begins with %q", ErrNotBackup, head[:min(n, len(magic))])
	case n < headBytes:
		return &TruncatedError{At: int64(n), Section: "the file signature"}
	case !isIntact(head):
		return damagedf(0, "the first %d bytes do not match their checksum", headBytes)
	}
	r.advance(head)
	r.version = Version{Major: binary.LittleEndian.Uint16(head[8:]), Minor: binary.LittleEndian.Uint16(head[10:])}
	if r.version.Major > Current.Major {
		return &VersionError{Found: r.version, Supported: Current}
	}
	return nil
}

// advance adds b to the offset and the running checksum.
func (r *Reader) advance(b []byte) {
	r.offset += int64(len(b))
	r.sum.Write(b)
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// readChunk reads the next chunk. The content is valid until the next call. The trailer's checksum covers
// everything before it, so a trailer is not added to the sum.
func (r *Reader) readChunk() (chunkKind, []byte, error) {
	from := r.offset
	head := make([]byte, headBytes)
	n, err := io.ReadFull(r.in, head)
	if err != nil {
		return 0, nil, r.truncationError(err, from, n, "the head of a chunk")
	}
	if !isIntact(head) {
		return 0, nil, damagedf(from, "the head of a chunk does not match its checksum")
	}
	kind, size := chunkKind(head[0]), int(binary.LittleEndian.Uint32(head[4:]))
	if size > maxChunkBytes {
		return 0, nil, damagedf(from, "%s claims to have %d bytes", kind, size)
	}
	if cap(r.content) < size {
		r.content = make([]byte, size)
	}
	stored := r.content[:size]
	if n, err = io.ReadFull(r.in, stored); err != nil {
		return 0, nil, r.truncationError(err, from, headBytes+n, kind.String())
	}
	if checksum(stored) != binary.LittleEndian.Uint32(head[8:]) {
		return 0, nil, damagedf(from, "%s does not match its checksum", kind)
	}
	if kind != trailerChunk {
		r.advance(head)
		r.advance(stored)
	}
	content, err := decompress(head[1], stored)
	if err != nil {
		return 0, nil, damagedf(from, "%s: %v", kind, err)
	}
	return kind, content, nil
}

// truncationError converts an EOF, n bytes into the section at offset from, to a *TruncatedError. It returns other
// errors unchanged.
func (r *Reader) truncationError(err error, from int64, n int, section string) error {
	if !isEOF(err) {
		return err
	}
	if n == 0 {
		section = "its trailer"
		if r.offset == headBytes {
			section = "its header"
		}
	}
	return &TruncatedError{
		At: from + int64(n), Section: section, From: from, Records: r.records, Expected: total(r.header.Records),
	}
}

func total(kinds map[string]uint64) uint64 {
	sum := uint64(0)
	for _, n := range kinds {
		sum += n
	}
	return sum
}

// Each calls fn for every record in ascending key order, and then checks that the backup is complete. If it returns an
// error, discard the records. A value is valid only during the call to fn.
func (r *Reader) Each(fn func(key string, value []byte) error) (Trailer, error) {
	for {
		from := r.offset
		kind, content, err := r.readChunk()
		if err != nil {
			return Trailer{}, err
		}
		switch kind {
		case recordsChunk:
			if err := r.parseRecords(from, content, fn); err != nil {
				return Trailer{}, err
			}
		case trailerChunk:
			return r.verifyTrailer(from, content)
		default:
			return Trailer{}, damagedf(from, "there is %s where records or the trailer should be", kind)
		}
	}
}

// parseRecords calls fn for each record of the chunk at offset from, and checks the key order.
func (r *Reader) parseRecords(from int64, content []byte, fn func(string, []byte) error) error {
	for len(content) > 0 {
		key, keySize := protowire.ConsumeBytes(content)
		if keySize < 0 {
			return damagedf(from, "a key does not fit into its chunk, after %q", r.lastKey)
		}
		value, valueSize := protowire.ConsumeBytes(content[keySize:])
		if valueSize < 0 {
			return damagedf(from, "the value of %q does not fit into its chunk", key)
		}
		if r.records > 0 && string(key) <= r.lastKey {
			return damagedf(from, "key %q comes after %q", key, r.lastKey)
		}
		r.lastKey = string(key)
		r.records++
		r.kinds[KindOf(r.lastKey)]++
		if err := fn(r.lastKey, value); err != nil {
			return err
		}
		content = content[keySize+valueSize:]
	}
	return nil
}

// verifyTrailer decodes the trailer and checks the byte count, checksum and record counts against the data read.
func (r *Reader) verifyTrailer(from int64, content []byte) (Trailer, error) {
	var t Trailer
	if err := json.Unmarshal(content, &t); err != nil {
		return t, damagedf(from, "the trailer cannot be decoded: %v", err)
	}
	if sum := hex.EncodeToString(r.sum.Sum(nil)); t.Bytes != from || t.SHA256 != sum {
		return t, damagedf(from, "the trailer expects %d bytes with SHA-256 %s, but found %d with %s",
			t.Bytes, t.SHA256, from, sum)
	}
	if t.Records != r.records {
		return t, damagedf(from, "there are %d records, the trailer says %d", r.records, t.Records)
	}
	for kind, n := range r.header.Records {
		if r.kinds[kind] != n {
			return t, damagedf(from, "there are %d records of kind %s, the header says %d", r.kinds[kind], kind, n)
		}
	}
	if total(r.header.Records) != r.records {
		return t, damagedf(from, "there are %d records, the header says %d", r.records, total(r.header.Records))
	}
	n, err := io.Copy(io.Discard, r.in)
	if err == nil && n > 0 {
		err = damagedf(from, "%d bytes follow the trailer", n)
	}
	return t, err
}
