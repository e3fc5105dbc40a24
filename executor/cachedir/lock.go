package cachedir

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/lockfile"
)

// Lock opens a directory with a shared lock, which marks it as in use. systemd-tmpfiles skips such a directory. And
// unlike a lock file, the lock cannot be deleted while the directory remains.
func Lock(path string) (*os.File, error) { return tryLock(path, unix.LOCK_SH) }

// IsLocked reports whether any process has locked a directory.
func IsLocked(path string) bool {
	dir, err := tryLock(path, unix.LOCK_EX)
	if err == nil {
		_ = lockfile.Release(dir) // nothing was written
	}
	return errors.Is(err, unix.EWOULDBLOCK)
}

func tryLock(path string, how int) (*os.File, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(dir.Fd()), how|unix.LOCK_NB); err != nil {
		dir.Close()
		return nil, &os.PathError{Op: "lock", Path: path, Err: err}
	}
	return dir, nil
}
