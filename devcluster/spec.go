package devcluster

import (
	"context"
	"os/user"
	"path/filepath"
	"slices"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/image"
	"github.com/perigee-sched/perigee/devcluster/model"
)

// This file builds the process specs of containers: command, file system, environment and user.

// configureExecutor fills in the process spec of an executor.
func (a *agentProcess) configureExecutor(ctx context.Context, s *process.Spec, l model.LaunchContainer) error {
	info := l.Executor.Container
	if l.Task != nil {
		info = l.Task.Container
	}
	if err := a.checkSupported(info); err != nil {
		return err
	}
	img, err := a.provision(ctx, info.GetMesos().GetImage())
	if err != nil {
		return err
	}
	if err := a.attachVolumes(s, l.Volumes, img != nil); err != nil {
		return err
	}
	mounts, err := a.prepareMounts(ctx, info.GetVolumes(), s.Sandbox, "", s.User, img != nil)
	if err != nil {
		return err
	}
	s.Mounts = append(s.Mounts, mounts...)
	if a.options.Images {
		if err := a.createCgroups(l.Container, s.User); err != nil {
			return err
		}
		s.Cgroup = a.processCgroup(l.Container)
	}
	s.Env = a.environment(l, s.Sandbox, img)
	if l.Task != nil {
		if img != nil {
			return &unsupportedError{"devcluster cannot run its default executor in an image"}
		}
		s.CPU *= 2 // Mesos's command executor takes as long to load as the program that starts it
		s.Path, s.Argv = a.c.opts.CommandExecutor[0], a.c.opts.CommandExecutor
		return nil
	}
	a.setImage(s, img, l.Container)
	return setCommand(s, l.Executor.GetCommand(), img)
}

// configureSidecar fills in the process spec of a sidecar, which inherits little from its executor.
func (a *agentProcess) configureSidecar(
	n *nestedContainer, s *process.Spec, command *mesos.CommandInfo, info *mesos.ContainerInfo,
) error {
	if info != nil && !a.options.Volumes {
		info.Volumes = nil // Mesos silently ignores volumes here
	}
	if err := a.checkSupported(info); err != nil {
		return err
	}
	img, err := a.provision(n.ctx, info.GetMesos().GetImage())
	if err != nil {
		return err
	}
	parent := filepath.Dir(filepath.Dir(s.Sandbox))
	s.Mounts, err = a.prepareMounts(n.ctx, info.GetVolumes(), s.Sandbox, parent, s.User, img != nil)
	if err != nil {
		return err
	}
	sandboxPath, env := sandboxAndEnv(img, s.Sandbox)
	s.Env = slices.Concat([]string{"MESOS_SANDBOX=" + sandboxPath}, env, envList(command.GetEnvironment()))
	a.setImage(s, img, filepath.Base(parent))
	return setCommand(s, command, img)
}

// configureSession fills in the process spec of a session, which inherits its executor's file system, working directory
// and environment.
func (a *agentProcess) configureSession(
	s *process.Spec, parent *process.Process, command *mesos.CommandInfo, info *mesos.ContainerInfo,
) error {
	if err := a.checkSupported(info); err != nil {
		return err
	}
	s.Env = append(parent.Env(), envList(command.GetEnvironment())...)
	s.Directory = parent.Directory()
	if !a.options.Volumes {
		s.Sandbox = s.Directory
		return setCommand(s, command, nil)
	}
	var err error
	s.Inside, err = parent.CommandPid()
	if err != nil {
		return err
	}
	return setCommand(s, command, nil)
}

