package executor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/logpath"
)

// openSandbox finds the task's user, creates the documented directories in the sandbox, and gives the
// sandbox and the persistent volumes to the user.
func (t *task) openSandbox(ctx context.Context) error {
	if t.definition.Image != nil {
		if err := t.container.prepareOnce(t.config, t.containerSandbox(), t.definition, t.wantsOverlay()); err != nil {
			return err
		}
	}
	user, err := t.chooseUser(ctx)
	if err != nil {
		return err
	}
	t.user = user
	if t.hasFolder {
		if err := t.makeFolder(); err != nil {
			return err
		}
	}
	if err := t.openVolumes(ctx); err != nil { // while the task's user cannot replace their links
		return err
	}
	t.root, err = os.OpenRoot(t.config.Agent.Sandbox)
	if err != nil {
		return fmt.Errorf("open the sandbox: %w", err)
	}
	for _, dir := range []string{"tmp", "logs", logpath.Segments} {
		if err := t.root.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("make %s in the sandbox: %w", dir, err)
		}
	}
	if !user.IsCurrent() {
		for _, dir := range []string{".", "tmp", "logs", logpath.Segments} {
			if err := t.root.Lchown(dir, int(user.UID), int(user.GID)); err != nil {
				return fmt.Errorf("give the sandbox to user %s: %w", user.Name, err)
			}
		}
	}
	switch {
	case t.isConfined():
		return t.shareFolder()
	case t.definition.Image != nil:
		return t.checkScratchVolumes()
	}
	return nil
}

// containerSandbox returns the sandbox that Mesos has made. The task's own may be a folder in it.
func (t *task) containerSandbox() string {
	if t.hasFolder {
		return filepath.Dir(t.config.Agent.Sandbox)
	}
	return t.config.Agent.Sandbox
}

// chooseUser returns the job's user if the executor may switch to it. The default is the executor's own
// user.
func (t *task) chooseUser(ctx context.Context) (process.User, error) {
	if t.definition.Image != nil {
		account, err := t.imageUser()
		t.home = account.Home
		return account.User, err
	}
	own := process.CurrentUser()
	user, name := own, t.definition.Spec.User
	if u := t.definition.User; u != nil {
		user, name = stageUser(u), u.Name
	} else if name != "" && name != own.Name {
		var err error
		if user, err = t.children.LookupUser(ctx, name); err != nil {
			return user, err
		}
	}
	switch {
	case user.UID == 0 && !t.config.AllowRoot:
		return user, errors.New("user root is not allowed: set another user in the job. " +
			"Operators can set defaults.user for jobs without a user, or executor.allow_root")
	case !user.IsCurrent() && own.UID != 0:
		return user, fmt.Errorf("cannot run as user %s: perigee-executor runs as %s, and only root can switch users",
			name, own.Name)
	}
	return user, nil
}

// logDirs are the directories of the sandbox in which the executor writes logs.
var logDirs = []string{"logs", logpath.Segments}

// openLogs opens the logs of a process. The main process logs directly to the documented directories, and the others to
// subdirectories.
func (t *task) openLogs(name string) (*process.Logs, error) {
	rotation := t.definition.Spec.Logs
	options := process.LogOptions{
		Sandbox: t.rootOnAgent(), Dir: "logs", Segments: logpath.Segments,
		Owner: t.user, Size: int64(rotation.Size), Keep: rotation.Keep,
	}
	if t.hasFolder {
		options.Refuge = logpath.Refuge(t.config.Agent.Sandbox)
	}
	if target, err := options.Sandbox.Readlink(options.Dir); err == nil && filepath.IsLocal(target) {
		options.Dir = filepath.Clean(target) // an artifact may have such a link
	}
	if name != api.MainProcess {
		options.Dir += "/" + name
		options.Segments += "/" + name
	} else {
		dir, err := options.Sandbox.OpenRoot(options.Dir) // an artifact may have replaced it
		if err != nil {
			return nil, fmt.Errorf("open the logs: %w", err)
		}
		dir.Close()
	}
	logs, err := process.OpenLogs(options)
	if err == nil {
		t.activeLogs = append(t.activeLogs, logs)
	}
	return logs, err
}

// returnLogsFromRefuge moves the log segments back into a sandbox from which the task has removed them. Its processes
// have ended, so none can be disturbed.
func (t *task) returnLogsFromRefuge() {
	if !t.hasFolder {
		return
	}
	sandbox := t.config.Agent.Sandbox
	refuge := logpath.Refuge(sandbox)
	if os.Rename(filepath.Join(refuge, logpath.Segments), filepath.Join(sandbox, logpath.Segments)) == nil {
		_ = os.Remove(refuge) // or it is deleted with the Mesos sandbox
	}
}

// explainEscape returns an error's message, with the cause if it is about a path that leads out of the sandbox. The
// job's own paths are valid, so that is a link.
func (t *task) explainEscape(err error) string {
	var at *fs.PathError
	if t.root == nil || !errors.As(err, &at) || at.Err.Error() != "path escapes from parent" {
		return err.Error()
	}
	if _, again := t.root.Stat(at.Path); !errors.Is(again, at.Err) { // the error is of another os.Root
		return err.Error()
	}
	return strings.Replace(err.Error(), at.Error(),
		at.Path+" leads out of the sandbox through a symbolic link: remove the link from the artifact", 1)
}
