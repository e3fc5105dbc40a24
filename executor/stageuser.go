package executor

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// A stage's own user has no account on the agent. Its tasks get one in a mount namespace, which also hides the files of
// other tasks' images. The runs of an executor share that namespace, so a warm start only rewrites one line.

// stageUser returns the user that the scheduler has given to the task's team and stage.
func stageUser(u *api.StageUser) process.User {
	return process.User{Name: u.Name, UID: u.ID, GID: u.ID, Groups: []uint32{u.ID}}
}

// explainUnmappedID explains why a file cannot be given to the stage's user.
func (t *task) explainUnmappedID(err error) error {
	if t.definition.User == nil || !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return fmt.Errorf("%w: if the agent runs in a user namespace, its /proc/self/uid_map and gid_map must include "+
		"the ID %d, and the rest of jobs.user_ids", err, t.definition.User.ID)
}

// accountNamespace is a mount namespace with an additional account.
type accountNamespace struct {
	thread *process.Thread
	files  rootfs.AccountFiles // only used on thread
	mounts *os.File            // the namespace's mount table, which signals its changes
}

// enterAccountNamespace moves a task with its stage's user into a namespace in which it can have an account.
func (t *task) enterAccountNamespace() (err error) {
	if t.definition.User == nil {
		return nil
	}
	t.accounts, err = t.openAccountNamespace()
	if errors.Is(err, os.ErrPermission) { // the ID still separates the task, and most programs need no entry
		log.Printf("user %s gets no entry in /etc/passwd: %v", t.user.Name, err)
		return nil
	} else if err != nil {
		return err
	}
	t.thread = t.accounts.thread
	return nil
}

// provideAccount gives the stage's user an entry in /etc/passwd, with the sandbox as its home. It runs on t.thread.
func (t *task) provideAccount() error {
	if t.accounts == nil {
		return nil
	}
	for _, v := range t.volumes { // root in an image may have left a setuid program
		if err := rootfs.IgnoreSetuid(filepath.Join(t.containerSandbox(), api.VolumeDir(v.Name))); err != nil {
			return err
		}
	}
	return t.accounts.files.Show(rootfs.Account{User: t.user, Home: t.sandbox()})
}

// openAccountNamespace returns the namespace of the task's overlay, or else the one that the executor's tasks share.
func (t *task) openAccountNamespace() (*accountNamespace, error) {
	if t.thread != nil {
		return newAccountNamespace(t.thread, t.containerSandbox())
	}
	if t.sharedAccounts != nil {
		return t.sharedAccounts, nil
	}
	thread, err := process.NewThread(rootfs.UnshareMounts)
	if err != nil {
		return nil, err
	}
	t.sharedAccounts, err = newAccountNamespace(thread, t.containerSandbox())
	if err != nil {
		thread.Close()
	}
	return t.sharedAccounts, err
}

func newAccountNamespace(thread *process.Thread, sandbox string) (*accountNamespace, error) {
	ns := &accountNamespace{thread: thread}
	err := thread.Do(func() (err error) {
		if err := hideImages(sandbox); err != nil {
			return err
		}
		ns.mounts, err = os.Open("/proc/thread-self/mountinfo")
		return err
	})
	if err != nil {
		return nil, err
	}
	go ns.keepRepaired()
	return ns, nil
}

// hideImages hides the root file systems of the agent's containers, which Mesos leaves open to all users.
func hideImages(sandbox string) error {
	workDir, _, ok := strings.CutLast(sandbox, "/slaves/")
	if !ok {
		return nil
	}
	return rootfs.HideDir(filepath.Join(workDir, "provisioner"))
}

// nscdInterval is how often the executor looks for an nscd that has started, which changes no mount.
const nscdInterval = 5 * time.Second

// keepRepaired repairs the account after each change of the mounts, until the namespace is closed. inotify would not
// do: root may have only 128 instances of it.
func (ns *accountNamespace) keepRepaired() {
	conn, err := ns.mounts.SyscallConn()
	lastFailure := ""
	for err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		_ = ns.mounts.SetReadDeadline(time.Now().Add(nscdInterval)) // Read reports a closed file
		err = conn.Read(func(uintptr) (done bool) {
			if err := ns.thread.Do(ns.files.Repair); err != nil && err.Error() != lastFailure {
				lastFailure = err.Error()
				log.Printf("keep the user's entry in /etc/passwd: %v", err)
			}
			return false
		})
	}
}

// closeAccounts closes the task's account, and reports whether its thread stays for the next task.
func (t *task) closeAccounts() (keepsThread bool) {
	if t.accounts == nil {
		return false
	}
	if t.accounts == t.sharedAccounts {
		return true
	}
	t.accounts.mounts.Close()
	_ = t.thread.Do(func() error { t.accounts.files.Close(); return nil })
	return false
}
