package model

import (
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// NeighborTask is a task of another framework, reduced to its resources: they are missing from offers, count toward
// their role's share, and are among allocated_resources in GET_AGENTS. It has no container and no status updates, so
// the driver has nothing to do for it. Other queries omit it, and draining does not wait for it.
type NeighborTask struct {
	Agent     string // name, as in AgentSpec
	ID        string // unique on the agent
	Role      string
	Resources []mesos.Resource // as from ParseResources, with their reservations
}

// StartNeighborTask starts a task, and reports whether it did. Like a framework, it can take only resources that Mesos
// could offer to the role now, and so none that are in an outstanding offer.
//
// The task survives restarts of the master and the agent. It runs until EndNeighborTask, or until the agent registers
// with a new ID.
func (m *Model) StartNeighborTask(now time.Time, t NeighborTask) (started bool) {
	m.step(now, func() {
		s := m.slaveOf(t.Agent)
		if s == nil || !s.active || s.host.neighborTasks.has(t.ID) {
			return
		}
		needed := bagOf(t.Resources, "")
		started = s.free.availableTo(t.Role).contains(needed)
		if started {
			b := needed.allocatedTo(t.Role)
			s.host.neighborTasks.set(t.ID, b)
			m.master.addNeighborTask(s, b)
		}
	})
	return started
}

// EndNeighborTask ends a task of StartNeighborTask, unless it has ended already.
func (m *Model) EndNeighborTask(now time.Time, agent, id string) {
	m.step(now, func() {
		h := m.hosts.get(agent)
		if h == nil || !h.neighborTasks.has(id) {
			return
		}
		if s := m.slaveOf(agent); s != nil {
			m.master.removeNeighborTask(s, h.neighborTasks.get(id))
		}
		h.neighborTasks.delete(id)
	})
}

// slaveOf returns the master's state of an agent, or nil if it is not registered.
func (m *Model) slaveOf(name string) *slave {
	h := m.hosts.get(name)
	if h == nil || m.master == nil {
		return nil
	}
	return m.master.slaves.get(h.lastID)
}

func (ma *master) addNeighborTask(s *slave, b bag) {
	s.addUsed(ma.neighbor, b)
	ma.deduct(s, ma.neighbor, b)
}

func (ma *master) removeNeighborTask(s *slave, b bag) {
	s.subUsed(ma.neighbor, b)
	ma.recoverResources(ma.neighbor, s, roleOfBag(b), b, noFilter)
}
