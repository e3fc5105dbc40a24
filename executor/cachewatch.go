package executor

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Mounted artifacts and PEX_ROOT stay in the agent's cache while a task uses them, and anybody may delete from there.

const (
	cacheCheckInterval = 20 * time.Second
	// A full check also marks the files as accessed, for cleaners.
	fullCacheCheckInterval = time.Hour
)

const (
	cleanerAdvice  = "exclude executor.cache_dir from cleaners"
	pexRootDamaged = "files were deleted from PEX_ROOT, so imports may fail until the task is restarted: " + cleanerAdvice
)

// runWatchingCache runs the task's processes. It fails a task whose mounted artifacts lose files, since its results
// would be wrong, and its replacement downloads them again. For PEX_ROOT it only warns: the task may have deleted
// these files itself.
func (t *task) runWatchingCache(ctx context.Context) outcome {
	if len(t.definition.Spec.Artifacts) == 0 {
		return t.runLimited(ctx)
	}
	ctx, fail := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { fail(t.watchCache(ctx)) })
	o := t.runLimited(ctx)
	fail(nil)
	watcher.Wait()
	wasAborted := errors.As(context.Cause(ctx), new(*abortError))
	if o.state == agent.Killed || wasAborted {
		return o
	}
	if err := t.checkTrees((*artifact.Tree).Check); err != nil {
		o.state = agent.Failed
		o.message += ", but " + damageMessage(err)
	}
	if t.pex.hasLostFiles() {
		o.message += "; " + pexRootDamaged
	}
	return o
}

// watchCache returns an *abortError once a mounted artifact is damaged, or nil when ctx is done.
func (t *task) watchCache(ctx context.Context) error {
	var lastFullCheck time.Time
	hasWarned := false
	for retry.Sleep(ctx, cacheCheckInterval) == nil {
		check := (*artifact.Tree).Check
		if time.Since(lastFullCheck) > fullCacheCheckInterval {
			lastFullCheck = time.Now()
			check = (*artifact.Tree).CheckFully
			t.pex.markAccessed()
		}
		if err := t.checkTrees(check); err != nil {
			return &abortError{message: damageMessage(err)}
		}
		if !hasWarned && t.pex.hasLostFiles() {
			hasWarned = true
			fmt.Fprintf(t.logs.Stderr(), "\n[perigee-executor: %s]\n", pexRootDamaged)
		}
	}
	return nil
}

// checkTrees returns an error if one of the task's open trees is certainly damaged.
func (t *task) checkTrees(check func(*artifact.Tree) error) error {
	for i, tree := range t.trees {
		if err := check(tree); errors.Is(err, artifact.ErrDamaged) {
			return artifact.Blame(t.definition.Spec.Artifacts[i], err)
		} else if err != nil {
			log.Printf("check the artifact cache: %v", err)
		}
	}
	return nil
}

func damageMessage(err error) string {
	return fmt.Sprintf("%v while they were mounted: %s, or set copy: true", err, cleanerAdvice)
}
