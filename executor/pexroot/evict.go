package pexroot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/executor/cachedir"
)

// sizeTTL is how long a measured size is valid. A PEX_ROOT can have tens of thousands of files, and it hardly grows
// after its first use.
const sizeTTL = time.Hour

// Close releases the PEX_ROOT. It removes an unused one, and otherwise evicts others if the store is too
// large.
func (r *Root) Close() error {
	defer r.unlock()
	if entries, err := os.ReadDir(r.dir); err != nil || len(entries) == 0 {
		r.unlock()
		_, removeErr := remove(r.dir)
		return errors.Join(err, removeErr)
	}
	if info, err := os.Stat(r.dir + ".size"); err == nil && time.Since(info.ModTime()) < sizeTTL {
		return nil
	}
	// Tasks that end together need not all measure it. The first time, there is no such file.
	_ = os.Chtimes(r.dir+".size", time.Time{}, time.Now())
	if _, err := measure(r.dir); err != nil {
		return err
	}
	r.unlock() // allows Evict to remove this one, too
	return Evict(r.store.dir, r.store.size)
}

// measure records and returns the size of a PEX_ROOT.
func measure(dir string) (int64, error) {
	size, err := diskUsage(dir)
	if err != nil {
		return 0, err
	}
	_ = os.WriteFile(dir+".size", strconv.AppendInt(nil, size, 10), 0o600) // eviction must work on a full disk
	return size, nil
}

// recordedSize returns the last known size of a PEX_ROOT. It measures one whose tasks have never closed it, because
// they still run or their executors were killed.
func recordedSize(dir string) (int64, error) {
	text, _ := os.ReadFile(dir + ".size")
	if size, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		return size, nil
	}
	size, err := measure(dir)
	_ = os.Chtimes(dir+".size", time.Time{}, time.Now().Add(-sizeTTL)) // it may be half unpacked
	return size, err
}

// diskUsage returns the disk usage of a directory. os.Root ensures that it does not follow links of the
// user out of the directory.
func diskUsage(dir string) (int64, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	total := int64(0)
	err = fs.WalkDir(root.FS(), ".", func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // removed meanwhile, or not accessible
		}
		if info, err := e.Info(); err == nil {
			if stat, ok := info.Sys().(*syscall.Stat_t); ok {
				total += stat.Blocks * 512
			}
		}
		return nil
	})
	return total, err
}

// Evict removes the least recently used PEX_ROOTs of the store in dir, until the rest fits size bytes and the disk. It
// skips those in use.
func Evict(dir string, size int64) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}
	var roots []cachedir.Item
	for _, path := range paths {
		if strings.Contains(filepath.Base(path), ".") {
			continue // not a PEX_ROOT
		}
		root := cachedir.Item{Path: path}
		root.Size, err = recordedSize(path)
		if err != nil {
			continue // being removed
		}
		if lock, err := os.Stat(path + cachedir.LockSuffix); err == nil { // a cleaner deletes it if it is old
			root.LastUsed = lock.ModTime()
		}
		roots = append(roots, root)
	}
	return cachedir.LRU{Capacity: size, Disk: dir, Remove: remove}.Evict(roots)
}

// remove removes a PEX_ROOT unless it is in use.
func remove(dir string) (bool, error) {
	return cachedir.RemoveUnused(dir, func(dir string) error {
		if err := os.RemoveAll(dir); err != nil { // does not follow links
			return err
		}
		return cachedir.RemoveFiles(dir+inventorySuffix, dir+".size")
	})
}
