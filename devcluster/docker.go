package devcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/docker"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
)

// These are Mesos's DOCKER_INSPECT_DELAY and DOCKER_FORCE_KILL_TIMEOUT. The first is observable: an executor that exits
// before the agent has learned its process ID counts as a failed launch.
const (
	dockerInspectDelay = time.Second
	dockerStopTimeout  = time.Second
)

const containerTerminated = "Container terminated"

// dockerContainer is an executor's container in the Docker containerizer.
type dockerContainer struct {
	agent   *agentProcess
	client  *docker.Client
	launch  model.LaunchContainer // only the ID for a recovered container
	sandbox string

	wanted  context.Context // done when the container is to be destroyed, or the agent has died
	destroy context.CancelFunc

	// The cluster's mutex guards these.
	limits  docker.Limits
	resized chan struct{} // closed when the latest limits apply; nil if they have never changed
}

func dockerName(container string) string { return "mesos-" + container }

func (a *agentProcess) usesDocker(info *mesos.ContainerInfo) bool {
	return a.options.Docker != nil && info != nil && info.GetType() == mesos.ContainerInfo_DOCKER
}

func (a *agentProcess) launchDocker(l model.LaunchContainer) {
	x := &dockerContainer{agent: a, client: a.options.Docker, launch: l, limits: docker.LimitsOf(l.Resources),
		sandbox: a.sandboxDir(l.AgentID, l.Framework.ID.Value, l.Executor.ExecutorID.Value, l.Container)}
	x.supervise(x.run)
}

// supervise calls run in the background, then reports the container's end and removes it.
func (x *dockerContainer) supervise(run func(context.Context) (message string, err error)) {
	a, l, ctx := x.agent, x.launch, x.agent.ctx
	x.wanted, x.destroy = context.WithCancel(ctx)
	a.docker[l.Container] = x
	a.c.work.Go(func() {
		defer x.destroy()
		message, err := run(ctx)
		a.c.do(func(now time.Time) {
			if ctx.Err() == nil {
				delete(a.docker, l.Container)
				x.reportEnd(now, message, err)
			}
		})
		if ctx.Err() != nil {
			return // the container outlives its agent
		}
		if err := a.destroyOrphan(ctx, l.Container); err != nil && ctx.Err() == nil {
			a.c.opts.Logger.Warn("remove container", "agent", a.name, "error", err)
		}
	})
}

func (x *dockerContainer) reportEnd(now time.Time, message string, err error) {
	a, id := x.agent, x.launch.Container
	switch {
	case err == nil:
		a.c.model.DockerContainerEnded(now, a.name, id, message)
	case errors.As(err, new(*noUserError)):
		a.c.model.ExecutorDropped(now, a.name, id, err.Error())
	default:
		a.c.opts.Logger.Info("container failed", "agent", a.name,
			"executor", x.launch.Executor.ExecutorID.Value, "error", err)
		a.c.model.ContainerFailed(now, a.name, id, err.Error(), -1)
	}
}

// run returns Mesos's message when the container has ended, or an error if the launch has failed.
func (x *dockerContainer) run(ctx context.Context) (message string, err error) {
	if err := x.prepare(); err != nil {
		return "", err
	}
	client, err := x.start()
	if err != nil {
		return "", err
	}
	defer client.Close()
	executor, err := x.awaitExecutor(ctx, client)
	if err != nil {
		return "", err
	}
	defer executor.Close()
	a := x.agent
	if err := a.checkpointPid(x.launch, executor.Pid); err != nil {
		return "", err
	}
	a.c.do(func(now time.Time) {
		if ctx.Err() == nil {
			a.c.model.ContainerStarted(now, a.name, x.launch.Container, executor.Pid)
		}
	})
	message = x.awaitExit(ctx, executor)
	awaitClient(ctx, client)
	return message, nil
}

// awaitClient lets the client copy the last output to the sandbox, and the engine free the ports.
func awaitClient(ctx context.Context, client *process.Process) {
	select {
	case <-client.Done():
	case <-time.After(dockerStopTimeout):
	case <-ctx.Done():
	}
}

// prepare creates the sandbox, fetches the URIs and pulls the image.
func (x *dockerContainer) prepare() error {
	const destroyed = "; Abnormal executor termination: unknown container"
	if err := createSandbox(x.sandbox, userOf(x.launch)); err != nil {
		return err
	}
	err := x.agent.fillSandbox(x.wanted, x.launch, x.sandbox)
	if err != nil && x.wanted.Err() != nil {
		return fmt.Errorf("%w"+destroyed, err)
	} else if err != nil {
		return err
	}
	if x.agent.options.PinnedImages {
		x.useLocalName()
	}
	info := x.launch.Executor.Container.Docker
	err = x.client.Pull(x.wanted, info.Image, x.sandbox, info.GetForcePullImage())
	if x.wanted.Err() != nil {
		return errors.New("discarded" + destroyed)
	}
	return err
}

