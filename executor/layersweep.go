package executor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// Executors of release 102349f9 keep layers, which may contain secrets, in the agent's cache:
//
//	layers/NAME       a directory for one executor
//	layers/NAME.lock  locked while that executor lives
const (
	layersDir  = "layers"
	lockSuffix = ".lock"
)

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
