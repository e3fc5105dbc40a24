package artifact

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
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
}

// NewManifest returns an empty manifest for a sandbox.
func NewManifest(root *os.Root) (*Manifest, error) {
	list, err := createUnlinked(root, ".perigee-placed")
	if err != nil {
		return nil, fmt.Errorf("create artifact manifest: %w", err)
	}
	return &Manifest{root: root, list: list, buffer: bufio.NewWriter(list)}, nil
}

// add records a complete file or link. dir is its open directory.
func (m *Manifest) add(dir int, name string) error {
	if m == nil {
		return nil
	}
	var stat unix.Stat_t
	if err := unix.Fstatat(dir, path.Base(name), &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := fmt.Fprintf(m.buffer, "%d %d %d %q\n", stat.Ino, stat.Size, stat.Mtim.Nano(), name)
	return err
}

func fingerprintOf(info fs.FileInfo) fingerprint {
	e := fingerprint{size: info.Size(), modified: info.ModTime().UnixNano()}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		e.inode = stat.Ino
	}
	return e
}

// Remove deletes all files that are unchanged since they were placed, and directories that become empty.
// It then closes the list.
func (m *Manifest) Remove() error {
	defer m.list.Close()
	errs := []error{m.buffer.Flush()}
	if _, err := m.list.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("read artifact manifest: %w", err)
	}
	for in := bufio.NewReader(m.list); ; {
		var e fingerprint
		var name string
		if _, err := fmt.Fscanf(in, "%d %d %d %q\n", &e.inode, &e.size, &e.modified, &name); err != nil {
			if !errors.Is(err, io.EOF) {
				errs = append(errs, fmt.Errorf("read artifact manifest: %w", err))
			}
			return errors.Join(errs...)
		}
		if info, err := m.root.Lstat(name); err != nil || fingerprintOf(info) != e {
			continue // moved, replaced or modified by the task
		}
		if err := m.root.Remove(name); err != nil {
			errs = append(errs, err)
			continue
		}
		m.removeEmptyDirs(path.Dir(name))
	}
}

func (m *Manifest) removeEmptyDirs(dir string) {
	for ; dir != "."; dir = path.Dir(dir) {
		// Keep links to directories: they belong to the task.
		if info, err := m.root.Lstat(dir); err != nil || !info.IsDir() || m.root.Remove(dir) != nil {
			return
		}
	}
}
