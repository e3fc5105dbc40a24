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
}

// ReservePorts reserves the fixed ports of a job's current class, and releases its earlier ones. cl is nil if the job
// was removed.
func (p *Placer) ReservePorts(job string, cl *Class) {
	r := &p.portReservations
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

// ownerOf returns the job that keeps a class from using a port of an agent, or "".
func (cl *Class) ownerOf(a *agent, port uint32) string {
	if job := cl.checkerOf(a, port); job != "" {
		return job
	}
	if holder := a.portHolders()[port]; holder != "" && (holder != cl.Job || !cl.inherits(a, port)) {
		return holder
	}
	return cl.claimantOf(a, port)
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
		a.holders = map[uint32]string{}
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
func (cl *Class) NeedsPortOf(t *record.Task) bool {
	return slices.ContainsFunc(cl.fixedPorts, func(f fixedPort) bool { return slices.Contains(t.Ports, f.number) })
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
