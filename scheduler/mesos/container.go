package mesos

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// cacheMount is where an executor in an image finds the agent's cache, below its sandbox.
	cacheMount = ".perigee-cache"
	// cacheVariable holds the cache's path on the agent, and containerCacheVariable its path in a container with an
	// image.
	cacheVariable          = "PERIGEE_CACHE"
	containerCacheVariable = "PERIGEE_CACHE_AT"
)

// standardDirs exist on every Linux system. Mesos does not start a container whose volume is missing on the agent. So
// an agent's first executor in an image gets the cache's parent directory if that is one of these, and otherwise the
// root. It creates the cache there, and unmounts the rest.
var standardDirs = []string{"/var/cache", "/var/lib", "/var/tmp", "/tmp", "/opt", "/srv", "/mnt", "/media"}

// imageContainer returns the container and command of an executor in a task's image. Without an image, it returns nil
// and command. Images may have no shell, so the executor is started directly and verifies its own SHA-256.
func (l *launcher) imageContainer(
	launch *core.Launch, command *mesos.CommandInfo, agent string,
) (*mesos.ContainerInfo, *mesos.CommandInfo) {
	if launch.Spec == nil || launch.Spec.Image == "" {
		return nil, command
	}
	if launch.Docker {
		return l.dockerContainer(launch, command, agent)
	}
	sandbox := l.flags.sandboxOf(agent)
	kind, image := mesos.ContainerInfo_MESOS, pullSource(launch.Spec.Image, launch.Image)
	container := &mesos.ContainerInfo{
		Type:  &kind,
		Mesos: &mesos.ContainerInfo_MesosInfo{Image: imageOf(launch.Spec.Job, image, l.logins)},
	}
	if isBridged(launch) {
		name := cmp.Or(launch.Spec.NetworkName, l.cniNetwork)
		container.NetworkInfos = []mesos.NetworkInfo{{Name: &name, PortMappings: portMappings(launch)}}
	}
	for _, v := range api.InMountOrder(launch.Spec.Volumes) {
		if v.Host != "" {
			container.Volumes = append(container.Volumes, hostVolume(v))
		} else if v.IsPersistent() && l.user != "root" {
			container.Volumes = append(container.Volumes, dataVolume(v))
		}
	}
	if dir := l.layerDir(launch, agent); dir != "" && l.user == "root" {
		container.Volumes = append(container.Volumes, hostVolume(api.Volume{Host: dir, Path: layerMount}))
	}
	cmd, shell, program := *command, false, path.Join(sandbox, executorFile)
	if mountDir, cache := l.cacheFor(launch.Program); mountDir != "" {
		cachePath := path.Join(sandbox, cacheMount, strings.TrimPrefix(cache, mountDir))
		container.Volumes = append(container.Volumes, hostVolume(api.Volume{Host: mountDir, Path: cacheMount}))
		cmd = *withVariable(command, containerCacheVariable, cachePath)
		if launch.Program != "" {
			program, cmd.URIs = path.Join(cachePath, strings.TrimPrefix(launch.Program, cache)), nil
		}
	}
	cmd.Shell, cmd.Value, cmd.Arguments = &shell, &program, []string{executorFile}
	return container, &cmd
}

// layerMount is where an executor finds layerDir, below the sandbox: see executor/layer.go.
const layerMount = ".perigee-layer"

// layerDir returns a directory that Mesos cleans but does not serve, or "" if the task needs none.
func (l *launcher) layerDir(launch *core.Launch, agent string) string {
	hasVolumes := launch.Image != nil && len(launch.Image.Volumes) > 0
	hasSecretLayer := launch.Spec.Kind != api.KindService && launch.Spec.HasCredentials()
	if !hasVolumes && !hasSecretLayer {
		return ""
	}
	return l.executorDir("slaves", agent, launch.Task)
}

// executorDir returns an executor's directory in a tree of its agent's --work_dir, or "" if that cannot be mounted.
func (l *launcher) executorDir(tree, agent, executor string) string {
	workDir := l.flags.workDirOf(agent)
	if !path.IsAbs(workDir) || strings.Contains(workDir, ":") { // `docker run -v` takes neither
		return ""
	}
	return path.Join(workDir, tree, agent, "frameworks", l.framework.Value, "executors", executor)
}

// pullSource returns the name under which agents pull an image: that of its copy in the mirror, if there is one.
func pullSource(image string, config *api.ImageConfig) string {
	if config != nil && config.Mirror != "" {
		return config.Mirror
	}
	return image
}

func isBridged(launch *core.Launch) bool {
	return launch.Spec != nil && launch.Spec.NetworkMode() == api.NetworkBridge
}

