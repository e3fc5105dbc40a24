package core

import (
	"iter"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A new master reports nothing about the tasks of an agent until it reregisters. That briefly applies to all agents
// after every failover, so their tasks keep their state and stay in routing. Their state is only shown as unconfirmed.

// awaitAgents remembers the agents that have not reregistered. The journal records only whether there are any, so
// that standbys know when to forward reads to the leader.
func (m *master) awaitAgents(ids []string) {
	m.mesos.recovered = make(map[string]bool, len(ids)) // readers share the old one
	for _, id := range ids {
		m.mesos.recovered[id] = true
	}
	if awaits := len(ids) > 0; awaits != m.cluster.AwaitsAgents {
		m.editCluster().AwaitsAgents = awaits
	}
}

// Unconfirmed returns those of some tasks that are on agents that have not reregistered. It omits those that are
// already unreachable. Readers do this for one job at a time, since it may apply to all tasks of the cluster.
func (o *Observed) Unconfirmed(tasks iter.Seq[*record.Task]) (unconfirmed []api.UnconfirmedTask) {
	if len(o.Recovered) == 0 {
		return nil
	}
	for t := range tasks {
		if !o.Recovered[t.Agent] || t.State == taskUnreachable || t.State.Terminal() {
			continue
		}
		u := api.UnconfirmedTask{ID: t.Id, Run: t.Run, Host: t.Host}
		if u.Run == "" {
			u.Instance = new(int(t.Instance))
		}
		unconfirmed = append(unconfirmed, u)
	}
	return unconfirmed
}
