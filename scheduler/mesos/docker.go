package mesos

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// containerizerVariable tells the executor that it runs in Docker.
const containerizerVariable = "PERIGEE_CONTAINERIZER"

// executorParameters are the options of `docker run` for every executor.
var executorParameters = []mesos.Parameter{
	// The image's own settings are for the task, and the executor applies them.
	{Key: "user", Value: "0:0"},
	{Key: "workdir", Value: "/"},
	{Key: "stop-signal", Value: "SIGTERM"},
	{Key: "env", Value: "GOMEMLIMIT="},
	// Docker would run the image's HEALTHCHECK with the executor's capabilities.
	{Key: "no-healthcheck", Value: "true"},
	// The executor mounts, creates network namespaces and measures processes. Tasks lose these capabilities.
	// Docker's AppArmor profile and SELinux label deny all mounts.
	{Key: "cap-add", Value: "SYS_ADMIN"},
	{Key: "cap-add", Value: "NET_ADMIN"},
	{Key: "cap-add", Value: "SYS_PTRACE"},
	{Key: "security-opt", Value: "apparmor=unconfined"},
	{Key: "security-opt", Value: "label=disable"},
}

// dockerContainer is imageContainer for the Docker containerizer. The executor is the container's entrypoint.
func (l *launcher) dockerContainer(
	launch *core.Launch, command *mesos.CommandInfo, agent string,
) (*mesos.ContainerInfo, *mesos.CommandInfo) {
	image, shell := pullSource(launch.Spec.Image, launch.Image), false
	docker := &mesos.ContainerInfo_DockerInfo{Image: nameForMesos(image)}
	container := &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: docker}
	login := l.loginURIs(launch.Spec.Job, image)
	if launch.PullOnly {
		docker.Network, docker.Parameters = mesos.ContainerInfo_DockerInfo_NONE.Enum(), pullParameters
		return container, &mesos.CommandInfo{Shell: &shell, URIs: login}
	}
	cmd := withVariable(command, containerizerVariable, string(api.ContainerizerDocker))
	sandbox := l.flags.sandboxOf(agent)
	program := path.Join(sandbox, executorFile)
	if l.user == "root" && l.cache != "" { // Docker creates the directory, as root
		container.Volumes = []mesos.Volume{{HostPath: &l.cache, ContainerPath: cacheMount, Mode: mesos.RW.Enum()}}
		cmd = withVariable(cmd, containerCacheVariable, path.Join(sandbox, cacheMount))
		if cached, ok := strings.CutPrefix(launch.Program, path.Clean(l.cache)); ok {
			program, cmd.URIs = path.Join(sandbox, cacheMount, cached), nil
		}
	}
	container.Volumes = append(container.Volumes, l.checkpointVolumes(agent, launch.Task)...)
	if dir := l.layerDir(launch, agent); dir != "" {
		container.Volumes = append(container.Volumes,
			mesos.Volume{HostPath: &dir, ContainerPath: layerMount, Mode: mesos.RW.Enum()})
	}
	cmd.Shell, cmd.Value, cmd.URIs = &shell, nil, slices.Concat(cmd.URIs, login)
	setDockerNetwork(container, launch)
	docker.Privileged = new(launch.Spec.Privileged)
	docker.Parameters = slices.Concat([]mesos.Parameter{{Key: "entrypoint", Value: program}}, executorParameters,
		privilegeParameters(launch.Spec), ulimitParameters(launch.Spec), volumeParameters(launch.Spec, launch.Image),
		l.persistentParameters(agent, launch.Volumes), l.memoryParameters(launch))
	return container, cmd
}

// memoryParameters turns swap off, by a limit for memory and swap together that equals Mesos's limit for memory.
func (l *launcher) memoryParameters(launch *core.Launch) []mesos.Parameter {
	const minMiB = 32 // of Mesos
	limit := max((launch.Needs.Memory+l.overhead.Memory)/1000, minMiB)
	return []mesos.Parameter{{Key: "memory-swap", Value: fmt.Sprintf("%dm", limit)}}
}

// checkpointMount is where an executor in Docker finds its agent's checkpoint of it, below the sandbox. It needs that
// to survive a restart of the agent: see executor/checkpoint.go.
const checkpointMount = ".perigee-checkpoint"

func (l *launcher) checkpointVolumes(agent, executor string) []mesos.Volume {
	dir := l.executorDir("meta/slaves", agent, executor)
	if dir == "" {
		return nil
	}
	dir = path.Join(dir, "runs/latest")
	return []mesos.Volume{{HostPath: &dir, ContainerPath: checkpointMount, Mode: mesos.RW.Enum()}}
}

