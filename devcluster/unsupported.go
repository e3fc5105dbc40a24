package devcluster

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/devcluster/model"
)

// This file has the flags that advertise an agent's container features, and the errors for unsupported ones.

// flags returns the agent's flags that clients use.
func (a *agentProcess) flags() []mesos.Flag {
	launcher, isolation := "posix", "posix/cpu,posix/mem"
	var out []mesos.Flag
	if a.options.Volumes {
		launcher, isolation = "linux", "filesystem/linux,volume/host_path,volume/sandbox_path,posix/cpu,posix/mem"
	}
	if a.options.Images {
		providers := "docker"
		out = append(out, mesos.Flag{Name: "image_providers", Value: &providers})
		isolation = "filesystem/linux,docker/runtime,volume/host_path,volume/sandbox_path," +
			"cgroups/cpu,cgroups/cpuset,cgroups/mem"
	}
	containerizers := "mesos"
	if a.options.Docker != nil {
		containerizers = "docker,mesos"
	}
	for _, f := range [][2]string{
		{"containerizers", containerizers},
		{"executor_registration_timeout",
			model.FormatDuration(cmp.Or(a.c.opts.ExecutorRegistrationTimeout, time.Minute))},
		{"ip", a.executorIP()},
		{"isolation", isolation},
		{"launcher", launcher},
		{"sandbox_directory", sandboxInImage},
		{"work_dir", a.dir},
	} {
		out = append(out, mesos.Flag{Name: f[0], Value: &f[1]})
	}
	return out
}

// unsupportedError means that the Mesos containerizer cannot create a container.
type unsupportedError struct{ text string }

func (e *unsupportedError) Error() string { return e.text }

// errContainerizer means that none of the agent's containerizers supports the container's type.
var errContainerizer = errors.New("The provided ContainerInfo is not supported")

// checkSupported returns an error if the agent cannot create the container.
func (a *agentProcess) checkSupported(c *mesos.ContainerInfo) error {
	switch {
	case c == nil:
		return nil
	case a.usesDocker(c):
		return &unsupportedError{"devcluster runs only custom executors in Docker containers"}
	case c.GetType() == mesos.ContainerInfo_DOCKER:
		return errContainerizer
	case len(c.Volumes) > 0 && !a.options.Volumes:
		return &unsupportedError{"Volumes in ContainerInfo is not supported"}
	}
	return nil
}

// noUserError means that the machine does not have the executor's user.
type noUserError struct{ dir, user string }

func (e *noUserError) Error() string {
	return fmt.Sprintf("Failed to create executor directory '%s': Failed to chown directory to '%s': No such user '%s'",
		e.dir, e.user, e.user)
}
