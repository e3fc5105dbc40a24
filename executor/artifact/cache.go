package artifact

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Cache is a directory of verified artifacts, shared by all executors of an agent that run as the same
// user. For each digest, it contains
//
//	DIGEST        the artifact; its modification time is its last use
//	DIGEST.part   an incomplete download
//	DIGEST.user-* marks that a reader has fetched it from its source
//	DIGEST.full   marks that it did not fit on the disk
//	DIGEST.lock   locked with flock(2): shared for use, exclusive for changes
//
// Files are verified on every use. So tasks never get an artifact that is incomplete after a crash or was modified. A
// digest is no proof that somebody may read an artifact. So each reader, which is a user together with a team and its
// logins, gets it from the cache only after fetching it once.
//
// For trees, see treesDir.
type Cache struct {
	dir  string
	size int64
}

const (
	partSuffix = ".part"
	lockSuffix = cachedir.LockSuffix
)

// cacheError is an error of the cache itself. The artifact can still be fetched without the cache.
type cacheError struct{ err error }

func (e *cacheError) Error() string { return "artifact cache: " + e.err.Error() }
func (e *cacheError) Unwrap() error { return e.err }

// blameCache marks the error of a download as the cache's if a full disk or a deletion can explain it. If the artifact
// is at fault after all, the download without the cache fails in the same way.
func blameCache(err error) error {
	if isDiskFull(err) || errors.Is(err, syscall.ENOENT) {
		return &cacheError{err}
	}
	return err
}

// OpenCache opens the cache in dir and creates it if necessary. Only the executor's user may have write
// access. While the cache exceeds size bytes, the least recently used artifacts are removed.
func OpenCache(dir string, size int64) (*Cache, error) {
	if err := os.MkdirAll(dir, 0o711); err != nil { // users must reach their PEX_ROOT
		return nil, fmt.Errorf("make artifact cache: %w", err)
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, fmt.Errorf("open artifact cache: %w", err)
	}
	if info.Mode().Type() == fs.ModeSymlink {
		return nil, fmt.Errorf("%s is a symbolic link: name its target, or use a bind mount", dir)
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || !info.IsDir() || int(stat.Uid) != os.Getuid() || info.Mode().Perm()&0o022 != 0 {
		return nil, fmt.Errorf("artifact cache %s must be a directory of the executor's user, writable for nobody else",
			dir)
	}
	return &Cache{dir: dir, size: size}, nil
}

// Dir returns the cache's directory.
func (c *Cache) Dir() string { return c.dir }

// PEXDir returns the directory for package pexroot.
func (c *Cache) PEXDir() string { return filepath.Join(c.dir, "pex") }

// entry identifies an artifact for one reader.
type entry struct {
	digest string
	reader string
}

// markerName returns the name of the file that records that the reader has fetched the artifact.
func (e entry) markerName() string { return e.digest + ".user-" + e.reader }

// Place writes the artifact with the digest to file. If several executors need it at the same time, the
// first one fetches it and the others wait. Place returns errors of fetch unchanged. Errors of the cache
// itself are of type *cacheError.
func (c *Cache) Place(
	ctx context.Context, digest, reader string, file *os.File, fetch func(context.Context, *os.File) error,
) error {
	e := entry{digest, reader}
	found, err := c.copyCached(ctx, e, file)
	if found || err != nil {
		return err
	}
	if err := c.fill(ctx, e, file, fetch); err != nil {
		return err
	}
	if err := c.Evict(); err != nil {
		log.Printf("artifact cache: %v", err)
	}
	return nil
}

// copyCached copies the artifact from the cache, and reports whether the cache had it.
func (c *Cache) copyCached(ctx context.Context, e entry, file *os.File) (bool, error) {
	lock, err := c.lock(ctx, e.digest+lockSuffix, syscall.LOCK_SH)
	if err != nil {
		return false, err
	}
	defer lock.Close()
	return c.copyVerified(ctx, e, file)
}

// copyVerified copies the cached file if it exists, has the right checksum, and the reader has fetched it before.
func (c *Cache) copyVerified(ctx context.Context, e entry, file *os.File) (bool, error) {
	if _, err := os.Lstat(filepath.Join(c.dir, e.markerName())); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, &cacheError{err}
	}
	cached, err := os.Open(filepath.Join(c.dir, e.digest))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, &cacheError{err}
	}
	defer cached.Close()
	defer BeginCopy(ctx)()
	actual, err := cloneHashed(file, cached)
	if isUnreadable(err) {
		log.Printf("artifact cache: %v; downloading it again", err)
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if actual != e.digest {
		log.Printf("artifact cache: %s was modified; downloading it again", e.digest)
		return false, nil
	}
	touch(cached.Name())
	return true, nil
}

