package runbooks

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

const (
	pollInterval = 300 * time.Millisecond
	// recoveryTimeout is far more than any part of the workload should need.
	recoveryTimeout = 90 * time.Second
)

// shell returns the command for a script of an operator on the first scheduler's machine.
func (c *cluster) shell(ctx context.Context, script string) *exec.Cmd {
	perigee, configuration := c.perigee, ""
	if len(c.schedulers) > 0 {
		perigee, configuration = c.schedulers[0].perigee, c.path(c.schedulers[0].name+".yaml")
	}
	variables := []string{"PERIGEE_API=https://" + c.address, "PERIGEE_CA=" + c.path("trusted.pem"),
		"PERIGEE_TOKEN=" + c.token, "PERIGEE_CONFIG=" + configuration,
		"PATH=" + filepath.Dir(perigee) + ":" + os.Getenv("PATH")}
	// They are arguments, since package program replaces the environment of the processes that it starts.
	cmd := exec.CommandContext(ctx, "env", append(variables, "bash", "-eo", "pipefail", "-c", script)...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = c.dir, program.Environment(""), time.Second
	return cmd
}

func (c *cluster) try(script string) (stdout string, err error) {
	ctx, cancel := context.WithTimeout(c.Context(), e2e.Timeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := c.shell(ctx, script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func (c *cluster) must(script string) string {
	c.Helper()
	out, err := c.try(script)
	require.NoError(c, err)
	return out
}

// await repeats a script until it succeeds.
func (c *cluster) await(script string) (out string) {
	c.Helper()
	require.EventuallyWithT(c, func(t *assert.CollectT) {
		var err error
		out, err = c.try(script)
		assert.NoError(t, err)
	}, recoveryTimeout, pollInterval, script)
	return out
}

// background starts a command that may outlast the procedure.
func (c *cluster) background(name, command string) *program.Process {
	return c.spawn(name, c.shell(context.Background(), "exec "+command))
}

func (c *cluster) manual() string {
	var text strings.Builder
	for _, page := range []string{"production.md", "operations.md", "incidents.md", "access.md"} {
		data, err := os.ReadFile("../../docs/operators/" + page)
		require.NoError(c, err)
		text.Write(data)
	}
	return text.String()
}

// documented adapts a command, which the manual must contain, to the test's user and directory.
func (c *cluster) documented(command string) string {
	c.Helper()
	if !strings.Contains(c.manual(), command) {
		c.Fatal("the manual lacks the command:", command)
	}
	return strings.NewReplacer("runuser -u perigee -- ", "", "/var/lib/perigee", c.path("lib"),
		"127.0.0.1:7300", c.schedulers[0].listen).Replace(command)
}

// about is like documented, for a command that the manual writes with JOB or NAME.
func (c *cluster) about(job, command string) string {
	c.Helper()
	return strings.NewReplacer("JOB", job, "NAME", job).Replace(c.documented(command))
}

// follow runs a command of the manual.
func (c *cluster) follow(command string, flags ...string) string {
	c.Helper()
	return c.must(c.documented(command) + " " + strings.Join(flags, " "))
}
