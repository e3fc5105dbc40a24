package docker

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// Limits are the cgroup settings of a container. Zero means none.
type Limits struct {
	CPUShares uint64
	Memory    uint64 // bytes
}

// LimitsOf returns the limits for a container's resources, with Mesos's minimums.
func LimitsOf(resources []mesos.Resource) (l Limits) {
	for _, r := range resources {
		switch r.Name {
		case "cpus":
			l.CPUShares = max(uint64(1024*r.GetScalar().GetValue()), 2)
		case "mem":
			l.Memory = max(uint64(r.GetScalar().GetValue()), 32) << 20
		}
	}
	return l
}

func (l Limits) arguments() (args []string) {
	if l.CPUShares > 0 {
		args = append(args, "--cpu-shares", strconv.FormatUint(l.CPUShares, 10))
	}
	if l.Memory > 0 {
		args = append(args, "--memory", strconv.FormatUint(l.Memory, 10))
	}
	return args
}

// Run describes the container of an executor.
type Run struct {
	Name      string
	Container *mesos.ContainerInfo
	Command   *mesos.CommandInfo
	Resources []mesos.Resource // of the executor and its first task
	Env       []string         // the agent's variables as NAME=value, which override the command's
	// Sandbox is a path on the agent, and MappedSandbox its mount point in the container.
	Sandbox, MappedSandbox string
	// PublishIP is the address of mapped ports. Default: all addresses, as in Mesos.
	PublishIP string
}

// Arguments returns the arguments of `docker run`, or Mesos's error for an invalid container.
func (r Run) Arguments() ([]string, error) {
	args := slices.Concat([]string{"run", "--name", r.Name}, LimitsOf(r.Resources).arguments(), r.environment())
	if r.Container.Docker.GetPrivileged() {
		args = append(args, "--privileged")
	}
	for _, part := range []func() ([]string, error){r.volumes, r.network, r.ports, r.command} {
		more, err := part()
		if err != nil {
			return nil, err
		}
		args = append(args, more...)
	}
	return args, nil
}

// environment relies on Docker to use the last value of a name.
func (r Run) environment() (args []string) {
	for _, v := range r.Command.GetEnvironment().GetVariables() {
		args = append(args, "-e", v.Name+"="+v.GetValue())
	}
	for _, v := range r.Env {
		args = append(args, "-e", v)
	}
	return append(args, "-e", "MESOS_SANDBOX="+r.MappedSandbox, "-e", "MESOS_CONTAINER_NAME="+r.Name,
		"-e", "MESOS_ALLOCATION_ROLE="+r.Resources[0].GetAllocationInfo().GetRole()) // every task has resources
}

func (r Run) volumes() (args []string, err error) {
	for _, v := range r.Container.Volumes {
		source, target := v.GetHostPath(), v.ContainerPath
		switch {
		case v.HostPath == nil && v.Source == nil:
			return nil, errors.New("Host path or volume source is required")
		case v.GetSource().GetType() == mesos.Volume_Source_DOCKER_VOLUME:
			return nil, errors.New("devcluster does not support Docker's volume drivers")
		case v.HostPath == nil:
			continue // Mesos silently ignores all other sources, also HOST_PATH
		case !path.IsAbs(source) && !path.IsAbs(target):
			return nil, fmt.Errorf("Both host_path '%s' and container_path '%s' of a volume are relative",
				source, target)
		case !path.IsAbs(source):
			source = path.Join(r.Sandbox, source)
		case !path.IsAbs(target):
			target = path.Join(r.MappedSandbox, target)
		}
		args = append(args, "-v", source+":"+target+":"+strings.ToLower(v.GetMode().String()))
	}
	return append(args, "-v", r.Sandbox+":"+r.MappedSandbox), nil
}

func (r Run) network() (args []string, err error) {
	name := strings.ToLower(r.Container.Docker.GetNetwork().String())
	if name == "user" {
		switch infos := r.Container.NetworkInfos; {
		case len(infos) == 0:
			return nil, errors.New("No network info found in container info")
		case len(infos) > 1:
			return nil, errors.New("Only a single network can be defined in Docker run")
		case infos[0].Name == nil:
			return nil, errors.New("No network name found in network info")
		}
		name = *r.Container.NetworkInfos[0].Name
	}
	if r.Container.Hostname != nil {
		if name == "host" {
			return nil, errors.New("Unable to set hostname with host network mode")
		}
		args = append(args, "--hostname", *r.Container.Hostname)
	}
	if !r.HasNetworkParameter() {
		args = append(args, "--net", name)
	}
	return args, nil
}

// HasNetworkParameter reports whether a parameter overrides the container's network.
func (r Run) HasNetworkParameter() bool {
	return slices.ContainsFunc(r.Container.Docker.Parameters, func(p mesos.Parameter) bool {
		return p.Key == "net" || p.Key == "network"
	})
}

func (r Run) ports() (args []string, err error) {
	var ranges []mesos.Value_Range
	for _, resource := range r.Resources {
		if resource.Name == "ports" {
			ranges = append(ranges, resource.GetRanges().GetRange()...)
		}
	}
	for _, m := range r.Container.Docker.PortMappings {
		port := uint64(m.HostPort)
		switch network := r.Container.Docker.GetNetwork(); {
		case network != mesos.ContainerInfo_DockerInfo_BRIDGE && network != mesos.ContainerInfo_DockerInfo_USER:
			return nil, errors.New("Port mappings are only supported for bridge and user-defined networks")
		case len(ranges) == 0:
			return nil, errors.New("Port mappings require port resources")
		case !slices.ContainsFunc(ranges, func(x mesos.Value_Range) bool { return x.Begin <= port && port <= x.End }):
			return nil, fmt.Errorf("Port [%d] not included in resources", port)
		}
		mapping := fmt.Sprintf("%d:%d", port, m.ContainerPort)
		if r.PublishIP != "" {
			mapping = r.PublishIP + ":" + mapping
		}
		if m.Protocol != nil {
			mapping += "/" + strings.ToLower(*m.Protocol)
		}
		args = append(args, "-p", mapping)
	}
	return args, nil
}

// command returns the last arguments. Parameters follow all other options, and so override them.
func (r Run) command() (args []string, err error) {
	command := r.Command.GetArguments()
	switch {
	case r.Command.GetShell() && r.Command.Value == nil:
		return nil, errors.New("Shell specified but no command value provided")
	case r.Command.GetShell():
		args, command = []string{"--entrypoint", "/bin/sh"}, []string{"-c", *r.Command.Value}
	case r.Command.Value != nil:
		command = append([]string{*r.Command.Value}, command...)
	}
	for _, p := range r.Container.Docker.Parameters {
		args = append(args, "--"+p.Key+"="+p.Value)
	}
	return slices.Concat(args, []string{r.Container.Docker.Image}, command), nil
}
