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
	// Only a file that a check has seen can be missed later. So PEX_ROOT is checked more often while pex may unpack.
	unpackingCheckInterval = time.Second
	unpackingTime          = time.Minute
)

const (
	cleanerAdvice  = "exclude executor.cache_dir from cleaners"
	pexRootDamaged = "files were deleted from PEX_ROOT, so imports may fail until the task is restarted: " + cleanerAdvice
)

// runWatchingCache runs the task's processes. If mounted artifacts lose files, it fails a run, whose results would be
// wrong. An instance asks for a replacement instead, since a cleaner may hit all of a service's agents at once.
func (t *task) runWatchingCache(ctx context.Context) outcome {
	if len(t.definition.Spec.Artifacts) == 0 {
		return t.runLimited(ctx)
	}
	ctx, fail := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	if t.overlay != nil {
		watcher.Go(func() { t.watchTrees(ctx, fail) })
	}
	hasWarned := false
	watcher.Go(func() {
		hasWarned = t.watchPEXRoot(ctx)
		if hasWarned && t.isInstance() {
			t.replaceIfCleaned(ctx)
		}
	})
	o := t.runLimited(ctx)
	fail(nil)
	watcher.Wait()
	wasAborted := o.state == agent.Failed && errors.As(context.Cause(ctx), new(*abortError))
	if o.state == agent.Killed || wasAborted {
		return o
	}
	if err := t.checkTrees((*artifact.Tree).Check); err != nil {
		o.state = agent.Failed
		o.message += ", but " + damageMessage(err)
	}
	if t.pex.root != nil && t.pex.root.HasLostFiles() {
		o.message += "; " + pexRootDamaged
		if !hasWarned && o.state == agent.Finished { // a failure's message quotes the task's own last line
			t.warn(pexRootDamaged)
		}
	}
	return o
}

// watchTrees returns once it has handled damage to a mounted artifact, or ctx is done.
func (t *task) watchTrees(ctx context.Context, fail context.CancelCauseFunc) {
	var lastFullCheck time.Time
	for retry.Sleep(ctx, cacheCheckInterval) == nil {
		check := (*artifact.Tree).Check
		if time.Since(lastFullCheck) > fullCacheCheckInterval {
			lastFullCheck = time.Now()
			check = (*artifact.Tree).CheckFully
		}
		err := t.checkTrees(check)
		if err == nil {
			continue
		}
		if t.isInstance() {
			t.warn(damageMessage(err))
			t.requestReplacement(damageMessage(err))
		} else {
			fail(&abortError{message: damageMessage(err)})
		}
		return
	}
}

// watchPEXRoot warns and returns true once PEX_ROOT has lost files, or returns false when ctx is done.
func (t *task) watchPEXRoot(ctx context.Context) bool {
	if t.pex.root == nil {
		return false
	}
	start, isUnpacking := time.Now(), t.pex.root.WasEmpty()
	var lastMarked time.Time
	for {
		interval := cacheCheckInterval
		if isUnpacking && time.Since(start) < unpackingTime {
			interval = unpackingCheckInterval
		}
		if retry.Sleep(ctx, interval) != nil {
			return false
		}
		if t.pex.root.HasLostFiles() {
			t.warn(pexRootDamaged)
			return true
		}
		if time.Since(lastMarked) > fullCacheCheckInterval {
			lastMarked = time.Now()
			t.pex.root.MarkAccessed()
		}
	}
}

// replaceIfCleaned requests a replacement once it is clear that the task has not damaged its PEX_ROOT itself, as each
// replacement would.
func (t *task) replaceIfCleaned(ctx context.Context) {
	for !t.pex.root.WasCleaned() {
		if retry.Sleep(ctx, cacheCheckInterval) != nil {
			return
		}
	}
	t.requestReplacement(pexRootDamaged)
}

// warn writes to the task's stderr.
func (t *task) warn(message string) {
	fmt.Fprintf(t.logs.Stderr(), "\n[perigee-executor: %s]\n", message)
}

// checkTrees returns an error if one of the task's open trees is certainly damaged.
func (t *task) checkTrees(check func(*artifact.Tree) error) error {
	t.treeCheck.Lock()
	defer t.treeCheck.Unlock()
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
