package artifact

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// fingerprint identifies the state of a file, to detect later changes.
type fingerprint struct {
	Inode    uint64
	Size     int64
	Modified int64 // nanoseconds since 1970
	Changed  int64 // the same, but a task cannot set it
	CRC      uint32
	HasCRC   bool
}

// appendFingerprint encodes a file's name and fingerprint.
func appendFingerprint(b []byte, name string, stat *unix.Stat_t, sum contentSum) []byte {
	b = append(append(b, name...), 0)
	b, _ = binary.Append(b, binary.NativeEndian, &fingerprint{ // cannot fail
		Inode: stat.Ino, Size: stat.Size, Modified: stat.Mtim.Nano(), Changed: stat.Ctim.Nano(),
		CRC: sum.crc, HasCRC: sum.isKnown,
	})
	return b
}

// readFingerprint decodes what appendFingerprint has encoded.
func readFingerprint(r *bufio.Reader) (name string, f fingerprint, err error) {
	name, err = r.ReadString(0)
	if err == nil {
		err = binary.Read(r, binary.NativeEndian, &f)
	}
	return strings.TrimSuffix(name, "\x00"), f, err
}

// contentSum is the CRC-32 of the bytes that are written to it.
type contentSum struct {
	crc     uint32
	isKnown bool
}

func (s *contentSum) Write(p []byte) (int, error) {
	*s = contentSum{crc: crc32.Update(s.crc, crc32.IEEETable, p), isKnown: true}
	return len(p), nil
}

var sumBuffers = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// readSum reads a file in a directory. After any error, the sum is unknown.
func readSum(dir int, base string) (sum contentSum) {
	fd, err := unix.Openat(dir, base, unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return sum
	}
	defer unix.Close(fd)
	buffer := sumBuffers.Get().(*[chunkSize]byte)
	defer sumBuffers.Put(buffer)
	_, err = io.CopyBuffer(&sum, rawFile(fd), buffer[:])
	sum.isKnown = err == nil
	return sum
}
