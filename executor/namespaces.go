package executor

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/pid1"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// A task in an image has its own namespaces inside the executor's container. One thread holds them, so they end with
// the task, and nothing has to be undone.

// isConfined reports whether the task gets namespaces, which only root can create.
func (t *task) isConfined() bool {
	return t.definition != nil && t.definition.Image != nil && os.Getuid() == 0
}

// sandbox returns the path of the task's sandbox for its processes.
func (t *task) sandbox() string {
	if t.isConfined() {
		return t.containerSandbox()
	}
	return t.config.Agent.Sandbox
}

// openNamespaces starts the task's thread, and mounts its file systems. If another run may follow, an overlay keeps the
// image clean.
func (t *task) openNamespaces() (err error) {
	spec := &t.definition.Spec
	t.nameFiles = rootfs.ReadNameFiles()
	if t.wantsToLinger() && spec.Isolation != api.IsolationShared {
		t.thread, err = process.NewThread(func() error {
			if err := rootfs.Unshare(); err != nil {
				return err
			}
			return rootfs.MountOverlay(t.layerDir())
		})
		t.hasOverlay = err == nil
		if err != nil {
			log.Printf("the next run will need a new container: %v", err)
		}
	}
	if !t.hasOverlay {
		t.thread, err = process.NewThread(rootfs.Unshare)
		if err != nil {
			return err
		}
	}
	return t.thread.Do(func() error {
		if spec.Hostname != "" {
			if err := unix.Sethostname([]byte(spec.Hostname)); err != nil {
				return fmt.Errorf("set the hostname: %w", err)
			}
		}
		if err := errors.Join(rootfs.MountDevices(), t.makeScratchVolumes()); err != nil {
			return err
		}
		return t.mountVolumes(t.containerSandbox())
	})
}

// layerDir has the task's changes to the image.
func (t *task) layerDir() string { return filepath.Join(t.containerSandbox(), ".perigee-layer-"+t.id) }

// closeNamespaces frees the namespaces of a task whose processes have exited.
func (t *task) closeNamespaces() error {
	if t.thread != nil {
		t.thread.Close()
	}
	if t.isolation.Network != nil {
		return t.isolation.Network.Close()
	}
	return nil
}

// needsSharedInit reports whether any of the task's processes, other than a hook, runs beside an init. A shell command
// always does: as PID 1 it would ignore the signals of `kill $$` and BusyBox's timeout. Otherwise, the init of a job
// is its program's parent, unless it would not survive the program's ulimits.
func (t *task) needsSharedInit() bool {
	spec := &t.definition.Spec
	isTight := spec.Ulimits["as"].Soft != nil || spec.Ulimits["data"].Soft != nil || spec.Ulimits["nproc"].Soft != nil
	return spec.Command != "" || len(spec.Setup)+len(spec.Sidecars) > 0 || spec.Init && isTight
}

// startSharedInit creates the PID namespace that the task's processes share. A main process that must be PID 1 gets
// another one inside it, so that sidecars see that process but outlive it.
func (t *task) startSharedInit(logs *process.Logs) (stop func(), err error) {
	if !t.isConfined() {
		return func() {}, nil
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	c := t.command(logs)
	c.Rlimits, c.Extra, c.PID1 = nil, w, true
	// Scripts read /proc/1/environ, but settings for Go are not meant for the init.
	c.Env = slices.DeleteFunc(c.Env, func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return name == "GODEBUG" || name == "GOMEMLIMIT"
	})
	if err = t.useInit(&c); err == nil {
		t.sharedInit, err = t.children.Start(c)
	}
	w.Close()
	if err != nil {
		r.Close()
		return nil, err
	}
	t.initSignals = r
	_, _ = r.Read(make([]byte, 1)) // until it handles signals, or has exited
	return func() {
		t.sharedInit.SignalAlone(syscall.SIGKILL)
		select {
		case <-t.sharedInit.Done():
		case <-time.After(killTimeout): // killRemaining reports it
		}
		r.Close()
		t.sharedInit = nil
	}, nil
}

// forwardSignals sends main the signals that the shared init reports, until that has ended.
func forwardSignals(numbers *os.File, main *process.Process) {
	for number := make([]byte, 1); ; {
		if _, err := numbers.Read(number); err != nil {
			return
		}
		main.SignalAlone(syscall.Signal(number[0]))
	}
}

// useInit makes c start this program as an init, which then starts the program of c, if it has one.
func (t *task) useInit(c *process.Command) error {
	if t.pinErr != nil {
		return fmt.Errorf("start an init: %w", t.pinErr)
	}
	args := []string{ProgramName, pid1.Verb}
	if c.Path != "" {
		args = append(args, c.Path)
	}
	c.Path, c.Args = t.initProgram, append(args, c.Args...)
	return nil
}
