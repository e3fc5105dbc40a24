package process

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// groupPollInterval is the interval at which the rest of a process group is checked after its main process
// has exited, because there is no notification for grandchildren.
const groupPollInterval = 20 * time.Millisecond

// StopSignal returns the signal with which Stop begins.
func (p *Process) StopSignal() syscall.Signal { return cmp.Or(p.stopSignal, syscall.SIGTERM) }

// Stop asks p to exit, and waits until its process group is empty or ctx is done.
//
// In an image or with a Command.StopSignal, the signal is for the program alone, as in Docker: to its workers it may
// mean something else, or be fatal. Otherwise, the whole group gets SIGTERM.
//
// Workers that outlive the program get SIGTERM, since it may be a wrapper that has passed nothing on. In an image, they
// are killed instead if the program has handled the signal and none of them would handle SIGTERM.
func (p *Process) Stop(ctx context.Context) error {
	if p.tracer != nil {
		p.tracer.attach()
		defer func() {
			p.tracer.release()
			select {
			case <-p.done:
			case <-ctx.Done():
			}
		}()
	}
	forTheRest := syscall.SIGTERM
	if p.stopSignal != 0 || p.inImage {
		procs, _ := descendants() // without /proc, only p gets the signal
		recipients, handled := p.signalProgram(p.Pid, procs)
		if !p.awaitExit(ctx, func() bool { return slices.ContainsFunc(recipients, p.isMember) }) {
			return nil
		}
		hasShutDown := p.inImage && p.tracer == nil && (handled || p.Exit().OK())
		if hasShutDown && !p.groupHandles(syscall.SIGTERM) {
			forTheRest = syscall.SIGKILL
		}
	}
	err := p.Signal(forTheRest)
	// The shell of a compound command dies immediately, while its server may still be shutting down.
	p.awaitExit(ctx, p.isGroupAlive)
	return err
}

// awaitExit waits until p has exited and othersRun returns false. It returns false if ctx is done first.
func (p *Process) awaitExit(ctx context.Context, othersRun func() bool) bool {
	var held <-chan struct{}
	if p.tracer != nil {
		held = p.tracer.held
	}
	select {
	case <-held:
	case <-p.done:
	case <-ctx.Done():
		return false
	}
	for othersRun() {
		if retry.Sleep(ctx, groupPollInterval) != nil {
			return false
		}
	}
	return true
}

// groupHandles reports whether another process in p's group would react to a signal with code of its own.
func (p *Process) groupHandles(signal syscall.Signal) bool {
	procs, _ := descendants() // without /proc, none is known
	return slices.ContainsFunc(procs, func(m procStat) bool {
		if !p.isMember(m.pid) {
			return false
		}
		h := readSignalHandling(m.pid, signal)
		return h.catches || h.mayAwait
	})
}

// isMember reports whether another process is running in p's group.
func (p *Process) isMember(pid int) bool {
	m, ok := readProcStat(pid)
	return ok && pid != p.Pid && m.group == p.Pid && !m.zombie
}

// signalProgram sends the stop signal to a process and, since shells pass no signals on, to the commands of a shell.
// Shells and their commands get SIGTERM instead if they do not handle it, or they would ignore it or dump core.
//
// handled means that a program has a handler for the signal. SIGTERM does not count: most runtimes catch it anyway.
func (p *Process) signalProgram(pid int, procs []procStat) (recipients []int, handled bool) {
	h := readSignalHandling(pid, p.StopSignal())
	signal := syscall.SIGTERM
	if h.catches || p.stopSignal == syscall.SIGKILL || !h.isShell && (h.mayAwait || pid == p.Pid) {
		signal = p.StopSignal()
	}
	_ = syscall.Kill(pid, signal) // it may have exited; otherwise SIGKILL follows, and reports errors
	recipients = []int{pid}
	// A shell with a trap stops its commands in its own way, except in a job's command line, whose commands expect the
	// signal. Shells catch SIGINT even without a trap.
	traps := h.catches && signal != syscall.SIGINT
	if !h.isShell || traps && (!p.isShellLine || h.isScript && p.stopSignal != 0) {
		return recipients, h.catches && signal != syscall.SIGTERM
	}
	for _, m := range procs {
		if m.parent == pid && m.group == p.Pid {
			more, ok := p.signalProgram(m.pid, procs)
			recipients, handled = append(recipients, more...), handled || ok
		}
	}
	return recipients, handled
}

// signalHandling describes how a process would react to a signal.
type signalHandling struct {
	name     string // of its program
	isShell  bool
	isScript bool // it is a shell that runs a file, not a command line
	// isSequence means that it is a shell that may run one command after another.
	isSequence bool
	catches    bool // it has a handler
	ignores    bool
	mayAwait   bool // it seems to use signalfd(2) or sigwait(3), as init programs such as tini do
}

func readSignalHandling(pid int, s syscall.Signal) signalHandling {
	read := func(name string) []byte {
		text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + name) // empty if the process has exited
		return text
	}
	status, args := read("status"), strings.Split(string(read("cmdline")), "\x00")
	inMask := func(name string) bool { return isInMask(status, name, s) }
	isShell := slices.Contains([]string{"sh", "ash", "bash", "dash", "ksh", "zsh"}, path.Base(args[0]))
	isLine := len(args) > 2 && args[1] == "-c"
	return signalHandling{
		isSequence: isShell && (!isLine || isSequence(args[2])),
		name:       path.Base(args[0]),
		isShell:    isShell,
		isScript:   isShell && len(args) > 1 && args[1] != "-c",
		catches:    inMask("SigCgt"),
		ignores:    inMask("SigIgn"),
		// The kernel unblocks signals for as long as a thread waits for them.
		mayAwait: inMask("SigBlk") || bytes.Contains(read("wchan"), []byte("sigtimedwait")),
	}
}

// isInMask reports whether a mask in the text of /proc/PID/status has a signal.
func isInMask(status []byte, name string, s syscall.Signal) bool {
	_, rest, _ := bytes.Cut(status, []byte("\n"+name+":\t"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	mask, _ := strconv.ParseUint(string(line), 16, 64)
	return mask&(1<<(s-1)) != 0
}
