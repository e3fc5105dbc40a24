package secrets

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"maps"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// The agent's tmpfs is cleaned under running tasks: systemd-logind deletes what a user owns there when they log out.
// inotify would report that, but Linux allows a user 128 instances by default, and agents run more executors.
const (
	restoreInterval = time.Second
	// maxRestoreFailures is how many attempts in a row may fail before the task asks for a replacement.
	maxRestoreFailures = 10
)

// startRestoring writes deleted files again until stop is called.
func (s *Secrets) startRestoring() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var restorer sync.WaitGroup
	restorer.Go(func() { s.restoreLoop(ctx) })
	return func() {
		cancel()
		restorer.Wait()
	}
}

func (s *Secrets) restoreLoop(ctx context.Context) {
	for failures := 0; retry.Sleep(ctx, restoreInterval) == nil; {
		restored, err := s.restore()
		if restored > 0 {
			log.Printf("restored %d secret files that were deleted from %s", restored, tmpfs)
		}
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures == maxRestoreFailures {
			s.task.OnExpiry("its secret files were deleted from " + tmpfs + ", and cannot be restored: " + err.Error())
		}
	}
}

// restore writes the missing files of all directories that the agent can reach, and returns their number.
func (s *Secrets) restore() (restored int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.dirs {
		if d.Private {
			continue
		}
		if err := errors.Join(d.restoreLock(), d.restoreDir()); err != nil {
			return restored, err
		}
		missing := s.files()
		maps.DeleteFunc(missing, func(name string, _ []byte) bool { return !isMissing(d.dir, name) })
		if err := d.write(s.task.Secrets, missing); err != nil {
			return restored, err
		}
		restored += len(missing)
	}
	return restored, nil
}

func isMissing(dir *os.Root, name string) bool {
	_, err := dir.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// restoreLock replaces a deleted lock file, without which Sweep would not find the directory.
func (d *directory) restoreLock() error {
	if !isMissing(d.parent, d.name+lockSuffix) {
		return nil
	}
	lock, err := d.parent.OpenFile(d.name+lockSuffix, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	d.lock.Close()
	d.lock = lock
	return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) // if Sweep was first, it deletes the file
}

// restoreDir creates the directory again if its path leads nowhere, or elsewhere.
func (d *directory) restoreDir() error {
	opened, openedErr := d.dir.Stat(".")
	named, namedErr := d.parent.Lstat(d.name)
	if openedErr == nil && namedErr == nil && os.SameFile(opened, named) {
		return nil
	}
	if err := d.parent.RemoveAll(d.name); err != nil {
		return err
	}
	return d.create()
}
