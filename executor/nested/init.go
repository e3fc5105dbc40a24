package nested

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/machinecode"
)

// Verb is the first argument of perigee-executor as a container's init process. The second is the path of a Listener's
// pipe.
const Verb = "keep"

// IsInvocation reports whether these arguments start perigee-executor as a container's init process.
func IsInvocation(args []string) bool { return len(args) == 2 && args[0] == Verb }

// Main must stay on the main thread. An exec from another thread first kills that one, and /proc then shows no
// namespaces for a moment, just when the executor wants to enter them.
func init() {
	if len(os.Args) > 0 && IsInvocation(os.Args[1:]) {
		runtime.LockOSThread()
	}
}

// Main is the init process of a container. The container ends with it, so it returns only if it cannot reach the
// executor.
func Main(args []string) int {
	pipe, err := os.OpenFile(args[1], os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprintln(pipe, os.Getpid())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "find the executor:", err)
		return 1
	}
	if err := execPause(pipe); err != nil {
		fmt.Fprintln(os.Stderr, "this process stays larger than it needs to be:", err)
	}
	for {
		_ = unix.Pause() // the runtime's own signals interrupt it
	}
}

// execPause replaces this process with a minimal program that only pauses, and leaves pipe open. An idle Go program has
// 5 MB of private memory, which would count against the task. execPause returns only on failure.
func execPause(pipe *os.File) error {
	program, err := machinecode.Pause()
	if err != nil {
		return err
	}
	if _, err := unix.FcntlInt(pipe.Fd(), unix.F_SETFD, 0); err != nil { // stays open
		return err
	}
	defer program.Close()
	return unix.Exec(program.Name(), []string{"perigee-executor", Verb}, nil)
}
