package process

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"
)

// stuckTimeout is how long a command may take to exit after SIGKILL.
const stuckTimeout = time.Second

// StuckError means that a process has outlasted SIGKILL, as one does while it waits for a hung disk.
type StuckError struct{ Process *Process }

func (e *StuckError) Error() string {
	return fmt.Sprintf("its process %d hangs, and cannot be killed", e.Process.Pid)
}

// Output runs a command and returns its exit and the last limit bytes of its combined stdout and stderr.
// If ctx is done first, Output kills the command's process group and returns the cause of ctx, or a *StuckError.
func (c *Children) Output(ctx context.Context, command Command, limit int) (Exit, []byte, error) {
	r, w, err := pipe()
	if err != nil {
		return Exit{}, nil, err
	}
	command.Stdout, command.Stderr = w, w
	p, err := c.Start(command)
	w.Close()
	if err != nil {
		r.Close()
		return Exit{}, nil, err
	}
	tail := make(chan []byte)
	go func() { tail <- readTail(r, limit) }()
	var out []byte
	select {
	case out = <-tail: // the output was closed and read completely
		select {
		case <-p.Done():
		case <-ctx.Done():
		}
	case <-ctx.Done():
	case <-p.Done():
		// Kill its background processes, which may still have the pipe open.
	}
	err = p.Kill(stuckTimeout)
	if out == nil {
		out = drainTail(r, tail)
	}
	r.Close()
	if err != nil {
		return Exit{}, out, err
	}
	if ctx.Err() != nil {
		return p.Exit(), out, context.Cause(ctx)
	}
	return p.Exit(), out, nil
}

// drainTail reads the remaining output after the process group has died. It does not wait for processes
// outside the group that still have the pipe open.
func drainTail(r *os.File, tail <-chan []byte) []byte {
	_ = r.SetReadDeadline(drainDeadline())
	return <-tail
}

func readTail(r *os.File, limit int) []byte {
	tail := []byte{}
	buf := make([]byte, 4<<10)
	for {
		n, err := r.Read(buf)
		tail = append(tail, buf[:n]...)
		if len(tail) > limit {
			tail = append(tail[:0], tail[len(tail)-limit:]...)
		}
		if err != nil {
			return tail
		}
	}
}

// pipe returns a pipe whose read end uses Go's poller instead of blocking a thread, and whose write end
// blocks, as programs expect of their stdout.
func pipe() (r, w *os.File, err error) {
	var fds [2]int
	if err := syscall.Pipe2(fds[:], syscall.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	if err := syscall.SetNonblock(fds[0], true); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), "pipe"), os.NewFile(uintptr(fds[1]), "pipe"), nil
}
