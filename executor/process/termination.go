package process

import (
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TerminationSignals are the signals that end the executor.
var TerminationSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT}

// Termination tells whether this process has been sent a termination signal, even if that has not reached any channel
// yet. A signal is first pending in the kernel, then in the handler of some thread, and then in the queue of os/signal.
// The exit of a child that got its signal later can overtake it in each of these places.
type Termination struct {
	received chan os.Signal // never read, so it stays full
}

// WatchTermination starts to watch for termination signals.
func WatchTermination() *Termination {
	t := &Termination{received: make(chan os.Signal, 1)}
	signal.Notify(t.received, TerminationSignals...)
	return t
}

// Close stops watching.
func (t *Termination) Close() { signal.Stop(t.received) }

// WasSignaled reports whether a signal was sent before the call.
func (t *Termination) WasSignaled() bool {
	if len(t.received) > 0 || isTerminationPending() {
		return true
	}
	awaitSignalHandlers()
	flush := make(chan os.Signal, 1)
	signal.Notify(flush, TerminationSignals...)
	signal.Stop(flush) // returns once the queue is empty
	return len(t.received) > 0
}

// isTerminationPending reports whether the kernel holds a termination signal that no thread has taken yet.
func isTerminationPending() bool {
	var wanted, previous, pending unix.Sigset_t
	for _, s := range TerminationSignals {
		wanted.Val[0] |= 1 << (s.(syscall.Signal) - 1)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.PthreadSigmask(unix.SIG_BLOCK, &wanted, &previous) != nil { // sigpending(2) shows only blocked signals
		return false
	}
	const kernelSigsetSize = 8
	_, _, _ = unix.RawSyscall(unix.SYS_RT_SIGPENDING, uintptr(unsafe.Pointer(&pending)), kernelSigsetSize, 0)
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil)
	return pending.Val[0]&wanted.Val[0] != 0
}

const (
	// handlerTimeout bounds the wait for threads that block signals for another reason, such as a slow fork.
	handlerTimeout = 100 * time.Millisecond
	// handlerPollInterval leaves the processor to the thread that is awaited.
	handlerPollInterval = 100 * time.Microsecond
)

// awaitSignalHandlers waits until each thread has been seen outside Go's signal handler, which blocks all signals.
func awaitSignalHandlers() {
	threads, _ := os.ReadDir("/proc/self/task") // without /proc, there is nothing to wait for
	isOutside := func(thread os.DirEntry) bool {
		status, _ := os.ReadFile("/proc/self/task/" + thread.Name() + "/status") // empty if the thread has exited
		return !isInMask(status, "SigBlk", syscall.SIGTERM)
	}
	for deadline := time.Now().Add(handlerTimeout); time.Now().Before(deadline); time.Sleep(handlerPollInterval) {
		if threads = slices.DeleteFunc(threads, isOutside); len(threads) == 0 {
			return
		}
	}
}
