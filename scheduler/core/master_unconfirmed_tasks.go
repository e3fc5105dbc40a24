package core

import (
	"cmp"
	"iter"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A new master reports nothing about the tasks of an agent until it reregisters. That briefly applies to all agents
// after every failover, so their tasks keep their state and stay in routing. Their state is only shown as unconfirmed.
// The same goes for a disconnected agent, which may only be restarting.

// awaitAgents remembers the agents that are not connected. The journal records only whether there are any, so
// that standbys know when to forward reads to the leader.
func (m *master) awaitAgents(list Agents) {
	ids := list.Recovered
	m.mesos.recovered = make(map[string]bool, len(ids)) // readers share the old one
	for _, id := range ids {
		m.mesos.recovered[id] = true
	}
	m.mesos.disconnected = m.disconnectedTasks(list)
	since := make(map[string]int64, len(m.mesos.disconnected))
	for job := range m.mesos.disconnected {
		since[job] = cmp.Or(m.mesos.disconnectedAt[job], m.now)
	}
	m.mesos.disconnectedAt = since
	if awaits := len(ids)+len(m.mesos.disconnected) > 0; awaits != m.cluster.AwaitsAgents {
		m.editCluster().AwaitsAgents = awaits
	}
}

func (m *master) disconnectedTasks(list Agents) map[string]map[string]bool {
	byJob := map[string]map[string]bool{}
	for i := range list.Agents {
		a := &list.Agents[i]
		if !m.placer.IsAbsent(a.ID) {
			continue
		}
		for _, t := range m.placer.TasksOn(a.Host) {
			rec := t.Record()
			if rec.Agent != a.ID {
				continue
			}
			if byJob[rec.Job] == nil {
				byJob[rec.Job] = map[string]bool{}
			}
			byJob[rec.Job][rec.Id] = true
		}
	}
	return byJob
}

// Unconfirmed returns those of a job's tasks that are on agents that are not connected. It omits those that are
// already unreachable. Readers do this for one job at a time, since it may apply to all tasks of the cluster.
func (o *Observed) Unconfirmed(job string, tasks iter.Seq[*record.Task]) (unconfirmed []api.UnconfirmedTask) {
	if len(o.Recovered)+len(o.Disconnected[job]) == 0 {
		return nil
	}
	for t := range tasks {
		if !o.Recovered[t.Agent] && !o.Disconnected[job][t.Id] || t.State == taskUnreachable || t.State.Terminal() {
			continue
		}
		u := api.UnconfirmedTask{ID: t.Id, Run: t.Run, Host: t.Host, Ready: t.Ready}
		if u.Run == "" {
			u.Instance = new(int(t.Instance))
		}
		unconfirmed = append(unconfirmed, u)
	}
	return unconfirmed
}
