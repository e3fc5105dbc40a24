package executor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/executor/rootfs"
)

// An executor that runs several tasks gives each its own folder in its Mesos sandbox, and the task uses
// that folder as its sandbox. Afterwards, the task's user loses access to it, since the next task may
// run as the same user.
//
// A task in an image always has a folder, which covers the Mesos sandbox in its namespace. The folder can then be open to
// all users of the image, while its parent keeps out those of the agent.

// useFolder sets the task's sandbox to a folder named after its id.
func (t *task) useFolder() {
	a := &t.config.Agent
	a.Sandbox, a.Directory = filepath.Join(a.Sandbox, t.id), filepath.Join(a.Directory, t.id)
	t.hasFolder = true
}

// makeFolder creates the task's folder. The task's user can traverse the Mesos sandbox, but can neither list it nor
// read the executor's log, which quotes earlier tasks.
func (t *task) makeFolder() error {
	parent, err := os.OpenRoot(filepath.Dir(t.config.Agent.Sandbox))
	if err != nil {
		return fmt.Errorf("open the sandbox: %w", err)
	}
	defer parent.Close()
	if err := parent.Mkdir(t.id, 0o700); err != nil {
		return fmt.Errorf("make the task's folder: %w", err)
	}
	if t.isConfined() {
		return t.protectFolder(parent)
	}
	if t.user.IsCurrent() {
		return nil
	}
	for _, log := range []string{"stdout", "stderr"} {
		if err := parent.Chmod(log, 0o600); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("restrict access to the executor's log: %w", err)
		}
	}
	if err := errors.Join(parent.Lchown(".", os.Getuid(), int(t.user.GID)), parent.Chmod(".", 0o710)); err != nil {
		return fmt.Errorf("let user %s traverse the sandbox: %w", t.user.Name, err)
	}
	return nil
}

// protectFolder closes the Mesos sandbox to other users. For a container's only task, it links the logs to where
// readers of either directory expect them.
func (t *task) protectFolder(parent *os.Root) error {
	if t.definition.Linger == 0 {
		_ = parent.Symlink(t.id+"/logs", "logs")
		for _, log := range []string{"stdout", "stderr"} {
			_ = parent.Link(log, t.id+"/"+log) // missing if the agent has a container logger
		}
	}
	return parent.Chmod(".", 0o750)
}

// shareFolder lets all users of the image read the sandbox. Root often switches to another, which can then write the
// task's values and outputs.
func (t *task) shareFolder() error {
	switch d := t.definition; {
	case t.user.UID != 0:
	case len(d.Spec.Outputs) > 0:
		return t.root.Chmod(".", os.ModeSticky|0o777)
	case d.Run != "":
		if err := (rootfs.File{Mode: 0o666}).Write(t.root, valuesFile); err != nil {
			return err
		}
	}
	return t.root.Chmod(".", 0o755)
}

// revokeFolderAccess revokes the task user's access. Agents can still serve the logs, because they run as root.
func (t *task) revokeFolderAccess() error {
	if !t.hasFolder || t.root == nil || t.isConfined() || t.user.IsCurrent() {
		return nil
	}
	if err := errors.Join(t.root.Lchown(".", os.Getuid(), os.Getgid()), t.root.Chmod(".", 0o700)); err != nil {
		return fmt.Errorf("revoke access to the task's folder: %w", err)
	}
	return nil
}
