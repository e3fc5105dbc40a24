package artifact

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/internal/retry"
)

// writebackDelay is how long Linux takes by default until it has written changed files.
const writebackDelay = 40 * time.Second

// NeedsSync reports whether this user of the tree should call Sync.
func (t *Tree) NeedsSync() bool {
	return t.isNew || (t.isSyncOverdue() && !exists(t.path(syncedFile)))
}

func (t *Tree) isSyncOverdue() bool { return time.Since(time.Unix(t.Created, 0)) > 2*writebackDelay }

// Sync makes the tree last beyond a restart of the machine. It first waits for the kernel's own writeback. If ctx is
// done by then, it leaves syncing to a later user of the tree. The tree may be closed meanwhile.
func (t *Tree) Sync(ctx context.Context) error {
	if !t.isSyncOverdue() && retry.Sleep(ctx, writebackDelay) != nil {
		return nil
	}
	dir, err := os.Open(t.Dir)
	if err == nil {
		err = errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
	}
	if err == nil {
		err = os.WriteFile(t.path(syncedFile), nil, 0o600)
	}
	if cachedir.IsGone(err) { // evicted meanwhile
		return nil
	}
	return err
}
