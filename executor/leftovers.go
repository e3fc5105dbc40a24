package executor

import (
	"errors"
	"io/fs"
	"log"
	"os"
	"path/filepath"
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

// releaseFiles removes the task's artifacts and closes its sandbox. The task's processes have already
// exited.
func (t *task) releaseFiles() {
	t.removeArtifacts()
	if err := os.RemoveAll(t.overlayWork); err != nil {
		log.Printf("remove the overlay's work directory: %v", err)
	}
	if t.root != nil {
		t.root.Close()
	}
}
