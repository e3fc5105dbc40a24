package mesos

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// maxDNSLabel is the length at which Mesos-DNS cuts off a name.
const maxDNSLabel = 63

// discoveryName returns the name of a service in DiscoveryInfo: name.stage.team. Mesos-DNS also serves it with hyphens
// in place of the dots, and that form must be unique too. So the hyphens within team and stage are doubled, and a name
// that is too long ends in a digest after three hyphens, which no other name has in that place.
func discoveryName(job string) string {
	team, stage, name := api.JobKey(job).Split()
	full := name + "." + strings.ReplaceAll(stage+"."+team, "-", "--")
	if len(full) <= maxDNSLabel {
		return full
	}
	digest := fmt.Sprintf("---%.12x", sha256.Sum256([]byte(job)))
	return strings.TrimRight(full[:maxDNSLabel-len(digest)], "-.") + digest
}

// traefikSuffix returns what makes the names of a service's routers and ports unique, given its discoveryName.
func traefikSuffix(name string) string { return "_" + strings.ReplaceAll(name, ".", "-") }

// describe gives a service's task its labels and DiscoveryInfo. docker is nil unless the task runs in Docker.
func (l *launcher) describe(launch *core.Launch, task *mesos.TaskInfo, docker *mesos.ContainerInfo_DockerInfo) {
	spec := launch.Spec
	if spec == nil || spec.Kind != api.KindService {
		return
	}
	name, suffix := discoveryName(spec.Job), ""
	labels, _ := publicLabels(spec, l.mayRoute)
	labels[jobLabel] = spec.Job
	dockerLabels := labels
	if slices.ContainsFunc(slices.Collect(maps.Keys(labels)), isTraefikLabel) {
		suffix = traefikSuffix(name)
		dockerLabels = qualifyTraefikNames(labels, spec.Ports, suffix)
		labels, _ = forMesosProvider(labels, spec)
		labels = qualifyTraefikNames(labels, spec.Ports, suffix)
	}
	if docker != nil {
		docker.Parameters = slices.Concat(docker.Parameters, labelParameters(dockerLabels))
	}
	task.Labels = mesosLabels(labels)
	ports := new(mesos.Ports)
	for i, port := range spec.Ports {
		number := launch.Ports[i]
		if spec.NetworkName != "" && !launch.Docker { // Mesos reports the container's address, not the agent's
			number = spec.ListenPort(port, number)
		}
		for _, protocol := range spec.PortMappings[port].Protocols() {
			ports.Ports = append(ports.Ports, mesos.Port{Number: number, Name: new(port + suffix), Protocol: &protocol})
		}
	}
	task.Discovery = &mesos.DiscoveryInfo{
		Visibility: mesos.FRAMEWORK, Name: &name, Environment: new(api.JobKey(spec.Job).Stage()), Ports: ports,
	}
}

// startsUnlisted reports whether a task waits for a message before it reports TASK_RUNNING; see package listing.
func startsUnlisted(spec *api.Spec) bool { return IsRouted(spec.Kind, spec.Labels) }

// unlistedTasks has the tasks that may be running, although Mesos has them as TASK_STARTING.
type unlistedTasks struct {
	mu  sync.Mutex
	ids map[string]bool
}

// observeUpdate records whether a task is unlisted, and gives the update of such a task its real state. The master's
// own updates have no report, so they show that a task runs only if they have its health.
func (ts *unlistedTasks) observeUpdate(u *core.Update) {
	runs := u.Healthy != nil || u.Report != nil && u.Report.Phase == api.PhaseRun
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if u.State != core.MesosStarting || !runs && u.Source == core.SourceExecutor {
		delete(ts.ids, u.Task)
		return
	}
	if ts.ids == nil {
		ts.ids = map[string]bool{}
	}
	ts.ids[u.Task] = true
	if runs {
		u.State = core.MesosRunning
	}
}

// IsListed reports whether Mesos has a running task as TASK_RUNNING. It assumes so until an update says otherwise.
func (d *Driver) IsListed(task string) bool {
	d.unlisted.mu.Lock()
	defer d.unlisted.mu.Unlock()
	return !d.unlisted.ids[task]
}
