package executor

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/executor/agent"
)

// This file handles files that a task needs only while it runs, or that later tasks can reuse.

// ProgramName is the name of this program in the sandbox, as set by the scheduler.
const ProgramName = "perigee-executor"

// removeProgram removes this program's file from the sandbox. The running process does not need it, and
// so nothing is left behind, even if the process is killed.
func removeProgram(sandbox string) error {
	name := filepath.Join(sandbox, ProgramName)
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	self, err := os.Stat("/proc/self/exe")
	if err != nil || !os.SameFile(info, self) {
		return err
	}
	return os.Remove(name)
}

// releaseFiles leaves only the task's own files in its sandbox, and closes that. Its processes have exited.
func (t *task) releaseFiles() {
	if t.overlay != nil {
		if err := t.unmountArtifacts(); err != nil {
			log.Printf("unmount artifacts: %v", err)
		}
	}
	t.closeTrees()
	if err := os.RemoveAll(t.overlayWork); err != nil {
		log.Printf("remove the overlay's work directory: %v", err)
	}
	if t.manifest != nil {
		t.startRemovingCopies()
	} else if t.root != nil {
		t.root.Close()
	}
}

// maxEarlyRemoval is the longest that removing copies delays the end of a task.
const maxEarlyRemoval = 10 * time.Second

// removeCopiesEarly removes the copies of a stopped instance in the rest of its grace period. With the last update,
// Mesos takes the task's CPUs away, and under a CFS quota the executor's own need minutes for a large artifact.
func (t *task) removeCopiesEarly(o outcome) {
	isStoppedInstance := o.state == agent.Killed && t.isInstance()
	if !isStoppedInstance || t.manifest == nil || t.pausedUpload != nil {
		return
	}
	if update := t.definition.Spec.Update; update != nil && update.StopFirst { // the instance is down meanwhile
		return
	}
	t.startRemovingCopies()
	t.budget.wait(t.copiesRemoved, time.Now(), maxEarlyRemoval)
}

// copyRemoval is locked while the copies of a task's artifacts are removed.
var copyRemoval sync.Mutex

// startRemovingCopies removes the task's artifacts, and closes its sandbox, while the next task starts. It first waits
// for the previous removal, so that copies cannot pile up.
func (t *task) startRemovingCopies() {
	if t.copiesRemoved != nil {
		return
	}
	t.copiesRemoved = make(chan struct{})
	copyRemoval.Lock()
	t.inBackground("remove artifacts", func(context.Context) error {
		defer close(t.copiesRemoved)
		defer copyRemoval.Unlock()
		defer useExtraProcessors()()
		defer t.root.Close()
		start := time.Now()
		if err := t.manifest.Remove(); err != nil {
			return err
		}
		log.Printf("removed the artifacts in %s", roundDuration(time.Since(start)))
		return nil
	})
}
