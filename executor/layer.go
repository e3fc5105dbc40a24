package executor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// A run that may share its container writes its changes to the image into an overlay's layer. That is best kept in the
// Mesos sandbox, which is on the disk meant for tasks, and which Mesos removes. But the agent also serves it, and
// entrypoints write secrets into configuration files. So the layer of a job with credentials is in the agent's cache:
//
//	layers/NAME       a directory for one executor, which mounts it at layerMount
//	layers/NAME.lock  locked while that executor lives
//
// The container's own root is no alternative: it is usually an overlay, which cannot be the upper layer of another.

const (
	// layerMount is below the sandbox. The agent is in another mount namespace, and sees an empty directory. A detached
	// mount, like that of the cache, would not do for an overlay.
	layerMount = ".perigee-layer"
	layersDir  = "layers"
	lockSuffix = ".lock"
)

// layerStore is the place for the layers of an executor's runs.
type layerStore struct {
	dir  string   // in the sandbox
	name string   // below layersDir; "" unless dir is a mount of the cache
	lock *os.File // set with name
}

// newLayerStore returns the place for layers, which is private if the agent must not serve them. It needs the cache
// before that is hidden.
func newLayerStore(c Config, sandbox string, private bool) (*layerStore, error) {
	s := &layerStore{dir: filepath.Join(sandbox, layerMount)}
	if err := os.Mkdir(s.dir, 0o700); err != nil {
		return nil, err
	}
	if private {
		if err := s.mountCache(c); err != nil {
			return nil, fmt.Errorf("a job with secrets needs executor.cache_dir for that: %w", err)
		}
	}
	return s, nil
}

func (s *layerStore) mountCache(c Config) error {
	if c.ContainerCacheDir == "" {
		return errors.New("it is not mounted")
	}
	cache, err := artifact.OpenCache(c.ContainerCacheDir, c.CacheSize)
	if err != nil {
		return err
	}
	var stat unix.Statfs_t
	if unix.Statfs(cache.Dir(), &stat) == nil && stat.Type == unix.TMPFS_MAGIC {
		return errors.New("it is a tmpfs, so files would count as the task's memory")
	}
	parent := filepath.Join(cache.Dir(), layersDir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	for s.lock == nil { // the sweep of another executor may lock it first, and remove it
		s.name = rand.Text()
		s.lock, err = lockfile.Try(filepath.Join(parent, s.name+lockSuffix), syscall.LOCK_EX)
		if err != nil {
			return err
		}
	}
	dir := filepath.Join(parent, s.name)
	if err = os.Mkdir(dir, 0o700); err == nil {
		err = unix.Mount(dir, s.dir, "", unix.MS_BIND, "")
	}
	if err != nil {
		return errors.Join(err, removeLayers(dir, s.lock))
	}
	return nil
}

// layer returns the directory for the current or next run.
func (s *layerStore) layer() string { return filepath.Join(s.dir, "run") }

// hide removes the mount from the calling thread's namespace. An overlay keeps its own reference.
func (s *layerStore) hide() error {
	if s.lock == nil {
		return nil
	}
	return unix.Unmount(s.dir, unix.MNT_DETACH)
}

// close removes the executor's directory from the cache. s may be nil.
func (s *layerStore) close(cache string) {
	if s == nil || s.lock == nil {
		return
	}
	if err := removeLayers(filepath.Join(cache, layersDir, s.name), s.lock); err != nil {
		log.Printf("remove the changes to the image: %v", err)
	}
}

// removeLayers removes an executor's directory, and releases its lock.
func removeLayers(dir string, lock *os.File) error {
	return errors.Join(os.RemoveAll(dir), os.Remove(dir+lockSuffix), lock.Close())
}

// sweepLayers removes the directories of executors that were killed, or lost power.
func sweepLayers(cache string) error {
	entries, err := os.ReadDir(filepath.Join(cache, layersDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		dir := filepath.Join(cache, layersDir, strings.TrimSuffix(e.Name(), lockSuffix))
		lock, lockErr := lockfile.Try(dir+lockSuffix, syscall.LOCK_EX)
		if lock != nil {
			lockErr = removeLayers(dir, lock)
		}
		err = errors.Join(err, lockErr)
	}
	return err
}

// startSweep runs sweepLayers once for each executor, beside its task.
func (s *shared) startSweep(cache *artifact.Cache) {
	if cache == nil || s.hasSwept {
		return
	}
	s.hasSwept = true
	s.inBackground("remove the layers of killed executors", func(context.Context) error {
		return sweepLayers(cache.Dir())
	})
}
