// Package docker drives a Docker engine through the docker command, with the arguments and error texts of Apache Mesos.
// It also finds the engine of a developer's machine. The agent decides when containers start and stop.
package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Client names an engine, like mesos-agent's --docker and --docker_socket.
type Client struct {
	Program string `json:"program"`
	Socket  string `json:"socket"`
}

// Command returns a docker command. It ignores the variables that would select another engine or other logins, and a
// terminal's Ctrl-C does not reach it.
func (c Client) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.Program, append([]string{"-H", "unix://" + c.Socket}, args...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "DOCKER_") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = time.Second
	return cmd
}

func output(cmd *exec.Cmd) (string, error) {
	stdout, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("Failed to run '%s': exited with status %d; stderr='%s'",
			strings.Join(cmd.Args, " "), exit.ExitCode(), exit.Stderr)
	}
	return string(bytes.TrimSpace(stdout)), err
}

func (c Client) run(ctx context.Context, args ...string) error {
	_, err := output(c.Command(ctx, args...))
	return err
}

// Pull pulls an image with the logins in the sandbox's .docker/config.json. Without force, an image that the engine
// already has needs neither the registry nor a login.
func (c Client) Pull(ctx context.Context, image, sandbox string, force bool) error {
	if !force {
		if !strings.Contains(path.Base(image), ":") {
			image += ":latest"
		}
		if c.run(ctx, "inspect", image) == nil {
			return nil
		}
	}
	cmd := c.Command(ctx, "pull", image)
	cmd.Env = append(cmd.Env, "HOME="+sandbox)
	_, err := output(cmd)
	return err
}

// CreateEmptyImage creates an image without files, unless the name exists.
func (c Client) CreateEmptyImage(ctx context.Context, name string) error {
	if c.run(ctx, "inspect", "--type=image", name) == nil {
		return nil
	}
	cmd := c.Command(ctx, "import", "-", name)
	cmd.Stdin = bytes.NewReader(make([]byte, 1024)) // an empty tar archive
	_, err := output(cmd)
	return err
}

// CreateNetwork creates a bridge network, unless the name exists.
func (c Client) CreateNetwork(ctx context.Context, name string) error {
	if c.run(ctx, "network", "inspect", name) == nil {
		return nil
	}
	return c.run(ctx, "network", "create", name)
}

// RemoveNetwork removes a network, if it exists.
func (c Client) RemoveNetwork(ctx context.Context, name string) error {
	if c.run(ctx, "network", "inspect", name) != nil {
		return nil
	}
	return c.run(ctx, "network", "rm", name)
}

// State describes a container.
type State struct {
	Pid int // of its first process; 0 unless it runs
	Limits
}

// Inspect returns a container's state, which is zero if the engine does not report it.
func (c Client) Inspect(ctx context.Context, name string) (s State) {
	out, _ := output(c.Command(ctx, "inspect", "--type=container",
		"--format={{.State.Pid}} {{.HostConfig.CpuShares}} {{.HostConfig.Memory}}", name))
	_, _ = fmt.Sscan(out, &s.Pid, &s.CPUShares, &s.Memory)
	return s
}

// Update changes the limits of a running container.
func (c Client) Update(ctx context.Context, name string, l Limits) error {
	// Docker would reject a memory limit above the old one for memory and swap.
	return c.run(ctx, slices.Concat([]string{"update", "--memory-swap=-1"}, l.arguments(), []string{name})...)
}

// Stop sends a container its stop signal, and SIGKILL right after it.
func (c Client) Stop(ctx context.Context, name string) error {
	return c.run(ctx, "stop", "-t", "0", name)
}

// Remove kills and removes a container, if it exists.
func (c Client) Remove(ctx context.Context, name string) error {
	err := c.run(ctx, "rm", "-f", "-v", name)
	if err == nil || strings.Contains(err.Error(), "No such container") ||
		strings.Contains(err.Error(), "is already in progress") {
		return nil
	}
	return err
}
