package artifact

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Manifest records the files that were placed in a sandbox, so that Remove can delete them after the task:
// unlike the task's own files, they can be fetched again. The list is in an unlinked file to save
// memory, since an archive may have a million entries.
type Manifest struct {
	root      *os.Root
	list      *os.File
	originals []*Tree // closed, so the cache may have evicted them

	mu      sync.Mutex
	pending []byte // the end of the list, while the disk is too full for it
}

// NewManifest returns an empty manifest for a sandbox.
func NewManifest(root *os.Root) (*Manifest, error) {
	list, err := createUnlinked(root, ".perigee-placed")
	if err != nil {
		return nil, fmt.Errorf("create artifact manifest: %w", err)
	}
	return &Manifest{root: root, list: list}, nil
}

// add appends encoded fingerprints.
func (m *Manifest) add(fingerprints []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.pending) == 0 {
		written, _ := m.list.Write(fingerprints)
		fingerprints = fingerprints[written:]
	}
	m.pending = append(m.pending, fingerprints...)
}

// addOriginal records a tree from which files are copied. m may be nil.
func (m *Manifest) addOriginal(tree *Tree) {
	if m != nil {
		m.originals = append(m.originals, tree)
	}
}

// isUnchanged reports whether a file in the open directory dir has the content with which it was placed. Size and time
// are no proof of that, since archives often give all files the same time.
func (m *Manifest) isUnchanged(dir int, name string, f fingerprint) bool {
	var stat unix.Stat_t
	switch err := unix.Fstatat(dir, path.Base(name), &stat, unix.AT_SYMLINK_NOFOLLOW); {
	case err != nil || stat.Ino != f.Inode || stat.Size != f.Size || stat.Mtim.Nano() != f.Modified:
		return false
	case stat.Ctim.Nano() == f.Changed:
		return true
	case stat.Mode&unix.S_IFMT != unix.S_IFREG:
		return false
	case f.HasCRC:
		return readSum(dir, path.Base(name)) == contentSum{crc: f.CRC, isKnown: true}
	}
	for _, tree := range slices.Backward(m.originals) { // it is a reflink
		if exists(filepath.Join(tree.Dir, name)) {
			return isUnchanged(m.root, name, tree)
		}
	}
	return false
}

// shard is one of count disjoint parts of a manifest.
type shard struct{ index, count int }

// shardStride is how many consecutive files, mostly of one directory, are in the same shard.
const shardStride = 256

func (s shard) has(position int) bool { return position/shardStride%s.count == s.index }

// eachUnchanged calls visit for the files that the task has not moved, replaced or modified, with their open directory.
func (m *Manifest) eachUnchanged(s shard, visit func(dir int, name string)) error {
	list := bufio.NewReader(io.MultiReader(io.NewSectionReader(m.list, 0, math.MaxInt64), bytes.NewReader(m.pending)))
	var dir *os.File // nil if the task has removed it
	defer func() { dir.Close() }()
	dirName := ""
	for position := 0; ; position++ {
		name, f, err := readFingerprint(list)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read artifact manifest: %w", err)
		}
		if !s.has(position) {
			continue
		}
		if path.Dir(name) != dirName {
			dirName = path.Dir(name)
			dir.Close()
			dir, _ = m.root.OpenFile(dirName, os.O_RDONLY|unix.O_DIRECTORY, 0)
		}
		if dir != nil && m.isUnchanged(int(dir.Fd()), name, f) {
			visit(int(dir.Fd()), name)
		}
	}
}

// Unchanged returns a function that reports whether a file is as it was placed. It keeps only hashes of their names.
func (m *Manifest) Unchanged() (func(name string) bool, error) {
	var hashes []uint64
	seed := maphash.MakeSeed()
	err := m.eachUnchanged(shard{count: 1}, func(_ int, name string) { hashes = append(hashes, maphash.String(seed, name)) })
	slices.Sort(hashes)
	return func(name string) bool {
		_, found := slices.BinarySearch(hashes, maphash.String(seed, name))
		return found
	}, err
}

// Deleting a file may wait for the disk, so large manifests are removed in parallel.
const (
	maxRemovers         = 8
	listBytesPerRemover = 64 << 10 // about 1,000 files
)

// Remove deletes all files that are unchanged since they were placed, and directories that become empty.
// It then closes the list.
func (m *Manifest) Remove() error {
	defer m.list.Close()
	list, err := m.list.Stat()
	if err != nil {
		return err
	}
	errs := make([]error, min(list.Size()/listBytesPerRemover+1, maxRemovers))
	var removers sync.WaitGroup
	for i := range errs {
		removers.Go(func() { errs[i] = m.removeShard(shard{i, len(errs)}) })
	}
	removers.Wait()
	return cmp.Or(errs...)
}

func (m *Manifest) removeShard(s shard) error {
	var firstErr error
	lastDir := "."
	readErr := m.eachUnchanged(s, func(dir int, name string) {
		if path.Dir(name) != lastDir {
			m.removeEmptyDirs(lastDir)
			lastDir = path.Dir(name)
		}
		if err := unix.Unlinkat(dir, path.Base(name), 0); err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%s: %w", name, err)
		}
	})
	m.removeEmptyDirs(lastDir)
	return errors.Join(readErr, firstErr)
}

func (m *Manifest) removeEmptyDirs(dir string) {
	for ; dir != "."; dir = path.Dir(dir) {
		// Keep links to directories: they belong to the task.
		if info, err := m.root.Lstat(dir); err != nil || !info.IsDir() || m.root.Remove(dir) != nil {
			return
		}
	}
}
