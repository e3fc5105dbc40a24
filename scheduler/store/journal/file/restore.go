package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// restoringFile marks a journal that is being restored.
const restoringFile = "RESTORING"

// checkRestoreFinished returns an error if a restore did not finish.
func checkRestoreFinished(dir string) error {
	_, err := os.Stat(filepath.Join(dir, restoringFile))
	switch {
	case err == nil:
		return &journal.UnfinishedError{Where: dir}
	case errors.Is(err, os.ErrNotExist):
		return nil
	}
	return err
}

// Erase implements journal.Restorer.
func (j *Journal) Erase(ctx context.Context) error {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.checkOpen(ctx)
	if err == nil && !j.restore {
		err = journal.ErrNotRestoring
	}
	if err == nil {
		err = j.erase()
	}
	if err != nil {
		return fmt.Errorf("erase journal %s: %w", j.dir, err)
	}
	return nil
}

// erase deletes everything except the epoch, which must keep increasing. It rejects the layout of a newer version.
func (j *Journal) erase() error {
	_ = j.release() // all of these files are deleted below
	j.pending, j.segments = nil, nil
	exists, err := checkLayout(j.dir)
	if err != nil {
		return err
	}
	if err := j.markRestoring(); err != nil {
		return err
	}
	for _, pattern := range []string{segmentPattern, snapshotPattern, markFile} {
		paths, err := listFiles(j.dir, pattern)
		if err != nil {
			return err
		}
		for _, p := range paths {
			if err := j.disk.remove(p); err != nil {
				return err
			}
		}
	}
	if !exists {
		return j.create()
	}
	if err := j.writeLayout(); err != nil {
		return err
	}
	if err := (manifest{}).write(j.disk, j.dir); err != nil {
		return err
	}
	_, active, err := createSegment(j.disk, j.dir, 1, 1) // its directory sync makes the removals durable, too
	if err != nil {
		return err
	}
	return active.Close()
}

// markRestoring marks the journal as being restored. It keeps an existing marker, because a full disk may have no space
// for a new one until the rest is deleted.
func (j *Journal) markRestoring() error {
	err := checkRestoreFinished(j.dir)
	if errors.As(err, new(*journal.UnfinishedError)) {
		return nil
	}
	if err != nil {
		return err
	}
	return writeAtomic(j.disk, filepath.Join(j.dir, restoringFile), []byte("a backup is being restored\n"))
}

// Finish implements journal.Restorer.
func (j *Journal) Finish(ctx context.Context) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.checkOpen(ctx)
	if err == nil && (!j.restore || !j.leading || j.pending != nil) {
		err = errors.New("the appended entries are not durable")
	}
	if err == nil {
		err = j.disk.remove(filepath.Join(j.dir, restoringFile))
	}
	if err == nil {
		err = j.disk.syncDir(j.dir)
	}
	if err != nil {
		return fmt.Errorf("finish the restore into journal %s: %w", j.dir, err)
	}
	j.restore = false
	return nil
}
