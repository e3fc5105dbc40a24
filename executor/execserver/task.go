package execserver

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/perigee-sched/perigee/executor/enter"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/execstream"
)

// MaxCommands limits the concurrent commands in a task, because their buffers are in the executor's memory.
const MaxCommands = 16

var errTaskEnded = errors.New("the task has ended")

// Task describes how to run commands in a task.
type Task struct {
	Key     string // ExecKey of its definition
	Trust   *leader.Trust
	Wrapper process.Command // a command's arguments are appended to its own
	Err     error           // if not nil, why all commands are refused
	// Find returns the running sidecar with this name, or the main process for "".
	Find func(sidecar string) (Sibling, error)
}

// Sibling is the process beside which a command runs, with the same user, environment and container.
type Sibling struct {
	Command process.Command
	Done    <-chan struct{} // kills the command when it is closed; nil for the main process
}

// target is a task with its commands.
type target struct {
	Task
	children    *process.Children
	ended       chan struct{} // closed by stop
	supervisors sync.WaitGroup

	mu      sync.Mutex // held during a start, so that none follows stop
	running int
}

// command is a started wrapper.
type command struct {
	*process.Process
	*stdio
	done chan struct{} // closed when it has exited, or was sent SIGKILL
	// Valid after done.
	status    int
	taskEnded bool // it was killed for that reason
	wasHungUp bool // its connection ended first
}

// start starts a command, which is killed when hangup is closed or the task ends.
func (t *target) start(request execstream.Command, hangup <-chan struct{}) (*command, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.Err != nil:
		return nil, t.Err
	case isClosed(t.ended):
		return nil, errTaskEnded
	case t.running == MaxCommands:
		return nil, fmt.Errorf("%d commands are already running, which is the limit: end one first", MaxCommands)
	}
	sibling, err := t.Find(request.Sidecar)
	if err != nil {
		return nil, err
	}
	files, err := openStdio(request.Terminal)
	if err != nil {
		return nil, err
	}
	defer files.child.close()
	w := t.Wrapper
	w.Args, w.Terminal = slices.Concat(w.Args, request.Args), request.Terminal
	w.Stdin, w.Stdout, w.Stderr = files.child.in, files.child.out, files.child.err
	p, err := t.startWrapper(w, sibling)
	if err != nil {
		files.own.close()
		return nil, err
	}
	c := &command{Process: p, stdio: files, done: make(chan struct{})}
	t.running++
	t.supervisors.Go(func() { t.supervise(c, hangup, sibling) })
	return c, nil
}

// startWrapper starts a wrapper, and sends it the attributes of sibling. They may have secrets, and exceed the size of
// an argument.
func (t *target) startWrapper(wrapper process.Command, sibling Sibling) (*process.Process, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	t.supervisors.Go(func() {
		defer w.Close()
		_ = enter.WriteAttrs(w, sibling.Command) // fails only if the wrapper has ended
	})
	wrapper.Extra = r
	return t.children.Start(wrapper)
}

// supervise waits until a command has exited or must be killed.
func (t *target) supervise(c *command, hangup <-chan struct{}, sibling Sibling) {
	defer close(c.done)
	select {
	case <-c.Done():
	case <-hangup:
		c.wasHungUp = true
	case <-sibling.Done:
	case <-t.ended:
	}
	const killed = 128 + int(syscall.SIGKILL)
	if isClosed(c.Done()) {
		c.status = c.Exit().Code()
		main := sibling.Command.Beside // the kernel kills the command when PID 1 exits
		c.taskEnded = c.status == killed && sibling.Done == nil && main != nil && main.IsExiting()
	} else {
		c.status, c.taskEnded = killed, isClosed(t.ended)
	}
	c.KillTree() // also after an exit: a wrapper that somebody else has killed leaves its process group behind
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
}

func (t *target) stop() {
	t.mu.Lock()
	close(t.ended)
	t.mu.Unlock()
	t.supervisors.Wait()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
