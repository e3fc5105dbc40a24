package nested

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

// Namespace is a container's mount namespace that a thread of the executor has entered. The thread exits when the
// container ends.
type Namespace struct {
	*process.Thread
	init  int      // PID of the container's init process
	alive *os.File // a pipe whose write end that process holds until it exits
}

func enter(pid int, alive *os.File) (*Namespace, error) {
	thread, err := process.NewThread(func() error { return process.JoinNamespaces(pid, "mnt") })
	if err != nil {
		alive.Close()
		return nil, fmt.Errorf("enter it: %w", err)
	}
	go func() {
		_, _ = alive.Read(make([]byte, 1)) // returns when the process has ended
		alive.Close()
		thread.Close()
	}()
	return &Namespace{thread, pid, alive}, nil
}

// Leave kills the container's init process and all processes that were started through Do.
func (ns *Namespace) Leave() {
	ns.Close()
	if _, err := ns.alive.Stat(); err == nil { // still open, so the process is alive and its PID has not been reused
		_ = unix.Kill(ns.init, unix.SIGKILL)
	}
}
