package executor

import (
	"fmt"
	"log"
	"os"

	"github.com/perigee-sched/perigee/executor/enter"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

const (
	selfProgram = "/proc/self/exe"
	// pinnedProgram is a read-only mount of this program. /dev is not part of the image, but a mount.
	pinnedProgram = "/dev/" + ProgramName
)

// needsPin reports whether a task may run as the owner of this program's file, but with fewer capabilities than the
// executor: as root in an image.
func (c Config) needsPin() bool { return c.Agent.Directory != c.Agent.Sandbox && os.Getuid() == 0 }

// pinProgram mounts this program at pinnedProgram, if inits and the wrapper of `perigee exec` must start from there. It
// returns the result of process.OpenProgram.
func (c Config) pinProgram() (string, error) {
	if !c.needsPin() {
		return "", nil
	}
	_ = os.Chmod(selfProgram, 0o755) // an init runs as the task's user; its start reports a failure
	if err := rootfs.Pin(selfProgram, pinnedProgram); err != nil {
		return "", err
	}
	return process.OpenProgram(pinnedProgram)
}

// serveExec lets `perigee exec` run commands alongside the main process until stop is called.
func (t *task) serveExec(main process.Command) (stop func()) {
	wrapper := process.Command{
		Path: selfProgram, Args: []string{ProgramName, enter.Verb, t.id}, Dir: "/",
		User:  process.User{Name: "the executor's user", UID: uint32(os.Getuid())},
		Limit: main.Limit, Isolation: process.Isolation{Network: main.Network},
	}
	if t.config.needsPin() {
		wrapper.Path = pinnedProgram
	}
	t.siblings.Store("", execserver.Sibling{Command: main})
	stopCommands := t.execs.Open(execserver.Task{
		Key: t.definition.ExecKey, Trust: &t.trust, Wrapper: wrapper, Err: t.pinErr, Find: t.findSibling,
	})
	stopListening := t.listenForAgent(main)
	return func() { stopCommands(); stopListening(); t.siblings.Delete("") }
}

func (t *task) findSibling(sidecar string) (execserver.Sibling, error) {
	value, _ := t.siblings.Load(sidecar)
	sibling, ok := value.(execserver.Sibling)
	if !ok {
		return sibling, fmt.Errorf("sidecar %s is not running: `perigee task show %s` says why", sidecar, t.id)
	}
	return sibling, nil
}

// listenForAgent serves the wrappers that the agent starts, where it can start any.
func (t *task) listenForAgent(main process.Command) (stop func()) {
	var dir string
	switch {
	case t.definition.Image == nil && t.cache != nil: // the agent starts the cached copy of this program
		dir = enter.SocketDir(t.cache.Dir())
	case t.config.needsPin() && !t.config.InDocker:
		dir = enter.ImageSocketDir
	default:
		return func() {}
	}
	stop, err := enter.Listen(dir, t.id, t.containerSandbox(), main)
	if err != nil {
		log.Printf("the agent cannot start commands of `perigee exec` here: %v", err)
		return func() {}
	}
	return stop
}
