package model

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/maintenance"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

// master is one run of the master's process.
type master struct {
	m       *Model
	id      string
	info    mesos.MasterInfo
	started time.Time

	nextFramework, nextAgent, nextOffer int

	frameworks *ordered[string, *framework]
	completed  *ordered[string, *framework] // the last maxCompleted

	slaves      *ordered[string, *slave]           // registered agents by id
	recovered   *ordered[string, *mesos.AgentInfo] // in the registry, not reregistered yet
	unreachable *ordered[string, *unreachableAgent]
	gone        map[string]bool
	draining    map[string]*mesos.DrainInfo
	deactivated map[string]bool

	offers        map[string]*offer
	inverseOffers map[string]*inverseOffer

	machines *ordered[machineID, *machine]
	schedule maintenance.Schedule

	schedulers map[StreamID]*framework
	operators  *ordered[StreamID, *operatorStream]

	alloc    allocator
	neighbor *framework // owns the resources of NeighborTasks; not among frameworks
}

// unreachableAgent is an agent that the master has marked unreachable.
type unreachableAgent struct {
	info *mesos.AgentInfo
	at   time.Time
}

const (
	maxCompleted      = 50   // removed frameworks to remember
	maxCompletedTasks = 1000 // completed tasks to remember per framework; also unreachable ones
)

// StartMaster starts the master's process with the records of its previous run, or none the first time. Running agents
// register with it immediately.
func (m *Model) StartMaster(now time.Time, registry map[string][]byte) {
	m.step(now, func() {
		if m.master != nil {
			return
		}
		info := m.elected
		if info.ID == "" {
			info = m.NewMaster(m.opts.Hostname, m.opts.IP, m.opts.Port)
		}
		ma := &master{
			m: m, id: info.ID, info: info, started: m.now,
			frameworks:    newOrdered[string, *framework](),
			completed:     newOrdered[string, *framework](),
			slaves:        newOrdered[string, *slave](),
			recovered:     newOrdered[string, *mesos.AgentInfo](),
			unreachable:   newOrdered[string, *unreachableAgent](),
			gone:          map[string]bool{},
			draining:      map[string]*mesos.DrainInfo{},
			deactivated:   map[string]bool{},
			offers:        map[string]*offer{},
			inverseOffers: map[string]*inverseOffer{},
			machines:      newOrdered[machineID, *machine](),
			schedulers:    map[StreamID]*framework{},
			operators:     newOrdered[StreamID, *operatorStream](),
			neighbor:      &framework{id: "neighbor"},
		}
		ma.alloc.init(ma)
		m.master = ma
		ma.recover(registry)
		for _, h := range m.hosts.all() {
			if h.agent != nil {
				h.agent.masterDetected()
			}
		}
	})
}

// NewMaster returns the MasterInfo of a candidate master.
func (m *Model) NewMaster(hostname, ip string, portNum int) mesos.MasterInfo {
	port, version := uint32(portNum), Version
	pid := fmt.Sprintf("master@%s:%d", ip, portNum)
	info := mesos.MasterInfo{
		ID: m.uuid(), Port: &port, PID: &pid, Hostname: &hostname, Version: &version,
		Address: &mesos.Address{Hostname: &hostname, IP: &ip, Port: int32(portNum)},
		Capabilities: []mesos.MasterInfo_Capability{
			{Type: mesos.MasterInfo_Capability_AGENT_UPDATE},
			{Type: mesos.MasterInfo_Capability_AGENT_DRAINING},
			{Type: capabilityQuotaV2},
		},
	}
	if isIPv4(ip) {
		bytes := netip.MustParseAddr(ip).Unmap().As4()
		info.IP = binary.LittleEndian.Uint32(bytes[:]) // network byte order, read as a little-endian integer
	}
	return info
}

// Elect sets the master that the next StartMaster starts. By default, StartMaster generates one from
// Options.
func (m *Model) Elect(info mesos.MasterInfo) { m.elected = info }

// capabilityQuotaV2 is missing in mesos-go.
const capabilityQuotaV2 mesos.MasterInfo_Capability_Type = 3

// StopMaster kills the master's process: all its streams break, and it loses all state except the
// registry.
func (m *Model) StopMaster(now time.Time) {
	m.step(now, func() {
		if m.master == nil {
			return
		}
		m.master.stopTimers()
		m.master = nil
		m.inbox = m.inbox[:0]
		for _, h := range m.hosts.all() {
			if h.agent != nil {
				h.agent.masterLost()
			}
		}
	})
}

