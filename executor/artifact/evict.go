package artifact

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// cached describes a file or a tree in the cache, complete or partial.
type cached struct {
	name     string // relative to the cache, without a suffix
	size     int64
	lastUsed time.Time
	isBroken bool // it is incomplete, unless an executor is creating it
}

// Evict removes the least recently used artifacts until the rest fits, and what killed executors have left. It skips
// artifacts whose locks are held, because they are in use or being fetched.
func (c *Cache) Evict() error {
	entries, total, err := c.list()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if total <= c.size && !e.isBroken {
			return nil
		}
		removed, err := c.remove(e.name)
		if err != nil {
			return err
		}
		if removed {
			total -= e.size
		}
	}
	return nil
}

// list returns the cached artifacts in the order of eviction, and their total size.
func (c *Cache) list() (entries []cached, total int64, err error) {
	for _, dir := range []string{".", treesDir} {
		files, err := os.ReadDir(filepath.Join(c.dir, dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, 0, fmt.Errorf("list: %w", err)
		}
		for _, f := range files {
			key, isPart := strings.CutSuffix(f.Name(), partSuffix)
			info, err := f.Info()
			if err != nil || len(key) < 64 || strings.Contains(key, ".") {
				continue // removed meanwhile, or not an artifact
			}
			e := cached{name: path.Join(dir, key), size: info.Size(), lastUsed: info.ModTime(), isBroken: isPart}
			if dir == treesDir && !isPart {
				tree, err := readTreeInfo(filepath.Join(c.dir, e.name))
				e.size, e.isBroken = tree.diskUsage(), err != nil
				if lock, err := os.Stat(filepath.Join(c.dir, e.name+lockSuffix)); err == nil {
					e.lastUsed = lock.ModTime()
				}
			}
			if e.isBroken {
				e.lastUsed = time.Time{}
			}
			entries, total = append(entries, e), total+e.size
		}
	}
	slices.SortFunc(entries, func(a, b cached) int {
		return cmp.Or(a.lastUsed.Compare(b.lastUsed), strings.Compare(a.name, b.name))
	})
	return entries, total, nil
}

// remove removes an artifact unless it is in use.
func (c *Cache) remove(name string) (bool, error) {
	lock, err := c.tryLock(name, syscall.LOCK_EX)
	if lock == nil || err != nil {
		return false, err
	}
	defer lock.Close()
	name = filepath.Join(c.dir, name)
	markers, err := filepath.Glob(name + ".user-*")
	for _, marker := range markers {
		err = errors.Join(err, os.Remove(marker))
	}
	return true, errors.Join(err, removeEntry(name), os.Remove(lock.Name()))
}

// removeEntry removes a locked file or tree. A tree first loses its name, on disk too, so that no crash or power cut
// leaves half of it in use.
func removeEntry(name string) error {
	if err := os.RemoveAll(name + partSuffix); err != nil {
		return err
	}
	if err := os.Rename(name, name+partSuffix); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if isSynced(name + partSuffix) {
		parent, err := os.Open(filepath.Dir(name))
		if err != nil {
			return err
		}
		if err := errors.Join(parent.Sync(), parent.Close()); err != nil {
			return err
		}
	}
	return os.RemoveAll(name + partSuffix)
}
