package file

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/dirowner"
)

// InUseError means that another process has the journal open.
type InUseError struct {
	Dir string
	PID int // 0 if unknown
}

func (e *InUseError) Error() string {
	holder := "another process"
	if e.PID > 0 {
		holder = fmt.Sprintf("process %d", e.PID)
	}
	return fmt.Sprintf("journal %s is in use by %s: stop it, or use another directory", e.Dir, holder)
}

// lock locks the directory until the file is closed or the process ends for any reason. The lock is
// flock's; the file's content only names the holder.
func lock(dir string) (*os.File, error) {
	f, err := dirowner.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := acquire(f, dir, unix.LOCK_EX); err != nil {
		f.Close()
		return nil, err
	}
	// This write may fail on a full disk. The lock holds anyway.
	if f.Truncate(0) == nil {
		_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	return f, nil
}

// lockShared takes a shared lock, which keeps writers out until the file is closed. It returns nil if
// there is no lock file, as in a copy of the directory.
func lockShared(dir string) (*os.File, error) {
	f, err := os.Open(filepath.Join(dir, "lock"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := acquire(f, dir, unix.LOCK_SH); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// acquire locks f with flock. It returns an *InUseError if another process holds the lock.
func acquire(f *os.File, dir string, how int) error {
	err := flock(f, how)
	switch {
	case err == nil:
		return nil
	case !errors.Is(err, unix.EWOULDBLOCK):
		return fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	inUse := &InUseError{Dir: dir}
	if b, err := os.ReadFile(f.Name()); err == nil {
		inUse.PID, _ = strconv.Atoi(strings.TrimSpace(string(b)))
	}
	return inUse
}

// lockTimeout is how long to wait for the lock of a process that is exiting.
const (
	lockTimeout  = 500 * time.Millisecond
	lockInterval = 5 * time.Millisecond
)

func flock(f *os.File, how int) error {
	var err error
	for range lockTimeout / lockInterval {
		if err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) &&
			!errors.Is(err, unix.EINTR) {
			return err
		}
		time.Sleep(lockInterval) // flock cannot wait with a timeout
	}
	return err
}
