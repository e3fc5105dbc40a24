package e2e

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// Laptop runs commands in a home directory of its own, without other settings.
type Laptop struct {
	*testing.T
	Home string
}

func (l Laptop) Command(args ...string) *exec.Cmd {
	c := BoundedCommand(l, Built.Perigee, args...)
	c.Dir, c.Env = l.Home, []string{"HOME=" + l.Home}
	return c
}

// Expect runs a command that must exit with code, and returns both of its outputs.
func (l Laptop) Expect(code int, args ...string) string {
	l.Helper()
	c := l.Command(args...)
	out, _ := c.CombinedOutput()
	require.Equal(l, code, c.ProcessState.ExitCode(), "perigee %v: %s", args, out)
	return string(out)
}
