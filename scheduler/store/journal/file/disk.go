package file

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/dirowner"
)

// disk has all operations that change the directory, so that tests can make them fail. Reads use
// package os directly.
type disk interface {
	open(path string, flag int) (handle, error)
	rename(from, to string) error
	remove(path string) error
	syncDir(dir string) error // makes created, renamed and removed names durable
}

type handle interface {
	io.WriterAt
	Truncate(size int64) error
	Sync() error // syncs the data and the file size
	Close() error
}

type realDisk struct{}

func (realDisk) open(path string, flag int) (handle, error) {
	f, err := dirowner.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return realFile{f}, nil
}

func (realDisk) rename(from, to string) error { return os.Rename(from, to) }
func (realDisk) remove(path string) error     { return os.Remove(path) }

func (realDisk) syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

type realFile struct{ *os.File }

// Sync uses fdatasync. For a growing file it writes the same as fsync, except for timestamps. In
// measurements it was as fast as O_DSYNC for small groups and took half the time for 256 KiB.
func (f realFile) Sync() error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		switch err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// tmpSuffix is the suffix of unfinished files.
const tmpSuffix = ".tmp"

// writeAtomic replaces the content of path atomically and durably.
func writeAtomic(d disk, path string, content []byte) error {
	f, err := d.open(path+tmpSuffix, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return err
	}
	return commitTemp(d, path)
}

// commitTemp durably renames the synced temporary file of path to path.
func commitTemp(d disk, path string) error {
	if err := d.rename(path+tmpSuffix, path); err != nil {
		return err
	}
	return d.syncDir(filepath.Dir(path))
}

// syncAncestors makes the whole path of dir durable. It syncs every ancestor, since an earlier attempt or another
// program may have created some of them. Above the parent, it skips directories that cannot be synced, because they
// are unreadable or on a read-only file system.
func syncAncestors(d disk, dir string) error {
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for isParent := true; path != filepath.Dir(path); isParent = false {
		path = filepath.Dir(path)
		err := d.syncDir(path)
		unsupported := errors.Is(err, os.ErrPermission) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EROFS)
		if err != nil && (isParent || !unsupported) {
			return err
		}
	}
	return nil
}

// listFiles returns the paths in dir whose names match pattern, sorted.
func listFiles(dir, pattern string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, e := range entries {
		if ok, _ := filepath.Match(pattern, e.Name()); ok {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, nil
}

// removeLeftovers deletes unfinished files that a crash left behind.
func removeLeftovers(d disk, dir string) error {
	paths, err := listFiles(dir, "*"+tmpSuffix)
	if err != nil {
		return err
	}
	for _, p := range paths {
		if err := d.remove(p); err != nil {
			return fmt.Errorf("remove %s: %w", strings.TrimPrefix(p, dir+"/"), err)
		}
	}
	return nil
}
