package core

import (
	"cmp"
	"maps"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/service"
)

// A new master reports nothing about the tasks of an agent until it reregisters. That briefly applies to all agents
// after every failover, so their tasks keep their state and stay in routing. They are only unconfirmed. The same goes
// for a disconnected agent, which may only be restarting.

// awaitAgents records the agents that a list shows as not connected. Placement must already know the list.
func (m *master) awaitAgents(list Agents) {
	absent := service.AbsentAgents{}
	add := func(id string, contact service.Contact) {
		absent[validText(id)] = service.Absence{Contact: contact, Since: cmp.Or(m.absent[id].Since, m.now)}
	}
	for id := range m.placer.AbsentAgents {
		add(id, service.Disconnected)
	}
	m.mesos.recovered = make(map[string]bool, len(list.Recovered))
	for _, id := range list.Recovered {
		m.mesos.recovered[id] = true
		add(id, service.Recovered)
	}
	if !maps.Equal(absent, m.absent) {
		m.absent = absent
		m.editCluster().AbsentAgents = absent.Records()
	}
}

// confirmAgents records that the disconnected agents of some offers are back, without waiting for the next list. While
// agents reregister with a new master, lists are frequent, and a write for each offer would be too much.
func (m *master) confirmAgents(offers []placement.Offer) {
	before := len(m.absent)
	for i := range offers {
		if id := offers[i].Agent; m.absent[id].Contact == service.Disconnected {
			delete(m.absent, id)
		}
	}
	if len(m.absent) != before {
		m.editCluster().AbsentAgents = m.absent.Records()
	}
}
