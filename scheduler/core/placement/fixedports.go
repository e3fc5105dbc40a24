package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// fixedPort is a port of the agent that a spec names.
type fixedPort struct {
	index  int // among the spec's ports
	number uint32
}

func fixedPortsOf(spec *api.Spec) (fixed []fixedPort) {
	for i, name := range spec.Ports {
		if number := spec.PortMappings[name].Host; number != 0 {
			fixed = append(fixed, fixedPort{i, uint32(number)})
		}
	}
	return fixed
}

func (cl *Class) hasFixedPort(port fixedPort) bool {
	return slices.ContainsFunc(cl.fixedPorts, func(f fixedPort) bool { return f.number == port.number })
}

// namedPorts returns the numbers of the fixed and the checked ports of a class.
func (cl *Class) namedPorts() []uint32 {
	ports := slices.Clip(cl.checkedPorts)
	for _, f := range cl.fixedPorts {
		if !slices.Contains(ports, f.number) {
			ports = append(ports, f.number)
		}
	}
	return ports
}

func (cl *Class) namesPorts() bool { return len(cl.fixedPorts)+len(cl.checkedPorts) > 0 }

func (cl *Class) namesPort(port uint32) bool {
	return cl.hasFixedPort(fixedPort{number: port}) || slices.Contains(cl.checkedPorts, port)
}

// sharesPortWith reports whether two classes name the same port.
func (cl *Class) sharesPortWith(other *Class) bool {
	return slices.ContainsFunc(cl.fixedPorts, other.hasFixedPort) ||
		cl.Job != other.Job && slices.ContainsFunc(cl.namedPorts(), other.namesPort)
}

// portCounts has a count for each port number. It may be nil.
type portCounts []int32

func (c portCounts) has(port uint32) bool { return int(port) < len(c) && c[port] > 0 }

// portReservations keeps the fixed ports of jobs from being assigned to other tasks, on all agents. Otherwise a job
// could lose its port during a restart. An agent's last ports are assigned anyway, so that no job can block all others.
type portReservations struct {
	byJob  map[string][]fixedPort
	counts portCounts
	// kept has the ports that the tasks of a service have left, by job. Until the service has all its instances again,
	// no other job gets them as fixed ports. A new leader starts without any.
	kept map[string][]keptPort
	// quarantined has the ports of reservations whose jobs have no class, by agent ID.
	quarantined map[string][]quarantinedPort
}

type quarantinedPort struct {
	job        string
	production bool
	number     uint32
}

type keptPort struct {
	agent  *agent
	number uint32
}

// ReservePorts reserves the fixed ports of a job's current class, and releases its earlier ones. cl is nil if the job
// was removed.
func (p *Placer) ReservePorts(job string, cl *Class) {
	r := &p.portReservations
	if len(r.kept[job]) > 0 {
		p.releaseKeptPorts(job, cl)
	}
	for _, f := range r.byJob[job] {
		r.counts[f.number]--
	}
	if cl == nil || len(cl.fixedPorts) == 0 {
		delete(r.byJob, job)
		return
	}
	if r.counts == nil {
		r.byJob, r.counts = map[string][]fixedPort{}, make(portCounts, 1<<16)
	}
	r.byJob[job] = cl.fixedPorts
	for _, f := range cl.fixedPorts {
		r.counts[f.number]++
	}
}

// HoldQuarantinedPorts keeps the fixed ports of a quarantined job's reservation, which needs them after the release.
func (p *Placer) HoldQuarantinedPorts(job string, production bool, agent string, ports []uint32) {
	held := p.portReservations.quarantined
	for _, port := range ports {
		held[agent] = append(held[agent], quarantinedPort{job, production, port})
	}
}

// quarantinedPorts returns the ports of an agent that quarantined jobs keep from a class. Other stages keep none from
// production.
func (cl *Class) quarantinedPorts(a *agent) (ports []quarantinedPort) {
	for _, q := range a.placer.portReservations.quarantined[a.id] {
		if q.production || !cl.Production {
			ports = append(ports, q)
		}
	}
	return ports
}

// vacatePorts releases the ports of a task that has ended, and keeps the named ones for its service.
func (p *Placer) vacatePorts(a *agent, t *record.Task, cl *Class) {
	if !cl.namesPorts() && (a.holders == nil || len(t.Ports) == 0) {
		return
	}
	a.portHolders() // a new leader may not have needed it yet
	a.releasePorts(t)
	p.markFresh(a) // Mesos may have offered the ports before the update
	for _, port := range cl.namedPorts() {
		isClaimed := a.isPreempted() && a.claim.class.Job != cl.Job && a.claim.class.namesPort(port)
		if cl.isService && !cl.isReserved() && !isClaimed && cl.keeperOf(a, port) == nil {
			a.keepers[port] = cl
			p.portReservations.kept[cl.Job] = append(p.portReservations.kept[cl.Job], keptPort{a, port})
		}
	}
}

// releaseKeptPorts releases the kept ports that a job no longer needs.
func (p *Placer) releaseKeptPorts(job string, cl *Class) {
	kept := p.portReservations.kept
	kept[job] = slices.DeleteFunc(kept[job], func(k keptPort) bool {
		if cl != nil && cl.siblings.live < cl.Wanted() && cl.namesPort(k.number) {
			return false
		}
		if keeper := k.agent.keepers[k.number]; keeper != nil && keeper.Job == job {
			delete(k.agent.keepers, k.number)
		}
		p.markFresh(k.agent)
		p.WantsOffers = p.WantsOffers || p.Queued() > 0
		return true
	})
	if len(kept[job]) == 0 {
		delete(kept, job)
	}
}

