package process

import (
	"slices"
	"strings"
	"syscall"
)

// initNames are the programs that only pass signals on to their child.
var initNames = []string{"perigee-executor", "tini", "tini-static", "dumb-init", "docker-init", "catatonit", "timeout"}

// SignalHandlers sends a signal to the program of p if that handles it, and reports whether it has.
func (p *Process) SignalHandlers(signal syscall.Signal) (isSent bool) {
	for _, pid := range p.handlers(signal) {
		isSent = syscall.Kill(pid, signal) == nil || isSent
	}
	return isSent
}

// Handles reports whether SignalHandlers would send a signal now.
func (p *Process) Handles(signal syscall.Signal) bool { return len(p.handlers(signal)) > 0 }

// handlers looks through inits, and shells with a single command, for the program of p. It returns no process that
// would die of the signal, nor the workers of a program, nor a step of a script, which may be a migration.
func (p *Process) handlers(signal syscall.Signal) []int {
	procs, _ := descendants() // without /proc, no handler is known
	return handlersBelow(p.Pid, signal, procs)
}

func handlersBelow(pid int, signal syscall.Signal, procs []procStat) (pids []int) {
	h := readSignalHandling(pid, signal)
	// With a trap for EXIT, bash catches every fatal signal, only to exit afterwards.
	isTrapped := h.isShell && h.catches && !readSignalHandling(pid, syscall.SIGVTALRM).catches
	isWrapper := h.isShell && !isTrapped || slices.Contains(initNames, h.name)
	if !isWrapper {
		if h.catches || h.mayAwait {
			return []int{pid}
		}
		return nil
	}
	if h.isSequence {
		return nil
	}
	for _, m := range procs {
		if m.parent == pid {
			pids = append(pids, handlersBelow(m.pid, signal, procs)...)
		}
	}
	return pids
}

// commandSeparators make a shell run one command after another.
var commandSeparators = []string{";", "\n", "&&", "||"}

// isSequence reports whether a line for a shell may have more than one command or pipeline.
func isSequence(line string) bool {
	line = strings.TrimSpace(strings.ReplaceAll(line, "\\\n", ""))
	return slices.ContainsFunc(commandSeparators, func(separator string) bool { return strings.Contains(line, separator) })
}
