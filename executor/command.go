package executor

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// invocation is how a job names a program: as a shell line, as an entrypoint, or by leaving it to the image.
type invocation struct {
	line             string
	entrypoint, args []string
}

// command returns the attributes of the task's processes that write to logs, without a program.
func (t *task) command(logs *process.Logs) process.Command {
	common := commonEnvironment(t.sandbox(), t.user, t.config.Environment)
	if t.definition.Image != nil {
		common = t.imageEnvironment(t.definition.Image, t.home, t.container.certificates)
	}
	return process.Command{
		Dir:       t.workDir(),
		Env:       t.environment(common, t.secretsDir),
		User:      t.user,
		Stdout:    logs.Stdout(),
		Stderr:    logs.Stderr(),
		Isolation: t.isolation,
		Limit:     t.limit,
		Container: t.thread,
		Beside:    t.sharedInit,
		InImage:   t.definition.Image != nil,
	}
}

// mainCommand returns the main process: the job's command, or the image's own.
func (t *task) mainCommand() (c process.Command, err error) {
	spec, image := &t.definition.Spec, t.definition.Image
	program := invocation{spec.Command, spec.Entrypoint, spec.Args}
	c = t.command(t.logs)
	c.Name, c.PID1 = api.MainProcess, t.sharedInit == nil || !spec.Init && spec.Command == ""
	c.StopSignal, err = stopSignal(spec.Stop.Signal, image)
	if err != nil {
		return c, err
	}
	if spec.Workdir == "" && image != nil {
		t.chooseDir(&c, image, program)
	}
	err = program.apply(&c, image)
	return c, err
}

// startMain starts the main process, below an init if the job asks for one.
func (t *task) startMain(c process.Command) (*process.Process, error) {
	if t.definition.Spec.Init && c.PID1 && t.isConfined() { // otherwise, the executor is its init
		if err := t.useInit(&c); err != nil {
			return nil, err
		}
	}
	return t.children.Start(c)
}

// beside returns the template for health checks and exec sessions of the process p, which c has started.
func beside(c process.Command, p *process.Process) process.Command {
	c.Name, c.Stdout, c.Stderr, c.Beside, c.PID1 = "", nil, nil, p, false
	return c
}

// argv returns the program and its arguments. image may be nil.
func (i invocation) argv(image *api.ImageConfig, env []string) []string {
	switch {
	case i.line != "":
		return process.Shell(i.line)
	case len(i.entrypoint) > 0 || image == nil:
		image = &api.ImageConfig{Entrypoint: rootfs.Expand(i.entrypoint, env)}
	}
	return image.Argv(rootfs.Expand(i.args, env))
}

// apply makes c run the program, which it looks up in the container of c. image may be nil.
func (i invocation) apply(c *process.Command, image *api.ImageConfig) error {
	c.Args, c.IsShellLine = i.argv(image, c.Env), i.line != ""
	if len(c.Args) == 0 {
		return errors.New("neither the job nor its image has a command")
	}
	return c.Container.Do(func() (err error) {
		c.Path, err = rootfs.LookPath(c.Args[0], c.Dir, c.Env)
		switch {
		case err == nil:
			return nil
		case !c.InImage:
			return fmt.Errorf("the agent %w", err)
		case c.IsShellLine:
			return errNoShell("command")
		}
		return fmt.Errorf("the image %w", err)
	})
}

func errNoShell(field string) error {
	return fmt.Errorf("the image has no /bin/sh, which %s needs: write it as a list, which needs no shell", field)
}

// checkShell fails the task before it starts if a later command needs a shell that the image lacks.
func (t *task) checkShell() error {
	spec := &t.definition.Spec
	switch {
	case unix.Access("/bin/sh", unix.X_OK) == nil:
	case len(spec.Setup) > 0:
		return errors.New("the image has no /bin/sh, which setup needs: use a sidecar with on_exit: next")
	case spec.Health != nil && spec.Health.Command != nil && spec.Health.Command.Command != "":
		return errNoShell("health.command")
	case spec.Ready != nil && spec.Ready.Command != nil && spec.Ready.Command.Command != "":
		return errNoShell("ready.command")
	case slices.ContainsFunc(spec.Sidecars, func(s api.Sidecar) bool { return s.Image == "" && s.Command != "" }):
		return errNoShell("a sidecar's command")
	case slices.ContainsFunc(spec.After, func(h api.Hook) bool { return h.Image == "" && h.Command != "" }):
		return errNoShell("a hook's command")
	}
	return nil
}
