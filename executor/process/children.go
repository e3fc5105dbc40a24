package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// Children starts processes and reaps all children of the executor, including orphans that it inherits
// as their subreaper. Nothing else in the program may wait for a child or use os/exec.
type Children struct {
	watcher atomic.Pointer[func([]Sample)]
	work    chan func()
	done    chan struct{} // closed when Run returns

	// Only for the thread of Run.
	null    *os.File
	running map[int]*Process
	meter   *meter
}

// Process is a started child.
type Process struct {
	Pid  int // also its process group
	name string
	done chan struct{}
	exit Exit

	stopSignal           syscall.Signal
	inImage, isShellLine bool
	tracer               *tracer // nil unless it is PID 1
}

// Done returns a channel that is closed when the process has exited and was reaped.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exit returns how the process ended. It must be called only after Done or Kill. A stuck process counts as killed.
func (p *Process) Exit() Exit {
	select {
	case <-p.done:
		return p.exit
	default:
		return Exit{syscall.WaitStatus(syscall.SIGKILL)}
	}
}

// Kill kills the process group, and waits for the process. It returns a *StuckError if that outlasts the timeout.
func (p *Process) Kill(timeout time.Duration) error {
	if err := p.Signal(syscall.SIGKILL); err != nil {
		log.Print(err)
	}
	select {
	case <-p.done:
		return nil
	case <-time.After(timeout):
		return &StuckError{p}
	}
}

// Signal signals the process group. It returns nil if the group no longer exists.
func (p *Process) Signal(s syscall.Signal) error {
	if err := syscall.Kill(-p.Pid, s); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("send %s to process group %d: %w", SignalName(s), p.Pid, err)
	}
	return nil
}

// SignalAlone signals the process without its group, unless it has exited.
func (p *Process) SignalAlone(s syscall.Signal) {
	select {
	case <-p.done:
	default:
		_ = syscall.Kill(p.Pid, s)
	}
}

// NewChildren returns a Children, which can start processes only while Run is running.
func NewChildren() *Children {
	return &Children{work: make(chan func()), done: make(chan struct{}), running: map[int]*Process{}}
}

// Run starts and reaps processes until ctx is done. It does so on a thread of its own. Linux sends a
// child its death signal when the *thread* that forked it exits, so forking on any thread of the Go
// runtime could kill tasks at random.
func (c *Children) Run(ctx context.Context) error {
	return osthread.Run(func() error { return c.run(ctx) })
}

func (c *Children) run(ctx context.Context) error {
	defer close(c.done)
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("become a subreaper: %w", err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", os.DevNull, err)
	}
	defer null.Close()
	sigchld := make(chan os.Signal, 1)
	signal.Notify(sigchld, syscall.SIGCHLD)
	defer signal.Stop(sigchld)
	c.null, c.meter = null, newMeter()
	defer c.meter.next.Stop()
	for {
		select {
		case f := <-c.work:
			f()
		case <-sigchld:
			c.reap()
		case <-c.meter.next.C:
			procs := c.meter.sample()
			if report := c.watcher.Load(); report != nil {
				(*report)(sampleNamed(procs, c.running))
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Start starts a process. It fails after Run has returned.
func (c *Children) Start(command Command) (*Process, error) {
	maxVariable := 32*os.Getpagesize() - 1 // MAX_ARG_STRLEN; the kernel says only "argument list too long"
	for _, variable := range command.Env {
		if len(variable) > maxVariable {
			name, _, _ := strings.Cut(variable, "=")
			return nil, fmt.Errorf("the variable %s has %d bytes with its name, and Linux allows %d: put it in a file",
				name, len(variable), maxVariable)
		}
	}
	p := &Process{
		name: command.Name, done: make(chan struct{}),
		stopSignal: command.StopSignal, inImage: command.InImage, isShellLine: command.IsShellLine,
	}
	if command.PID1 && command.IsConfined() {
		p.tracer = &tracer{p: p, children: c, held: make(chan struct{})}
	}
	err := errors.New("the executor is ending")
	c.do(func() {
		p.Pid, err = command.fork(c.null)
		if err == nil {
			c.running[p.Pid] = p
			c.meter.start()
		}
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// do runs f on the thread of Run, unless that has returned.
func (c *Children) do(f func()) {
	done := make(chan struct{})
	select {
	case c.work <- func() { f(); close(done) }:
		<-done
	case <-c.done:
	}
}

// TakeUsage returns the resource usage since the last call, except that of running processes.
func (c *Children) TakeUsage() (u Usage) {
	c.do(func() {
		c.reap() // SIGCHLD may still be pending
		u = c.meter.take()
	})
	return u
}

// reap reaps all dead children, because one signal may stand for several. Unknown children are inherited
// orphans.
func (c *Children) reap() {
	for {
		var status syscall.WaitStatus
		var rusage syscall.Rusage
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, &rusage)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || pid <= 0 {
			return
		}
		p := c.running[pid]
		if status&0xff == 0x7f { // only a traced process reports that it has stopped
			if p != nil && p.tracer != nil {
				p.tracer.handleStop(status)
			}
			continue
		}
		c.meter.recordExit(&rusage)
		if p != nil {
			delete(c.running, pid)
			p.exit.status = cmp.Or(p.exit.status, status) // see tracer.handleStop
			close(p.done)
		}
	}
}
