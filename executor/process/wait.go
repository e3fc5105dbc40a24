package process

import (
	"errors"
	"fmt"
	"syscall"
)

// WaitFor reaps children until the one with pid has exited. It is for programs without Children.
func WaitFor(pid int) (Exit, error) {
	for {
		var status syscall.WaitStatus
		reaped, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case reaped == pid:
			return Exit{status}, nil
		case err != nil && !errors.Is(err, syscall.EINTR):
			return Exit{}, fmt.Errorf("wait for process %d: %w", pid, err)
		}
	}
}

// KillOrphans kills the processes that still run below this subreaper, and reports whether there were any.
func KillOrphans() (found bool) {
	if !hasChildren() {
		return false
	}
	below, _ := descendants()
	for _, m := range below {
		found = !m.zombie && syscall.Kill(m.pid, syscall.SIGKILL) == nil || found
	}
	return found
}
