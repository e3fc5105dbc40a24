package process

import (
	"slices"
	"syscall"
)

// initNames are the programs that only pass signals on to their child.
var initNames = []string{"perigee-executor", "tini", "tini-static", "dumb-init", "docker-init", "catatonit"}

// SignalHandlers sends a signal to the program of p if that handles it, and reports whether it has. It looks through
// shells and inits for the program, and never signals a process that would die of it, nor the workers of a program.
func (p *Process) SignalHandlers(signal syscall.Signal) bool {
	procs, _ := descendants() // without /proc, no handler is known
	return signalHandlers(p.Pid, signal, procs)
}

func signalHandlers(pid int, signal syscall.Signal, procs []procStat) (isSent bool) {
	h := readSignalHandling(pid, signal)
	// With a trap for EXIT, bash catches every fatal signal, only to exit afterwards.
	isTrapped := h.isShell && h.catches && !readSignalHandling(pid, syscall.SIGVTALRM).catches
	isWrapper := h.isShell && !isTrapped || slices.Contains(initNames, h.name)
	if !isWrapper {
		return (h.catches || h.mayAwait) && syscall.Kill(pid, signal) == nil
	}
	for _, m := range procs {
		if m.parent == pid && signalHandlers(m.pid, signal, procs) {
			isSent = true
		}
	}
	return isSent
}
