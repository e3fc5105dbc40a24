package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// agent is a simulated machine with an agent process and executors, which keep running while the agent is down.
type agent struct {
	w              *world
	name, host, ip string
	rack, zone     string
	aurora         string // value of the attribute "dedicated", if it has that
	total          placement.Amounts
	reserved       placement.Amounts // the part of total that is statically reserved for the further role
	mounts         int
	images         placement.Images

	up                 bool
	unreachable        bool              // the master has marked it unreachable
	hasMissedOperation bool              // that the master has applied
	lastID             string            // its last id from the master, set when it goes down
	records            map[string][]byte // stored by its agent
	executors          map[string]*executorProcess
	exitStatus         map[string]int // wait status of the containers that exited while the agent was down
	inventory          *inventory     // only with volumes, while the state at rest is checked

	brokenUntil time.Time // see breakAgent
	hasFullDisk bool
	neighbor    *neighbor
}

// Properties of every agent.
const (
	agentResources = "cpus:4;mem:4096;disk:10000;ports:[31000-31019]"
	firstPort      = 31000
	agentPorts     = 20
)

var agentTotal = placement.Amounts{CPUs: 4000, Memory: 4096_000, Disk: 10000_000}

var imageSupport = []placement.Support{{Run: true, Bridge: true}, {Run: true, Lacks: "needs CNI"}, {Lacks: "needs flags"}}

func (a *agent) value(attribute string) string {
	switch attribute {
	case "rack":
		return a.rack
	case "zone":
		return a.zone
	case "dedicated":
		return a.aurora
	}
	return a.host
}

// meets reports whether the agent meets all conditions of the form "attribute = value".
func (a *agent) meets(conditions ...string) bool {
	return !slices.ContainsFunc(conditions, func(condition string) bool {
		attribute, value, _ := strings.Cut(condition, " = ")
		return a.value(attribute) != value
	})
}

// runs reports whether the agent has a containerizer for a spec.
func (a *agent) runs(spec *parsedSpec) bool {
	support := a.images.Of(spec.Containerizer)
	return spec.Image == "" || support.Run && (support.Bridge || spec.Network != api.NetworkBridge)
}

// overhead is the resources that an executor needs in addition to its task's.
var overhead = placement.Amounts{CPUs: 10, Memory: 32_000}

func (w *world) addAgent(i int) {
	a := &agent{
		w:          w,
		name:       fmt.Sprintf("a%02d", i),
		rack:       fmt.Sprint("r", i%4),
		host:       fmt.Sprintf("host-a%02d", i),
		ip:         fmt.Sprintf("10.0.%d.%d", 1+i/256, i%256),
		zone:       fmt.Sprint("z", i%2),
		aurora:     w.auroraValue(i),
		total:      agentTotal,
		reserved:   w.reservedOn(i),
		images:     placement.Images{Mesos: imageSupport[i%3], Docker: imageSupport[i/2%3]},
		records:    map[string][]byte{},
		executors:  map[string]*executorProcess{},
		exitStatus: map[string]int{},
	}
	text := resourcesWith(a.reserved)
	if w.has(withGPUs) && i%3 == 1 {
		text, a.total.GPUs = text+";gpus:2", 2000
	}
	resources, err := model.ParseResources(text)
	if err != nil {
		panic(err)
	}
	if w.has(withVolumes) {
		disks := mountDisks(i)
		resources, a.mounts = append(resources, disks...), len(disks)
	}
	text = "rack:" + a.rack + ";zone:" + a.zone
	if a.aurora != "" {
		text += ";dedicated:" + a.aurora
	}
	attributes, err := model.ParseAttributes(text)
	if err != nil {
		panic(err)
	}
	w.model.AddAgent(model.AgentSpec{Name: a.name, Hostname: a.host, IP: a.ip, Port: 5051,
		Resources: resources, Attributes: attributes, Durable: true})
	w.agents = append(w.agents, a)
	w.byName[a.name], w.byHost[a.host] = a, a
	a.start()
}

// start starts the agent process, which recovers its executors.
func (a *agent) start() {
	a.w.trace("agent %s starts", a.name)
	a.up = true
	switch {
	case a.unreachable:
		a.w.cover("agent returns after it was unreachable")
	case a.w.n > 0:
		a.w.cover("agent restarts")
	}
	a.unreachable = false
	if a.neighbor != nil {
		a.neighbor.mayBeGone = true
	}
	a.w.model.StartAgent(a.w.now, a.name, maps.Clone(a.records))
	for _, container := range a.w.model.Containers(a.name) {
		if x := a.executors[container]; x != nil {
			a.w.model.ContainerStarted(a.w.now, a.name, container, x.pid)
			x.after(a.w.rng.IntN(2050), x.subscribe) // the reregistration timeout is 2 s
		} else {
			status, known := a.exitStatus[container]
			if !known {
				status = -1
			}
			a.w.model.ContainerExited(a.w.now, a.name, container, status)
		}
	}
	clear(a.exitStatus)
	known := a.w.model.Containers(a.name)
	for _, id := range a.containerIDs() {
		if !slices.Contains(known, id) {
			a.executors[id].die(9)
		}
	}
}

func (a *agent) stop() {
	a.w.trace("agent %s is killed", a.name)
	a.up = false
	a.lastID = a.w.model.AgentID(a.name)
	a.w.model.StopAgent(a.w.now, a.name)
	for _, id := range a.containerIDs() {
		x := a.executors[id]
		x.stream = 0
		lastSession := x.session
		x.after(15*60_000, func() {
			if x.session == lastSession && x.stream == 0 {
				x.die(0) // the recovery timeout has expired
			}
		})
	}
}

// reboot restarts the machine of a stopped agent. Its executors die, and their exit statuses are lost.
func (a *agent) reboot() {
	a.w.trace("the machine of agent %s restarts", a.name)
	a.w.cover("machine restarts")
	for _, id := range a.containerIDs() {
		x := a.executors[id]
		x.rebooted = !x.ending
		x.die(9)
	}
	clear(a.exitStatus)
}

func (a *agent) containerIDs() []string { return slices.Sorted(maps.Keys(a.executors)) }

func (a *agent) launch(e model.LaunchContainer) {
	w := a.w
	if w.chance(40) && !w.calm && w.uses(withFailingTasks) {
		w.trace("container of %s cannot start", e.Executor.ExecutorID.Value)
		w.cover("container cannot start")
		w.timers.add(w.now.Add(time.Millisecond), func() {
			if a.up {
				w.model.ContainerFailed(w.now, a.name, e.Container, "no space left on device", 0)
			}
		})
		return
	}
	x := &executorProcess{
		a:         a,
		container: e.Container,
		framework: *e.Executor.FrameworkID,
		id:        e.Executor.ExecutorID,
		pid:       w.rng.IntN(30000) + 2,
	}
	a.executors[e.Container] = x
	w.model.ContainerStarted(w.now, a.name, e.Container, x.pid)
	x.after(1+w.rng.IntN(300), x.subscribe)
}

func (a *agent) destroy(container string) {
	if x := a.executors[container]; x != nil {
		x.after(1, func() { x.die(9) })
		return
	}
	if a.up {
		a.w.model.ContainerExited(a.w.now, a.name, container, -1)
	}
}

func (a *agent) deliver(e model.ExecutorEvent) {
	if x := a.executors[e.Container]; x != nil && x.stream == e.Stream {
		x.handle(e.Event)
	}
}

func (a *agent) streamClosed(stream model.StreamID) {
	for _, x := range a.executors {
		if x.stream == stream {
			x.stream = 0
		}
	}
}
