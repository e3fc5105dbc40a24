package zk

import (
	"context"
	"errors"
	"fmt"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// restoringNode marks a journal that is being restored.
const restoringNode = "restoring"

// checkRestoreFinished returns an error if a restore did not finish.
func checkRestoreFinished(s session) error {
	stat, err := s.Exists(restoringNode)
	if err != nil {
		return fmt.Errorf("read %s: %w", s.Path(restoringNode), err)
	}
	if stat != nil {
		return &journal.UnfinishedError{Where: s.Path("")}
	}
	return nil
}

// checkRestore is like checkRestoreFinished, but always succeeds in a journal opened for a restore.
func (j *Journal) checkRestore(s session) error {
	if j.restore {
		return nil
	}
	return checkRestoreFinished(s)
}

// Erase implements journal.Restorer. It creates the marker before it deletes anything. The epoch keeps increasing, so
// that writes of an earlier leader are rejected.
func (j *Journal) Erase(ctx context.Context) error {
	j.compactMu.Lock()
	defer j.compactMu.Unlock()
	j.mu.Lock()
	err := j.checkOpen(ctx)
	j.leading, j.pending, j.cursor = false, nil, nil
	j.mu.Unlock()
	if err == nil && !j.restore {
		err = journal.ErrNotRestoring
	}
	if err == nil {
		err = j.erase(ctx)
	}
	if err != nil {
		return fmt.Errorf("erase journal: %w", err)
	}
	return nil
}

func (j *Journal) erase(ctx context.Context) error {
	s, err := j.sessions(ctx)
	if err != nil {
		return err
	}
	if err := s.Multi(zookeeper.Create(restoringNode, nil)); err != nil && !errors.Is(err, zklib.ErrNodeExists) {
		return err
	}
	epoch, version, err := raiseEpoch(s, 0)
	if err != nil {
		return err
	}
	empty, err := (manifest{}).encode()
	if err != nil {
		return err
	}
	// Replace the manifest whatever its version, even if it is damaged.
	if err := s.Multi(zookeeper.Check(epochNode, version), zookeeper.Set(manifestNode, empty, -1)); err != nil {
		return err
	}
	for _, parent := range []string{logNode, snapshotNode} {
		if err := deleteChildren(ctx, s, parent, version); err != nil {
			return err
		}
	}
	return raiseLayout(s, epoch, version)
}

func deleteChildren(ctx context.Context, s session, parent string, version int32) error {
	names, err := s.Children(parent)
	if err != nil {
		return err
	}
	for i, n := range names {
		names[i] = parent + "/" + n
	}
	return deleteNodes(ctx, s, version, names)
}

// Finish implements journal.Restorer.
func (j *Journal) Finish(ctx context.Context) error {
	j.mu.Lock()
	err, s, version := j.checkOpen(ctx), j.session, j.epochVersion
	if err == nil && (!j.restore || !j.leading || j.pending != nil) {
		err = errors.New("the appended entries are not durable")
	}
	j.mu.Unlock()
	if err == nil {
		err = j.wrapFenced(s.Multi(zookeeper.Check(epochNode, version), zookeeper.Delete(restoringNode)))
	}
	if err != nil {
		return fmt.Errorf("finish the restore: %w", err)
	}
	j.restore = false
	return nil
}