// portMappings returns a mapping for each port and protocol of a task.
func portMappings(launch *core.Launch) (mappings []mesos.NetworkInfo_PortMapping) {
	for i, name := range launch.Spec.Ports {
		host := launch.Ports[i]
		for _, protocol := range launch.Spec.PortMappings[name].Protocols() {
			mappings = append(mappings, mesos.NetworkInfo_PortMapping{
				HostPort: host, ContainerPort: launch.Spec.ListenPort(name, host), Protocol: &protocol,
			})
		}
	}
	return mappings
}

// taskDefinition returns a task's definition with the fields that the journal omits: the proof with which the executor
// requests the task's secrets, and the pull settings for the images of sidecars and hooks. The executor launches their
// containers.
func (l *launcher) taskDefinition(launch *core.Launch) []byte {
	if launch.Spec == nil {
		return launch.Definition
	}
	extra := struct {
		Key      string              `json:"key,omitempty"`
		Pulls    map[string]api.Pull `json:"pulls,omitempty"`
		Unlisted bool                `json:"unlisted,omitempty"`
	}{Key: launch.Key, Pulls: map[string]api.Pull{}, Unlisted: startsUnlisted(launch.Spec)}
	if l.proof != nil && launch.Key != "" {
		extra.Key = l.proof(launch.Key)
	}
	var images map[string]*api.ImageConfig
	if launch.Image != nil {
		images = launch.Image.Processes
	}
	for _, g := range launch.Spec.Guests() {
		source := pullSource(*g.Image, images[g.Name])
		p := api.Pull{Name: nameForMesos(source)}
		if l.logins != nil {
			p.Login = l.logins(launch.Spec.Job, source)
		}
		extra.Pulls[*g.Image] = p
	}
	if extra.Key == "" && len(extra.Pulls) == 0 && !extra.Unlisted {
		return launch.Definition
	}
	text, err := json.Marshal(extra)
	if err != nil {
		panic(err) // strings
	}
	object := launch.Definition[:len(launch.Definition)-1] // without its closing brace
	return slices.Concat(object, []byte(","), text[1:])
}

// cacheFor returns the directory to mount for the agent's cache, and the cache's path. Both are "" if an executor in an
// image cannot use the cache: it must hide the mount before any job code runs, which requires root. program is the path
// of the agent's cached executor.
func (l *launcher) cacheFor(program string) (mountDir, cache string) {
	if l.user != "root" || l.cache == "" {
		return "", ""
	}
	if cache, _, ok := strings.Cut(program, "/program/"); ok {
		return cache, cache
	}
	if dir := path.Dir(l.cache); dir == l.agentDir || slices.Contains(standardDirs, dir) {
		return dir, l.cache
	}
	return "/", l.cache
}

// imageOf returns an image for Mesos, with the credentials for its registry.
func imageOf(job, image string, logins func(job, image string) []byte) *mesos.Image {
	docker := &mesos.Image_Docker{Name: nameForMesos(image)}
	if logins != nil {
		if login := logins(job, image); login != nil {
			docker.Config = &mesos.Secret{Type: mesos.Secret_VALUE, Value: &mesos.Secret_Value{Data: login}}
		}
	}
	return &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: docker}
}

// nameForMesos strips an image's tag if a digest identifies the image. It also strips docker.io, which Mesos knows by
// another name.
func nameForMesos(image string) string {
	name, digest, pinned := strings.Cut(strings.TrimPrefix(image, "docker.io/"), "@")
	if !pinned {
		return name
	}
	if i := strings.LastIndexByte(name, ':'); i > strings.LastIndexByte(name, '/') {
		name = name[:i]
	}
	return name + "@" + digest
}

func hostVolume(v api.Volume) mesos.Volume {
	mode := mesos.RW
	if v.ReadOnly {
		mode = mesos.RO
	}
	return mesos.Volume{ContainerPath: v.Path, Mode: &mode,
		Source: &mesos.Volume_Source{
			Type: mesos.Volume_Source_HOST_PATH, HostPath: &mesos.Volume_Source_HostPath{Path: v.Host},
		}}
}

// dataVolume has Mesos mount the data of a persistent volume, for an executor that cannot.
func dataVolume(v api.Volume) mesos.Volume {
	return mesos.Volume{ContainerPath: v.Path, Mode: mesos.RW.Enum(), Source: &mesos.Volume_Source{
		Type: mesos.Volume_Source_SANDBOX_PATH,
		SandboxPath: &mesos.Volume_Source_SandboxPath{
			Type: mesos.Volume_Source_SandboxPath_SELF, Path: api.VolumeDataDir(v.Name),
		},
	}}
}
