package artifact

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/pexroot"
)

// digestLength is that of a SHA-256 in hexadecimal, with which the names of all artifacts begin.
const digestLength = 64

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
	items, err := c.list()
	if err == nil {
		err = cachedir.LRU{Capacity: size, Disk: c.dir, Remove: removeUnused}.Evict(items)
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

// list returns the cached files and trees. Partial ones count as broken: their locks protect those being created.
func (c *Cache) list() (items []cachedir.Item, err error) {
	for _, dir := range []string{".", treesDir} {
		files, err := os.ReadDir(filepath.Join(c.dir, dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list: %w", err)
		}
		for _, f := range files {
			key, isPart := strings.CutSuffix(f.Name(), partSuffix)
			info, err := f.Info()
			if err != nil || len(key) < digestLength || strings.Contains(key, ".") {
				continue // removed meanwhile, or not an artifact
			}
			item := cachedir.Item{
				Path: filepath.Join(c.dir, dir, key), Size: info.Size(), LastUsed: info.ModTime(), IsBroken: isPart,
			}
			if dir == treesDir && !isPart {
				tree, err := readTreeInfo(item.Path)
				item.Size = tree.diskUsage()
				item.IsBroken = err != nil
				if lock, err := os.Stat(item.Path + lockSuffix); err == nil {
					item.LastUsed = lock.ModTime()
				}
			}
			items = append(items, item)
		}
	}
	return items, nil
}

// removeUnused removes an artifact unless it is in use.
func removeUnused(name string) (bool, error) {
	return cachedir.RemoveUnused(name, func(name string) error {
		markers, err := filepath.Glob(name + ".user-*")
		return errors.Join(err, cachedir.RemoveFiles(markers...), removeEntry(name))
	})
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
