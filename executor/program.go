package executor

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// maxCachedPrograms is how many versions of this program an agent caches: enough for a scheduler upgrade, plus one
// spare.
const maxCachedPrograms = 3

// cacheProgram stores this program in the agent's cache, so that later executors start without a download.
func (t *task) cacheProgram() {
	if t.cache == nil || t.config.ProgramDigest == "" {
		return
	}
	path, err := ensureCachedProgram(t.cache, t.config.ProgramDigest)
	if err != nil {
		log.Printf("cannot cache this executor on the agent: %v", err)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.program = t.hostPath(path)
}

// ensureCachedProgram returns the path of the verified copy of this program in the agent's cache, and creates it
// if necessary.
func ensureCachedProgram(cache *artifact.Cache, digest string) (string, error) {
	dir := filepath.Join(cache.Dir(), "program")
	path := filepath.Join(dir, digest, ProgramName)
	if err := checkExecutable(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	lock, err := os.Open(filepath.Dir(path)) // an agent's first executors start together, and one copy is enough
	if err != nil {
		return "", err
	}
	defer lockfile.Release(lock)
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if err := checkExecutable(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	if err := copyProgram(path, digest); err != nil {
		return "", err
	}
	return path, errors.Join(checkExecutable(path), evictPrograms(dir))
}

// checkExecutable returns an error if a file cannot be executed, for example on a file system mounted with
// noexec.
func checkExecutable(path string) error {
	if err := unix.Access(path, unix.X_OK); err != nil {
		return fmt.Errorf("execute %s: %w", path, err)
	}
	return nil
}

// copyProgram atomically copies this program to path, provided that its SHA-256 equals digest.
func copyProgram(path, digest string) error {
	src, err := os.Open("/proc/self/exe")
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.CreateTemp(filepath.Dir(path), "part")
	if err != nil {
		return err
	}
	defer os.Remove(dst.Name()) // fails after the rename
	defer dst.Close()
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(dst, hash), src); err != nil {
		return err
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != digest {
		return fmt.Errorf("this program's SHA-256 is %s, expected %s", got, digest)
	}
	if err := errors.Join(dst.Chmod(0o700), dst.Sync(), dst.Close()); err != nil {
		return err
	}
	return os.Rename(dst.Name(), path)
}

// evictPrograms removes the oldest versions. Processes that run them are not affected.
func evictPrograms(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var versions []cachedir.Item
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			path := filepath.Join(dir, e.Name())
			versions = append(versions, cachedir.Item{Path: path, Size: 1, LastUsed: info.ModTime()})
		}
	}
	return cachedir.LRU{Capacity: maxCachedPrograms, Remove: removeVersion}.Evict(versions)
}

// removeVersion removes a version unless an executor is caching it. It uses no lock file, which older executors would
// count as a version.
func removeVersion(dir string) (bool, error) {
	if cachedir.IsLocked(dir) {
		return false, nil
	}
	err := os.RemoveAll(dir)
	return err == nil, err
}
