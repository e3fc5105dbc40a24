package pexroot

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/internal/lockfile"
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

// entry is a PEX_ROOT with a known size.
type entry struct {
	dir      string
	size     int64
	lastUsed time.Time
}

// Evict removes the least recently used PEX_ROOTs of the store in dir, until the rest fits size bytes and the disk. It
// skips those in use.
func Evict(dir string, size int64) error {
	entries, total, err := list(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		if total <= size && !cachedir.MustYieldSpace(dir, e.lastUsed) {
			break
		}
		removed, err := remove(e.dir)
		if removed {
			total -= e.size
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func list(store string) (entries []entry, total int64, err error) {
	names, err := filepath.Glob(filepath.Join(store, "*", "*"))
	if err != nil {
		return nil, 0, fmt.Errorf("list %s: %w", store, err)
	}
	for _, name := range names {
		if strings.Contains(filepath.Base(name), ".") {
			continue // not a PEX_ROOT
		}
		e := entry{dir: name}
		e.size, err = recordedSize(e.dir)
		if err != nil {
			continue // being removed
		}
		if lock, err := os.Stat(name + ".lock"); err == nil { // a cleaner deletes it if it is old
			e.lastUsed = lock.ModTime()
		}
		entries, total = append(entries, e), total+e.size
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(a.lastUsed.Compare(b.lastUsed), cmp.Compare(a.dir, b.dir))
	})
	return entries, total, nil
}

// remove removes a PEX_ROOT unless it is in use.
func remove(dir string) (bool, error) {
	lock, err := lockfile.Try(dir+".lock", syscall.LOCK_EX)
	if lock == nil || err != nil {
		return false, err
	}
	defer lock.Close()
	if cachedir.IsLocked(dir) { // its users' lock file was deleted
		return false, nil
	}
	if err := os.RemoveAll(dir); err != nil { // does not follow links
		return false, err
	}
	for _, suffix := range []string{inventorySuffix, ".size", ".lock"} {
		if err := os.Remove(dir + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return true, err
		}
	}
	return true, nil
}
