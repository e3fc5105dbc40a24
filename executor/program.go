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

// programsDir is the directory of those versions in the cache.
const programsDir = "program"

// cacheProgram stores this program in the agent's cache, so that later executors start without a download.
func (t *task) cacheProgram() {
	if t.cache == nil || t.config.ProgramDigest == "" {
		return
	}
	t.programCheck.Do(func() { removeDamagedProgram(t.cache, t.config.ProgramDigest) })
	path, err := ensureCachedProgram(t.cache, t.config.ProgramDigest)
	if err != nil {
		log.Printf("cannot cache this executor on the agent: %v", err)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.program = t.hostPath(path)
}

func cachedProgramPath(cache *artifact.Cache, digest string) string {
	return filepath.Join(cache.Dir(), programsDir, digest, ProgramName)
}

// removeDamagedProgram removes the agent's copy of this program if that is unreadable or modified. Such a copy may be
// why this executor was downloaded, and the next one would again fail to start from it.
func removeDamagedProgram(cache *artifact.Cache, digest string) {
	path := cachedProgramPath(cache, digest)
	copied, copyErr := os.Stat(path)
	self, selfErr := os.Stat(selfProgram)
	if copyErr != nil || selfErr != nil || os.SameFile(copied, self) {
		return
	}
	if got, _ := fileDigest(path); got != digest {
		log.Printf("replacing the damaged copy of this executor at %s", path)
		if err := os.Remove(path); err != nil {
			log.Print(err)
		}
	}
}

// fileDigest returns a file's SHA-256 in hexadecimal.
func fileDigest(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return "", err
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

// ensureCachedProgram returns the path of the verified copy of this program in the agent's cache, and creates it
// if necessary.
func ensureCachedProgram(cache *artifact.Cache, digest string) (string, error) {
	path := cachedProgramPath(cache, digest)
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
	return path, errors.Join(checkExecutable(path), evictPrograms(filepath.Join(cache.Dir(), programsDir)))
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
