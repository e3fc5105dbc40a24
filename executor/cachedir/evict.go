package cachedir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/lockfile"
)

// Item is a file or directory that is evicted as a whole.
type Item struct {
	Path     string
	Size     int64 // in the unit of LRU.Capacity
	LastUsed time.Time
	IsBroken bool // it is evicted even if there is room
}

// LRU evicts the least recently used items of one kind.
type LRU struct {
	Capacity int64
	// Disk is a directory on the items' file system, if idle ones should also be evicted while that is almost full.
	Disk string
	// Remove removes an item unless it is in use.
	Remove func(path string) (removed bool, err error)
}

// Evict removes the broken items, and then others until the rest fits. It continues after errors, and reorders items.
func (l LRU) Evict(items []Item) error {
	slices.SortFunc(items, compareForEviction)
	total := TotalSize(items)
	var errs []error
	for _, item := range items {
		if !item.IsBroken && l.hasRoomFor(item, total) {
			break
		}
		removed, err := l.Remove(item.Path)
		if removed {
			total -= item.Size
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (l LRU) hasRoomFor(item Item, total int64) bool {
	if total > l.Capacity {
		return false
	}
	return l.Disk == "" || !mustYieldSpace(l.Disk, item.LastUsed)
}

func compareForEviction(a, b Item) int {
	switch {
	case a.IsBroken == b.IsBroken:
		return cmp.Or(a.LastUsed.Compare(b.LastUsed), cmp.Compare(a.Path, b.Path))
	case a.IsBroken:
		return -1
	default:
		return 1
	}
}

// TotalSize returns the sum of the items' sizes.
func TotalSize(items []Item) (total int64) {
	for _, item := range items {
		total += item.Size
	}
	return total
}

// LockSuffix makes an item's path that of its lock file. Executors of all versions lock it while they use the item.
const LockSuffix = ".lock"

// RemoveUnused calls remove with the item's lock file locked, and then deletes that. It skips an item that is in use.
func RemoveUnused(path string, remove func(path string) error) (removed bool, err error) {
	lock, err := lockfile.Try(path+LockSuffix, unix.LOCK_EX)
	if lock == nil || err != nil {
		return false, err
	}
	defer lock.Close()
	if IsLocked(path) { // its users' lock file was deleted
		return false, nil
	}
	if err := remove(path); err != nil {
		return false, err
	}
	return true, RemoveFiles(lock.Name())
}

// RemoveFiles removes those of the files that exist.
func RemoveFiles(paths ...string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
