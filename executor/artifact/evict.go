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

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/pexroot"
)

// digestLength is that of a SHA-256 in hexadecimal, with which the names of all artifacts begin.
const digestLength = 64

// cached describes a file or a tree in the cache, complete or partial.
type cached struct {
	name     string // relative to the cache, without a suffix
	size     int64
	lastUsed time.Time
	isBroken bool // it is incomplete, unless an executor is creating it
}

// Evict removes the least recently used artifacts until the rest fits the cache's size and its disk, and what killed
// executors have left. It skips artifacts whose locks are held, because they are in use or being fetched.
// The same applies to PEX_ROOTs, which may take that size again.
func (c *Cache) Evict() error {
	return errors.Join(c.shrinkTo(c.size), pexroot.Evict(c.PEXDir(), c.size))
}

// evictUnused removes all artifacts and PEX_ROOTs that no task uses.
func (c *Cache) evictUnused() error {
	return errors.Join(c.shrinkTo(0), pexroot.Evict(c.PEXDir(), 0))
}

func (c *Cache) shrinkTo(size int64) error {
	entries, total, err := c.list()
	for _, e := range entries {
		if total <= size && !e.isBroken && !cachedir.MustYieldSpace(c.dir, e.lastUsed) {
			break
		}
		removed, removeErr := c.remove(e.name)
		err = errors.Join(err, removeErr)
		if removed {
			total -= e.size
		}
	}
	c.removeOrphans()
	return err
}

// removeOrphans removes the small files that have outlived their artifacts. It leaves failures to its next call.
func (c *Cache) removeOrphans() {
	for _, dir := range []string{".", treesDir} {
		files, _ := os.ReadDir(filepath.Join(c.dir, dir))
		for _, f := range files {
			name := path.Join(dir, f.Name())
			if len(f.Name()) < digestLength || !c.isOrphan(name) {
				continue
			}
			if lock, _ := c.tryLock(name, syscall.LOCK_EX); lock != nil {
				if c.isOrphan(name) { // a download may have ended meanwhile
					_ = os.Remove(lock.Name())
				}
				lock.Close()
			}
		}
	}
}

func (c *Cache) isOrphan(name string) bool {
	suffix := path.Ext(name)
	artifact := strings.TrimSuffix(name, suffix)
	switch suffix {
	case lockSuffix:
		return !exists(filepath.Join(c.dir, artifact))
	case fullSuffix:
		return !c.isBypassed(artifact)
	case currentSuffix:
		_, ok := c.currentTree(artifact)
		return !ok
	}
	return false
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
			if err != nil || len(key) < digestLength || strings.Contains(key, ".") {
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
	lock, err := c.tryLock(name+lockSuffix, syscall.LOCK_EX)
	if lock == nil || err != nil {
		return false, err
	}
	defer lock.Close()
	name = filepath.Join(c.dir, name)
	if cachedir.IsLocked(name) { // its users' lock file was deleted
		return false, nil
	}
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
	if exists(filepath.Join(name+partSuffix, syncedFile)) {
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