// useLocalName renames the image in a copy of the ExecutorInfo, which the model shares.
func (x *dockerContainer) useLocalName() {
	info := *x.launch.Executor.Container
	info.Docker = new(*info.Docker)
	info.Docker.Image = x.client.LocalName(x.wanted, info.Docker.Image)
	x.launch.Executor = new(*x.launch.Executor)
	x.launch.Executor.Container = &info
}

// start starts `docker run`, which copies the container's output to the sandbox's logs.
func (x *dockerContainer) start() (*process.Process, error) {
	a, l := x.agent, x.launch
	run := docker.Run{Name: dockerName(l.Container), Container: l.Executor.Container,
		Command: a.withOwnCache(l.Executor.Command), Resources: l.Resources, Env: a.dockerEnvironment(l, x.sandbox),
		Sandbox: x.sandbox, MappedSandbox: sandboxInImage}
	if a.bridgeAddr != "" {
		run.PublishIP = a.spec.IP
	}
	if edit := a.c.opts.EditDockerRun; edit != nil {
		if err := edit(x.wanted, l.Executor.GetName(), &run); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(x.createLogs(), a.checkpointEngine(l.Container), a.createRunDir(l)); err != nil {
		return nil, err
	}
	if strings.Contains(x.sandbox, ":") { // a separator in `docker run -v`
		run.Sandbox = filepath.Join(a.stateDir(l.Container), "sandbox")
		if err := os.Symlink(x.sandbox, run.Sandbox); err != nil {
			return nil, err
		}
	}
	args, err := run.Arguments()
	if err != nil {
		return nil, err
	}
	cmd := x.client.Command(x.wanted, args...)
	return process.Start(process.Spec{Path: cmd.Path, Argv: cmd.Args, Env: cmd.Env, Sandbox: x.sandbox,
		StateDir: a.stateDir(l.Container), CPU: a.c.opts.ContainerCost})
}

// createLogs gives the logs to the executor's user, although the client runs as the agent's.
func (x *dockerContainer) createLogs() error {
	owner, err := sandbox.LookupOwner(userOf(x.launch))
	if err != nil {
		return err
	}
	for _, name := range []string{"stdout", "stderr"} {
		log, err := sandbox.OpenLog(x.sandbox, name, owner)
		if err != nil {
			return err
		}
		log.Close()
	}
	return nil
}

// awaitExecutor polls the engine for the container's process. As in Mesos, it waits as long as the engine hangs, even
// if the container is to be destroyed.
func (x *dockerContainer) awaitExecutor(ctx context.Context, client *process.Process) (*process.Foreign, error) {
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-client.Done():
			if status, _ := client.Status(); status != 0 {
				return nil, fmt.Errorf("Container exited with status %d", syscall.WaitStatus(status).ExitStatus())
			}
			return nil, errors.New("Unable to get executor pid after launch")
		case <-time.After(dockerInspectDelay):
		}
		if pid := x.client.Inspect(ctx, dockerName(x.launch.Container)).Pid; pid != 0 {
			if executor, err := process.OpenForeign(pid); err == nil { // else it has exited, and so will the client
				return executor, nil
			}
		}
	}
}

// awaitExit watches the process instead of the client, since a container outlives a crash of its engine.
func (x *dockerContainer) awaitExit(ctx context.Context, executor *process.Foreign) (message string) {
	running, exited := context.WithCancel(ctx)
	x.agent.c.work.Go(func() {
		defer exited()
		_ = executor.Wait(ctx) // fails when the agent dies
	})
	select {
	case <-running.Done():
		return containerTerminated
	case <-x.wanted.Done():
	}
	if ctx.Err() == nil {
		// Without root, only the engine can kill the process.
		defer time.AfterFunc(dockerStopTimeout, func() { _ = executor.Kill() }).Stop()
	}
	if err := x.client.Stop(ctx, dockerName(x.launch.Container)); err != nil && ctx.Err() == nil {
		x.agent.c.opts.Logger.Warn("stop container", "agent", x.agent.name, "error", err)
	}
	<-running.Done()
	return "Container killed"
}

// resize adapts the limits to a new task, and holds back the executor's stream until they apply. As in clusterd,
// the memory limit also shrinks.
func (x *dockerContainer) resize(events *stream) {
	a := x.agent
	limits := docker.LimitsOf(a.c.model.Allocated(a.name, x.launch.Container))
	if limits == x.limits {
		return
	}
	previous, done := x.resized, make(chan struct{})
	x.limits, x.resized = limits, done
	events.holdUntil(done)
	a.c.work.Go(func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		err := x.client.Update(x.wanted, dockerName(x.launch.Container), limits)
		if err != nil && x.wanted.Err() == nil {
			a.c.opts.Logger.Warn("update container's limits", "agent", a.name, "error", err)
		}
	})
}
