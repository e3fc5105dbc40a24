package artifact

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Manifest records the files that were placed in a sandbox, so that Remove can delete them after the task:
// unlike the task's own files, they can be fetched again. The list is in an unlinked file to save
// memory, since an archive may have a million entries.
type Manifest struct {
	root *os.Root
	list *os.File

	mu     sync.Mutex
	buffer *bufio.Writer // of list
}

// fingerprint identifies the state of a file, to detect later changes.
type fingerprint struct {
	inode    uint64
	size     int64
	modified int64 // nanoseconds since 1970
	changed  int64 // the same, but a task cannot set it
	sum      int64 // CRC-32 of the content; -1 if it is unknown
}

const manifestLine = "%d %d %d %d %d %q\n"

// NewManifest returns an empty manifest for a sandbox.
func NewManifest(root *os.Root) (*Manifest, error) {
	list, err := createUnlinked(root, ".perigee-placed")
	if err != nil {
		return nil, fmt.Errorf("create artifact manifest: %w", err)
	}
	return &Manifest{root: root, list: list, buffer: bufio.NewWriter(list)}, nil
}

// add records a complete file or link. dir is its open directory. It reads the file, unless that is a reflink.
func (m *Manifest) add(dir int, name string, isReflink bool) error {
	if m == nil {
		return nil
	}
	var stat unix.Stat_t
	if err := unix.Fstatat(dir, path.Base(name), &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	sum := int64(-1)
	if stat.Mode&unix.S_IFMT == unix.S_IFREG && !isReflink {
		sum = checksum(unix.Openat(dir, path.Base(name), unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := fmt.Fprintf(m.buffer, manifestLine, stat.Ino, stat.Size, stat.Mtim.Nano(), stat.Ctim.Nano(), sum, name)
	return err
}

var checksumBuffers = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// checksum reads and closes a file. It returns -1 after any error.
func checksum(fd int, err error) int64 {
	if err != nil {
		return -1
	}
	defer unix.Close(fd)
	buffer := checksumBuffers.Get().(*[chunkSize]byte)
	defer checksumBuffers.Put(buffer)
	for sum := uint32(0); ; {
		switch n, err := unix.Read(fd, buffer[:]); {
		case err != nil:
			return -1
		case n == 0:
			return int64(sum)
		default:
			sum = crc32.Update(sum, crc32.IEEETable, buffer[:n])
		}
	}
}

// isUnchanged reports whether a file has the content with which it was placed. Size and time are no proof of that,
// since archives often give all files the same time.
func (m *Manifest) isUnchanged(name string, e fingerprint) bool {
	info, err := m.root.Lstat(name)
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	switch {
	case stat.Ino != e.inode || stat.Size != e.size || stat.Mtim.Nano() != e.modified:
		return false
	case stat.Ctim.Nano() == e.changed:
		return true
	case e.sum < 0 || !info.Mode().IsRegular():
		return false
	}
	file, err := m.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	return checksum(unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)) == e.sum
}

// eachUnchanged calls f for the files that the task has not moved, replaced or modified.
func (m *Manifest) eachUnchanged(f func(name string)) error {
	flushErr := m.buffer.Flush()
	for in := bufio.NewReader(io.NewSectionReader(m.list, 0, math.MaxInt64)); ; {
		var e fingerprint
		var name string
		_, err := fmt.Fscanf(in, manifestLine, &e.inode, &e.size, &e.modified, &e.changed, &e.sum, &name)
		if errors.Is(err, io.EOF) {
			return flushErr
		} else if err != nil {
			return fmt.Errorf("read artifact manifest: %w", errors.Join(flushErr, err))
		}
		if m.isUnchanged(name, e) {
			f(name)
		}
	}
}

// Unchanged returns a function that reports whether a file is as it was placed. It keeps only hashes of their names.
func (m *Manifest) Unchanged() (func(name string) bool, error) {
	var hashes []uint64
	seed := maphash.MakeSeed()
	err := m.eachUnchanged(func(name string) { hashes = append(hashes, maphash.String(seed, name)) })
	slices.Sort(hashes)
	return func(name string) bool {
		_, found := slices.BinarySearch(hashes, maphash.String(seed, name))
		return found
	}, err
}

// Remove deletes all files that are unchanged since they were placed, and directories that become empty.
// It then closes the list.
func (m *Manifest) Remove() (err error) {
	defer m.list.Close()
	readErr := m.eachUnchanged(func(name string) {
		err = errors.Join(err, m.root.Remove(name))
		m.removeEmptyDirs(path.Dir(name))
	})
	return errors.Join(readErr, err)
}

func (m *Manifest) removeEmptyDirs(dir string) {
	for ; dir != "."; dir = path.Dir(dir) {
		// Keep links to directories: they belong to the task.
		if info, err := m.root.Lstat(dir); err != nil || !info.IsDir() || m.root.Remove(dir) != nil {
			return
		}
	}
}