// touch sets a file's modification time to now.
func touch(name string) {
	now := time.Now()
	if err := os.Chtimes(name, now, now); err != nil {
		log.Printf("artifact cache: %v", err) // affects only when it is evicted or checked
	}
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// cloneHashed copies a file and returns the SHA-256 of the copy. On XFS and Btrfs, the copy shares the
// blocks of the original.
func cloneHashed(dst, src *os.File) (string, error) {
	if err := rewind(dst); err != nil {
		return "", fmt.Errorf("write: %w", err)
	}
	hash := sha256.New()
	var err error
	if unix.IoctlFileClone(int(dst.Fd()), int(src.Fd())) == nil {
		_, err = io.Copy(hash, dst)
	} else {
		_, err = io.Copy(io.MultiWriter(hash, dst), src)
	}
	return hex.EncodeToString(hash.Sum(nil)), err
}

// fill fetches the artifact into the cache and copies it from there, under an exclusive lock.
func (c *Cache) fill(ctx context.Context, e entry, file *os.File, fetch func(context.Context, *os.File) error) error {
	lock, err := c.lock(ctx, e.digest+lockSuffix, syscall.LOCK_EX)
	if err != nil {
		return err
	}
	defer lock.Close()
	// Another executor may have fetched it while this one waited for the lock.
	if found, err := c.copyVerified(ctx, e, file); found || err != nil {
		return err
	}
	return c.withRoom(e.digest, func() error { return c.add(ctx, e, file, fetch) })
}

func (c *Cache) add(ctx context.Context, e entry, file *os.File, fetch func(context.Context, *os.File) error) error {
	name := filepath.Join(c.dir, e.digest)
	partial, err := os.OpenFile(name+partSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return &cacheError{err}
	}
	defer partial.Close()
	if err := fetch(ctx, partial); err != nil {
		return blameCache(errors.Join(err, os.Remove(partial.Name())))
	}
	if err := os.Rename(partial.Name(), name); err != nil {
		return &cacheError{err}
	}
	if err := os.WriteFile(filepath.Join(c.dir, e.markerName()), nil, 0o600); err != nil {
		return &cacheError{err}
	}
	if _, err := partial.Seek(0, io.SeekStart); err != nil {
		return &cacheError{err}
	}
	defer BeginCopy(ctx)()
	actual, err := cloneHashed(file, partial)
	if err == nil && actual != e.digest {
		return &cacheError{fmt.Errorf("%s changed while it was copied", e.digest)}
	}
	return err
}

// lockPollInterval is the interval between attempts to get a lock. A blocking flock(2) could not be canceled
// when the task is killed.
const lockPollInterval = 20 * time.Millisecond

// lock locks a lock file of the cache until the returned file is closed.
func (c *Cache) lock(ctx context.Context, name string, how int) (*os.File, error) {
	for {
		lock, err := c.tryLock(name, how)
		if lock != nil || err != nil {
			return lock, err
		}
		if retry.Sleep(ctx, lockPollInterval) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// tryLock returns nil if another process holds the lock.
func (c *Cache) tryLock(name string, how int) (*os.File, error) {
	lock, err := lockfile.Try(filepath.Join(c.dir, name), how)
	if err != nil {
		return nil, &cacheError{err}
	}
	return lock, nil
}
