package executor

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/machinecode"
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
	if t.spare == nil && t.container.hasOverlays && t.wantsOverlay() {
		t.prepareOverlay()
	}
	t.thread, t.hasLayer, t.spare = t.spare, t.spare != nil, nil
	if !t.hasLayer {
		t.thread, err = newNamespaces(nil)
		if err != nil {
			return err
		}
	}
	store := t.container.layers.prepareVolumes(t.definition.Image)
	return t.thread.Do(func() (err error) {
		if spec.Hostname != "" {
			if err := unix.Sethostname([]byte(spec.Hostname)); err != nil {
				return fmt.Errorf("set the hostname: %w", err)
			}
		}
		t.scratchPaths, err = t.mountImageVolumes(t.definition.Image, store)
		if err != nil {
			return err
		}
		return t.withSandbox(t.containerSandbox(), func(sandbox string) error {
			if err := errors.Join(t.makeScratchVolumes(), t.provideTmp(sandbox)); err != nil {
				return err
			}
			return t.mountVolumes(t.containerSandbox(), sandbox)
		})
	})
}

// wantsOverlay reports whether another run may follow, which must find the image unchanged.
func (t *task) wantsOverlay() bool {
	return t.wantsToLinger() && t.definition.Spec.Isolation != api.IsolationShared
}

// newNamespaces returns a thread in new namespaces, with an overlay unless layers is nil.
func newNamespaces(layers *layerStore) (*process.Thread, error) {
	return process.NewThread(func() error {
		err := rootfs.Unshare()
		if err == nil && layers != nil {
			err = rootfs.MountOverlay(layers.layer())
		}
		if err != nil {
			return err
		}
		return rootfs.MountDevices()
	})
}

func (t *task) prepareOverlay() {
	err := t.container.layers.checkSpace()
	if err == nil {
		t.spare, err = newNamespaces(t.container.layers)
	}
	if err != nil {
		logNoOverlay(err)
	}
}

func logNoOverlay(err error) {
	log.Printf("this container cannot keep the image clean for further runs: %v", err)
}

// closeNamespaces frees the namespaces of a task that has ended, and prepares those of the next run.
func (t *task) closeNamespaces() {
	if t.hasLayer { // the last update goes first, since the executor has one processor
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		_ = t.session.WaitAcked(ctx)
	}
	if t.isolation.Network != nil {
		_ = t.isolation.Network.Close()
	}
	if keepsThread := t.closeAccounts(); t.thread != nil && !keepsThread {
		t.thread.Close()
	}
	if !t.hasLayer {
		return
	}
	t.container.err = t.container.layers.clear()
	if t.container.err == nil && t.isLingering() {
		t.prepareOverlay()
	}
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
	t.sharedInit, err = t.startInit(c)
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

// startInit starts an init without a program: the small one, if the agent can run that.
func (t *task) startInit(c process.Command) (*process.Process, error) {
	if program, err := machinecode.Init(); err == nil {
		defer program.Close()
		small := c
		small.Path, small.Args = program.Name(), []string{"perigee-init"}
		if p, err := t.children.Start(small); err == nil {
			return p, nil
		}
	}
	if err := t.useInit(&c); err != nil {
		return nil, err
	}
	return t.children.Start(c)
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
	c.Path, c.Args, c.Env = t.initProgram, append(args, c.Args...), pid1.Environment(c.Env)
	return nil
}
