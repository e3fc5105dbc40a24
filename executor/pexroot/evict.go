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

	"github.com/perigee-sched/perigee/internal/lockfile"
)

// sizeTTL is how long a measured size is valid. Walking a PEX_ROOT takes about 10 ms, and it hardly
// grows after its first use.
const sizeTTL = time.Hour

// Close releases the PEX_ROOT. It removes an unused one, and otherwise evicts others if the store is too
// large.
func (r *Root) Close() error {
	defer r.lock.Close()
	if entries, err := os.ReadDir(r.dir); err != nil || len(entries) == 0 {
		r.lock.Close()
		_, removeErr := remove(r.dir)
		return errors.Join(err, removeErr)
	}
	if info, err := os.Stat(r.dir + ".size"); err == nil && time.Since(info.ModTime()) < sizeTTL {
		return nil
	}
	size, err := diskUsage(r.dir)
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.dir+".size", strconv.AppendInt(nil, size, 10), 0o600); err != nil {
		return err
	}
	r.lock.Close() // allows evict to remove this one, too
	return r.store.evict()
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

// evict removes the least recently used PEX_ROOTs until the rest fits. It skips those in use.
func (s *Store) evict() error {
	entries, total, err := s.list()
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		if total <= s.size {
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

func (s *Store) list() (entries []entry, total int64, err error) {
	sizes, err := filepath.Glob(filepath.Join(s.dir, "*", "*.size"))
	if err != nil {
		return nil, 0, fmt.Errorf("list %s: %w", s.dir, err)
	}
	for _, name := range sizes {
		e := entry{dir: strings.TrimSuffix(name, ".size")}
		text, err1 := os.ReadFile(name)
		lock, err2 := os.Stat(e.dir + ".lock")
		if err1 != nil || err2 != nil {
			continue // being removed
		}
		e.size, err = strconv.ParseInt(string(text), 10, 64)
		if err != nil {
			continue // being written
		}
		e.lastUsed = lock.ModTime()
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
	if err := os.RemoveAll(dir); err != nil { // does not follow links
		return false, err
	}
	for _, suffix := range []string{".size", ".lock"} {
		if err := os.Remove(dir + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return true, err
		}
	}
	return true, nil
}
