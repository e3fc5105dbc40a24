package process

import (
	"log"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// tracer makes PID 1 stop like any other process. The kernel drops the signals that it does not handle, and kills its
// whole namespace when it exits. Looking for a handler would not do: Node.js has one, which raises the signal again.
// So the process is traced while it is being stopped, and held where another process would have ended.
type tracer struct {
	p        *Process
	children *Children
	held     chan struct{} // closed when the process runs no more code, and only keeps its namespace alive
}

// attach starts tracing. Without permission for that, the process stops as it would in Docker.
func (t *tracer) attach() {
	t.whileRunning(func() {
		if errno := t.request(unix.PTRACE_SEIZE, 0); errno != 0 {
			log.Printf("cannot trace process %d, so it ignores signals that it does not handle: %v", t.p.Pid, errno)
		}
	})
}

// release kills a held process.
func (t *tracer) release() {
	t.whileRunning(func() {
		if t.p.exit.status != 0 {
			_ = syscall.Kill(t.p.Pid, syscall.SIGKILL)
		}
	})
}

// whileRunning runs f on the thread that may make ptrace requests, unless the process has exited.
func (t *tracer) whileRunning(f func()) {
	t.children.do(func() {
		if t.children.running[t.p.Pid] == t.p {
			f()
		}
	})
}

// handleStop handles a ptrace-stop. Its requests fail only if the process was killed meanwhile.
func (t *tracer) handleStop(status syscall.WaitStatus) {
	switch event, signal := status>>16, syscall.Signal(status>>8&0xff); {
	case event == unix.PTRACE_EVENT_STOP && signal != syscall.SIGTRAP: // it stays stopped until SIGCONT
		_ = t.request(unix.PTRACE_LISTEN, 0)
	case event != 0:
		_ = t.request(unix.PTRACE_CONT, 0)
	case t.p.exit.status == 0 && t.isFatal(signal):
		t.p.exit.status = syscall.WaitStatus(signal)
		_ = t.request(unix.PTRACE_CONT, int(syscall.SIGSTOP)) // for its other threads
		close(t.held)
	default:
		_ = t.request(unix.PTRACE_CONT, int(signal))
	}
}

// isFatal reports whether a stop signal or a fault would end the process, if it were not a traced PID 1.
func (t *tracer) isFatal(s syscall.Signal) bool {
	fatal := []syscall.Signal{t.p.stopSignal, unix.SIGTERM, unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGFPE}
	harmless := []syscall.Signal{unix.SIGWINCH, unix.SIGCHLD, unix.SIGCONT, unix.SIGURG}
	if !slices.Contains(fatal, s) || slices.Contains(harmless, s) {
		return false
	}
	h := readSignalHandling(t.p.Pid, s)
	return !h.catches && !h.ignores
}

func (t *tracer) request(request, data int) syscall.Errno {
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(t.p.Pid), 0, uintptr(data), 0, 0)
	return errno
}