// setCommand sets the command of a container. It defaults to the image's entry point and command.
func setCommand(s *process.Spec, c *mesos.CommandInfo, img *image.Image) error {
	const failed = "Failed to determine the launch command: "
	switch {
	case c.GetShell() && c.GetValue() == "" && img != nil:
		return &unsupportedError{failed + "Shell specified but no command value provided"}
	case c.GetShell():
		s.Shell = c.GetValue()
	case c.GetValue() != "" || img == nil:
		s.Path, s.Argv = c.GetValue(), c.GetArguments()
	default:
		// Arguments replace the image's, but not its entry point.
		argv, prefixLen := slices.Concat(img.Config.Entrypoint, img.Config.Cmd), max(len(img.Config.Entrypoint), 1)
		if len(argv) == 0 {
			return &unsupportedError{failed + "No executable is found"}
		}
		if len(c.GetArguments()) > 0 {
			argv = append(argv[:prefixLen], c.GetArguments()...)
		}
		s.Path, s.Argv = argv[0], argv
	}
	return nil
}

// userOf returns the user that an executor runs as, or "" for this process's user.
func userOf(l model.LaunchContainer) string {
	if u := l.Executor.GetCommand().GetUser(); u != "" {
		return switchedUser(u)
	}
	return switchedUser(l.Framework.User)
}

// switchedUser returns name, or "" if this process already runs as that user or cannot switch users.
func switchedUser(name string) string {
	if self, err := user.Current(); err != nil || self.Username == name || self.Uid != "0" {
		return ""
	}
	return name
}

// environment returns an executor's environment, ending with the variables of its image and then its command. As in
// Mesos, it contains nothing from the agent's own environment.
func (a *agentProcess) environment(l model.LaunchContainer, dir string, img *image.Image) []string {
	sandboxPath, imageEnv := sandboxAndEnv(img, dir)
	env := a.agentEnvironment(l, dir, sandboxPath)
	return slices.Concat(env, imageEnv, envList(a.withOwnCache(l.Executor.GetCommand()).GetEnvironment()))
}

// agentEnvironment returns the variables that the agent sets for an executor with either containerizer.
func (a *agentProcess) agentEnvironment(l model.LaunchContainer, dir, sandboxPath string) []string {
	env := slices.Clone(a.c.opts.ExecutorEnvironment)
	grace := a.c.opts.ExecutorShutdownGracePeriod
	if g := l.Executor.ShutdownGracePeriod; g != nil {
		grace = time.Duration(g.Nanoseconds)
	}
	env = append(env,
		"LIBPROCESS_IP="+a.spec.IP, "LIBPROCESS_PORT=0",
		"MESOS_AGENT_ENDPOINT="+a.addr(),
		"MESOS_DIRECTORY="+dir, "MESOS_SANDBOX="+sandboxPath,
		"MESOS_EXECUTOR_ID="+l.Executor.ExecutorID.Value,
		"MESOS_FRAMEWORK_ID="+l.Framework.ID.Value,
		"MESOS_SLAVE_ID="+l.AgentID,
		"MESOS_SLAVE_PID=slave(1)@"+a.addr(),
		"MESOS_HTTP_COMMAND_EXECUTOR=0",
		"MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD="+model.FormatDuration(grace),
	)
	if l.Framework.GetCheckpoint() {
		env = append(env, "MESOS_CHECKPOINT=1",
			"MESOS_RECOVERY_TIMEOUT="+model.FormatDuration(a.c.opts.RecoveryTimeout),
			"MESOS_SUBSCRIPTION_BACKOFF_MAX="+model.FormatDuration(a.c.opts.ExecutorReregistrationTimeout))
	} else {
		env = append(env, "MESOS_CHECKPOINT=0")
	}
	return env
}

// sandboxAndEnv returns the sandbox's path inside a container, and the environment of its image, if any.
func sandboxAndEnv(img *image.Image, dir string) (sandboxPath string, env []string) {
	if img == nil {
		return dir, nil
	}
	return sandboxInImage, img.Config.Env
}

func envList(e *mesos.Environment) []string {
	var env []string
	for _, v := range e.GetVariables() {
		env = append(env, v.Name+"="+v.GetValue())
	}
	return env
}