// setDockerNetwork sets the container's network. With network: none, the executor needs the agent's, and isolates the
// task itself.
func setDockerNetwork(container *mesos.ContainerInfo, launch *core.Launch) {
	docker := container.Docker
	if !isBridged(launch) {
		docker.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
		return
	}
	docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	if name := launch.Spec.NetworkName; name != "" {
		docker.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
		container.NetworkInfos = []mesos.NetworkInfo{{Name: &name}}
	}
	for _, m := range portMappings(launch) {
		docker.PortMappings = append(docker.PortMappings, mesos.ContainerInfo_DockerInfo_PortMapping(m))
	}
}

func privilegeParameters(spec *api.Spec) (parameters []mesos.Parameter) {
	for _, text := range spec.Capabilities {
		name, _ := api.ParseCapability(text)
		parameters = append(parameters, mesos.Parameter{Key: "cap-add", Value: name})
	}
	for _, device := range spec.Devices {
		parameters = append(parameters, mesos.Parameter{Key: "device", Value: device})
	}
	return parameters
}

// ulimitParameters sets the hard limits that may be above the engine's, since the executor can only lower them. It
// leaves out low ones, which would restrict the executor too.
func ulimitParameters(spec *api.Spec) (parameters []mesos.Parameter) {
	const enoughForExecutor = 4096
	for _, name := range []string{"memlock", "msgqueue", "nofile", "nproc", "sigpending"} {
		hard := cmp.Or(spec.Ulimits[name].Hard, spec.Ulimits[name].Soft)
		if hard != nil && (*hard < 0 || *hard >= enoughForExecutor) {
			parameters = append(parameters, mesos.Parameter{Key: "ulimit", Value: fmt.Sprintf("%s=%d", name, *hard)})
		}
	}
	return parameters
}

// volumeParameters mounts the agent's directories with --mount. Mesos's own volumes become -v, which would create a
// missing directory instead of failing.
//
// Each VOLUME of the image gets an empty tmpfs, which the executor unmounts. Docker would otherwise fill a volume from
// the image, and a symbolic link could make it mount that over the executor.
func volumeParameters(spec *api.Spec, image *api.ImageConfig) (parameters []mesos.Parameter) {
	mounted := map[string]bool{}
	for _, v := range api.InMountOrder(spec.Volumes) {
		if v.Host == "" {
			continue
		}
		mount := bindMount(v.Host, v.Path)
		if v.ReadOnly {
			mount += ",readonly"
		}
		parameters, mounted[v.Path] = append(parameters, mesos.Parameter{Key: "mount", Value: mount}), true
	}
	for _, dir := range image.Volumes {
		if !mounted[dir] {
			parameters = append(parameters, mesos.Parameter{Key: "tmpfs", Value: dir})
		}
	}
	return parameters
}

// persistentParameters mounts persistent volumes in the sandbox, which the Docker containerizer does not do for custom
// executors. The paths are those of getPersistentVolumePath in Mesos's paths.cpp. If one is unknown, the executor misses
// the volume and fails the task.
func (l *launcher) persistentParameters(agent string, volumes []api.AttachedVolume) (parameters []mesos.Parameter) {
	for _, v := range volumes {
		dir := cmp.Or(v.Mount, path.Join("volumes/roles", strings.ReplaceAll(l.role, "/", " "), v.ID))
		if !path.IsAbs(dir) {
			dir = path.Join(l.flags.workDirOf(agent), dir)
		}
		if path.IsAbs(dir) {
			target := path.Join(l.flags.sandboxOf(agent), api.VolumeDir(v.Name))
			parameters = append(parameters, mesos.Parameter{Key: "mount", Value: bindMount(dir, target)})
		}
	}
	return parameters
}

// bindMount returns a value for --mount.
func bindMount(source, target string) string {
	field := func(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` } // CSV
	return "type=bind," + field("source="+source) + "," + field("target="+target)
}

// dockerRunFailed is part of an agent's message if it has the image, but `docker run` failed.
const dockerRunFailed = "Container exited with status"

// explainDockerFailure returns the message for the first update of a task in Docker. Mesos's own says little.
func explainDockerFailure(u core.Update, image string) string {
	switch {
	case u.Source == core.SourceExecutor:
	case u.Reason == "EXECUTOR_REGISTRATION_TIMEOUT" || strings.HasPrefix(u.Message, discardedMessage):
		return "Docker did not start " + stripDigest(image) + " within the agent's --executor_registration_timeout: " +
			"raise that if the image is large, and check that the Docker engine responds and that containers " +
			"reach the agent (" + cmp.Or(u.Message, u.Reason) + ")"
	case strings.Contains(u.Message, dockerRunFailed):
		return u.Message + dockerErrorHint
	case strings.Contains(u.Message, fetchFailed):
		return u.Message + "; for a private image, the agent must also reach the leader at api.public_url"
	}
	return u.Message
}
