package e2e

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

// BoundedCommand prepares a command that is killed when its test ends or runs out of time.
func BoundedCommand(t testing.TB, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), TestTimeout)
	t.Cleanup(cancel)
	c := exec.CommandContext(ctx, name, args...)
	c.WaitDelay = 5 * time.Second // its children may hold its pipes open
	return c
}

// Result is the result of a command.
type Result struct {
	Code           int
	Stdout, Stderr string
}

// CLI runs the command line.
func (w *World) CLI(args ...string) Result {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Ctx, Timeout)
	defer cancel()
	c := exec.CommandContext(ctx, Built.Perigee, args...)
	c.Env = w.environment()
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	err := c.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(w, err)
	}
	require.NoError(w, ctx.Err(), "perigee %v does not end; it wrote:\n%s%s", args, &out, &errs)
	return Result{c.ProcessState.ExitCode(), out.String(), errs.String()}
}

// Must runs a command that must succeed, and returns its output.
func (w *World) Must(args ...string) string {
	w.Helper()
	r := w.CLI(args...)
	require.Zero(w, r.Code, "perigee %v: %s%s", args, r.Stdout, r.Stderr)
	return r.Stdout
}

// StartCommand starts a command that runs until the test ends.
func (w *World) StartCommand(args ...string) *program.Lines {
	w.Helper()
	c := BoundedCommand(w, Built.Perigee, args...)
	c.Env = w.environment()
	out := program.NewLines()
	c.Stdout, c.Stderr = out, out
	require.NoError(w, program.Detach(c))
	ended := make(chan struct{})
	go func() {
		_ = c.Wait() // interrupted at the end
		out.End()
		close(ended)
	}()
	w.Cleanup(func() {
		_ = c.Process.Signal(syscall.SIGINT)
		<-ended
	})
	return out
}

// AwaitLine waits for a line that contains fragment.
func (w *World) AwaitLine(l *program.Lines, fragment string) string {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Ctx, Timeout)
	defer cancel()
	line, err := l.Await(ctx, fragment)
	require.NoError(w, err)
	return line
}

// CLIQuietly runs a command for use in messages.
func (w *World) CLIQuietly(args ...string) string {
	c := BoundedCommand(w, Built.Perigee, args...)
	c.Env = w.environment()
	out, _ := c.CombinedOutput()
	return string(out)
}

func (w *World) environment() []string {
	if w.token == "" {
		return program.Environment(w.URL)
	}
	return append(program.Environment(w.URL), "PERIGEE_TOKEN="+w.token)
}
