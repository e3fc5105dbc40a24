package guarantees

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
)

const (
	quickPingTimeout = 2 * time.Second
	slowPingTimeout  = 11 * time.Minute // as after a failover of the master
)

// An instance needs one CPU. Every agent also has room for executors and for update.before.
var (
	roomForOne   = must(model.ParseResources("cpus:1.5;mem:4096;disk:10000;ports:[31000-31099]"))
	roomForThree = must(model.ParseResources("cpus:3.5;mem:4096;disk:10000;ports:[31000-31099]"))

	oneZone = must(model.ParseAttributes("zone:a"))
)

// cluster is Mesos with its machines.
type cluster struct {
	mesos     *model.Model
	agents    []*agent
	processes []*process // whose containers exist
	uuids     uint64
	startTask func(*process) // if set, it plays the tasks, as in benchmarks
}

type agent struct {
	breakage
	wasUsed    bool // a task of the service has been placed there
	host       string
	id         string // under which it has last got such a task
	records    map[string][]byte
	hasImage   [maxVersions]bool
	repairedAt time.Time // or added
	isLost     bool
	isDrained  bool
	keepsID    bool // after a power cut
	// isPartitioned means that it is lost, but its processes run. heldBack has what they tell it once it is back.
	isPartitioned bool
	heldBack      []func()
	hold          hold.State
	isTaken       bool // by a production job, which preempts the service
}

func (a *agent) isUsable() bool { return !a.isLost && !a.isDrained && !a.isTaken }

func (c *cluster) newUUID() (id [16]byte) {
	c.uuids++
	binary.BigEndian.PutUint64(id[8:], c.uuids)
	id[6] = 0x40 // version 4
	id[8] = 0x80 // variant 1
	return id
}

func (c *cluster) agent(host string) *agent {
	return c.agents[slices.IndexFunc(c.agents, func(a *agent) bool { return a.host == host })]
}

func (w *world) startCluster() {
	w.mesos = model.New(model.Options{UUID: w.newUUID, Hostname: "master", IP: "10.0.0.1", Port: 5050,
		AllocationInterval: 200 * time.Millisecond, AgentPingTimeout: w.pingTimeout, MaxAgentPingTimeouts: 1,
		HeartbeatInterval: 12 * month})
	w.mesos.StartMaster(w.now, nil)
	for range w.initialAgents() {
		w.addAgent()
	}
}

func (s setting) initialAgents() int {
	const spareAgents = 3
	n := initialInstances
	if s.phase.isBlueGreen {
		n *= 2
	}
	if s.isRoomy && !s.service.isPerAgent {
		n += spareAgents
	}
	return n
}

func (w *world) addAgent() {
	a := &agent{host: fmt.Sprint("host", len(w.agents)), records: map[string][]byte{}, repairedAt: w.now}
	w.agents = append(w.agents, a)
	a.keepsID = w.service.isPinned() || w.replaceAfter != quickReplacement || w.pingTimeout != quickPingTimeout
	spec := model.AgentSpec{Name: a.host, Hostname: a.host, IP: fmt.Sprint("10.0.1.", len(w.agents)), Port: 5051,
		Resources: roomForOne, Attributes: oneZone, Durable: true}
	if w.hasLargeAgents() {
		spec.Resources = roomForThree
	}
	w.mesos.AddAgent(spec)
	w.mesos.StartAgent(w.now, a.host, nil)
}

func (w *world) powerOff(a *agent) {
	if !a.isPartitioned {
		w.mesos.StopAgent(w.now, a.host)
	}
	a.isLost, a.isPartitioned, a.heldBack = true, false, nil
	for _, p := range slices.Clone(w.processes) {
		if p.agent != a {
			continue
		}
		if p.isMigration {
			w.mayFail[p.version] = true
		}
		if p.task != nil {
			w.observeLoss(p.task)
		}
		p.destroy()
	}
	if w.pingTimeout == slowPingTimeout { // the driver's next poll comes first
		w.listAgents()
	}
}

func (w *world) powerOn(a *agent) {
	const unknownStatus = -1
	a.isLost = false
	if !a.keepsID {
		clear(a.records)
	}
	w.mesos.StartAgent(w.now, a.host, maps.Clone(a.records))
	for _, container := range w.mesos.Containers(a.host) {
		w.mesos.ContainerExited(w.now, a.host, container, unknownStatus)
	}
}

func (w *world) performEffects() {
	for effects := w.mesos.Effects(); len(effects) > 0; effects = w.mesos.Effects() {
		for _, e := range effects {
			w.perform(e)
		}
	}
}

func (w *world) perform(effect model.Effect) {
	switch e := effect.(type) {
	case model.SchedulerEvent:
		w.receive(e)
	case model.LaunchContainer:
		w.launchContainer(e)
	case model.ExecutorEvent:
		if p := w.processIn(e.Container); p != nil {
			p.handle(e.Event)
		}
	case model.DestroyContainer:
		if p := w.processIn(e.Container); p != nil {
			p.destroy()
		} else {
			w.mesos.ContainerExited(w.now, e.Agent, e.Container, 0)
		}
	case model.Store:
		w.store(e)
	}
}

func (c *cluster) store(e model.Store) {
	if e.Agent == "" { // the master never restarts
		return
	}
	if records := c.agent(e.Agent).records; e.Value == nil {
		delete(records, e.Key)
	} else {
		records[e.Key] = e.Value
	}
}

func (c *cluster) processIn(container string) *process {
	return find(c.processes, func(p *process) bool { return p.container == container })
}

// find returns the first match, or nil.
func find[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}

func filter[T any](all []T, matches func(T) bool) (some []T) {
	for _, v := range all {
		if matches(v) {
			some = append(some, v)
		}
	}
	return some
}

func count[T any](all []T, matches func(T) bool) (n int) {
	for _, v := range all {
		if matches(v) {
			n++
		}
	}
	return n
}