// keeperOf returns the service that keeps a port of an agent, or nil. Other stages keep none from production.
func (cl *Class) keeperOf(a *agent, port uint32) *Class {
	if keeper := a.keepers[port]; keeper != nil && (keeper.Production || !cl.Production) {
		return keeper
	}
	return nil
}

// ownerOf returns the job that keeps a class from using a port of an agent, or "".
func (cl *Class) ownerOf(a *agent, port uint32) string {
	if job := cl.checkerOf(a, port); job != "" {
		return job
	}
	if holder := a.portHolders()[port]; holder != "" && (holder != cl.Job || !cl.inherits(a, port)) {
		return holder
	}
	for _, r := range a.reservations() {
		switch {
		case !slices.Contains(r.At.Ports, port), a.cleared != nil && r.yieldsTo(cl, a):
		case cl.replaces(r, a):
			return ""
		default:
			return r.At.Job
		}
	}
	for _, q := range cl.quarantinedPorts(a) {
		if q.number == port {
			return q.job
		}
	}
	if keeper := cl.keeperOf(a, port); keeper != nil && keeper.Job != cl.Job {
		return keeper.Job
	}
	return ""
}

// replaces reports whether a reservation on an agent belongs to the instance that a class is being placed for.
func (cl *Class) replaces(r *ReservedInstance, a *agent) bool {
	return cl.binding != nil && r.isOf(cl.Job, cl.binding.Instance) || r == a.placer.stopping
}

// inherits reports whether the task of its own job that has a port is the one that a bound class replaces.
func (cl *Class) inherits(a *agent, port uint32) bool {
	return cl.binding != nil && !slices.ContainsFunc(a.residents, func(r resident) bool {
		t := r.task.Record()
		return t.Instance != cl.binding.Instance && slices.Contains(t.Ports, port)
	})
}

// portHolders returns the job that uses each port of an agent. Only clusters with fixed ports pay for this index.
func (a *agent) portHolders() map[uint32]string {
	if a.holders == nil {
		a.holders, a.keepers = map[uint32]string{}, map[uint32]*Class{}
		for i := range a.residents {
			a.holdPorts(a.residents[i].task.Record())
		}
	}
	return a.holders
}

func (a *agent) holdPorts(t *record.Task) {
	if a.holders == nil {
		return
	}
	for _, port := range t.Ports {
		a.holders[port] = t.Job
	}
}

func (a *agent) releasePorts(t *record.Task) {
	for _, port := range t.Ports {
		delete(a.holders, port)
	}
}

// assumePortsFree adds the ports of a task to the offers of a copy of its agent.
func (a *agent) assumePortsFree(t *record.Task) {
	a.nports, a.usedPorts = a.nports+len(t.Ports), a.usedPorts-len(t.Ports)
	a.holders, a.ports = maps.Clone(a.portHolders()), slices.Clip(a.ports)
	a.releasePorts(t)
	for _, port := range t.Ports {
		a.ports = append(a.ports, PortRange{port, port})
	}
}

// neverOffers reports whether a port is known to be outside an agent's resources.
func (a *agent) neverOffers(port uint32) bool {
	return len(a.totalPorts) > 0 && rangeOf(a.totalPorts, port) < 0
}

// conflictsOnPort reports whether no offer of an agent will have the fixed ports of a class, or another job has a port
// that it checks.
func (cl *Class) conflictsOnPort(a *agent) bool {
	return slices.ContainsFunc(cl.fixedPorts, func(f fixedPort) bool {
		return a.neverOffers(f.number) || cl.ownerOf(a, f.number) != ""
	}) || slices.ContainsFunc(cl.checkedPorts, func(port uint32) bool { return cl.rivalFor(a, port) != "" })
}

// NeedsPortOf reports whether a task has one of the fixed ports of a class.
func (cl *Class) NeedsPortOf(t Task) bool {
	ports := t.Record().Ports
	return slices.ContainsFunc(cl.fixedPorts, func(f fixedPort) bool { return slices.Contains(ports, f.number) })
}

// missesPortInOffers reports whether an agent's offers lack a fixed port of a class.
func (cl *Class) missesPortInOffers(a *agent) bool {
	return cl.ports > 0 &&
		slices.ContainsFunc(cl.fixedPorts, func(f fixedPort) bool { return rangeOf(a.ports, f.number) < 0 })
}

func (cl *Class) fixedPortText() string {
	var numbers []string
	for _, port := range cl.namedPorts() {
		numbers = append(numbers, fmt.Sprint(port))
	}
	return "needs port " + strings.Join(numbers, " and ")
}

// portProblem returns why an agent does not offer a fixed port. It names only jobs that the same people may see.
func (cl *Class) portProblem(a *agent) string {
	for _, f := range cl.fixedPorts {
		switch holder := cl.ownerOf(a, f.number); {
		case a.neverOffers(f.number):
			return fmt.Sprintf("needs %d among the ports in its --resources", f.number)
		case holder == "":
		case holder == cl.Job:
			return fmt.Sprintf("has assigned %d to another task of this job", f.number)
		default:
			return fmt.Sprintf("has assigned %d to %s", f.number, cl.nameOf(holder))
		}
	}
	for _, port := range cl.checkedPorts {
		if rival := cl.rivalFor(a, port); rival != "" {
			return fmt.Sprintf("has assigned %d to %s, which would answer this job's checks", port, cl.nameOf(rival))
		}
	}
	return "does not offer it: another framework has it, or a container that is stopping"
}