// stopTimers stops the timers of a stopped master.
func (ma *master) stopTimers() {
	for _, f := range ma.frameworks.all() {
		ma.m.stop(f.heartbeat)
		ma.m.stop(f.failover)
	}
	for _, s := range ma.slaves.all() {
		ma.m.stop(s.ping)
	}
	for _, o := range ma.operators.all() {
		ma.m.stop(o.heartbeat)
	}
}

// isAlive reports whether this process is still the master. Timers may fire after its death.
func (ma *master) isAlive() bool { return ma.m.master == ma }

func (ma *master) newOfferID() string {
	ma.nextOffer++
	return fmt.Sprintf("%s-O%d", ma.id, ma.nextOffer-1)
}

// Call handles all scheduler calls except SUBSCRIBE. stream is the value of the Mesos-Stream-Id header,
// or "" without one.
func (m *Model) Call(now time.Time, stream string, c *scheduler.Call) (resp Response) {
	m.step(now, func() { resp = m.call(stream, c) })
	return resp
}

func (m *Model) call(stream string, c *scheduler.Call) Response {
	ma := m.master
	if ma == nil {
		return reject(503, "No master")
	}
	if err := ValidateScheduler(c); err != nil {
		return badRequest("Failed to validate scheduler::Call: %v", err)
	}
	f := ma.frameworks.get(c.FrameworkID.GetValue())
	switch {
	case f == nil:
		return badRequest("Framework cannot be found")
	case f.state != connected:
		return reject(403, "Framework is not subscribed")
	case stream == "":
		return badRequest("All non-subscribe calls should include the 'Mesos-Stream-Id' header")
	case stream != f.streamUUID:
		return badRequest("The stream ID '%s' included in this request didn't match the stream ID currently "+
			"associated with framework ID %s", stream, f.id)
	}
	return ma.handle(f, c)
}

func (ma *master) handle(f *framework, c *scheduler.Call) Response {
	switch c.Type {
	case scheduler.Call_TEARDOWN:
		ma.removeFramework(f)
	case scheduler.Call_ACCEPT:
		ma.accept(f, c.Accept)
	case scheduler.Call_DECLINE:
		for _, id := range c.Decline.OfferIDs {
			if o := ma.offers[id.Value]; o != nil && o.framework == f {
				ma.discardOffer(o, filterDurationOf(c.Decline.Filters))
			}
		}
	case scheduler.Call_ACCEPT_INVERSE_OFFERS:
		ma.handleInverseOfferResponse(f, c.AcceptInverseOffers.InverseOfferIDs, c.AcceptInverseOffers.Filters, true)
	case scheduler.Call_DECLINE_INVERSE_OFFERS:
		ma.handleInverseOfferResponse(f, c.DeclineInverseOffers.InverseOfferIDs, c.DeclineInverseOffers.Filters, false)
	case scheduler.Call_REVIVE:
		ma.revive(f, c.Revive.GetRoles())
	case scheduler.Call_SUPPRESS:
		ma.suppress(f, c.Suppress.GetRoles())
	case scheduler.Call_KILL:
		ma.kill(f, c.Kill)
	case scheduler.Call_SHUTDOWN:
		ma.shutdownExecutor(f, c.Shutdown)
	case scheduler.Call_ACKNOWLEDGE:
		ma.acknowledge(f, c.Acknowledge)
	case scheduler.Call_RECONCILE:
		ma.reconcile(f, c.Reconcile)
	case scheduler.Call_MESSAGE:
		ma.forwardMessage(f, c.Message)
	case scheduler.Call_UPDATE_FRAMEWORK:
		return ma.updateFramework(f, c.UpdateFramework)
	case scheduler.Call_SUBSCRIBE:
		return badRequest("Subscribe calls should not include the 'Mesos-Stream-Id' header")
	}
	// REQUEST and calls about operations are accepted and ignored.
	return accepted()
}

// machineID identifies a machine in maintenance calls. The hostname is in lower case, because Mesos
// ignores case here.
type machineID struct{ hostname, ip string }

func machineOf(id *mesos.MachineID) machineID {
	return machineID{strings.ToLower(id.GetHostname()), id.GetIP()}
}
