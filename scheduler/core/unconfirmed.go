package core

import "github.com/perigee-sched/perigee/api"

// A new master reports nothing about the tasks of an agent until it reregisters. That briefly applies to all agents
// after every failover, so their tasks keep their state and stay in routing. Their state is only shown as unconfirmed.

// awaitAgents remembers the agents that have not reregistered. The journal records only whether there are any, so
// that standbys know when to forward reads to the leader.
func (m *master) awaitAgents(ids []string) {
	m.mesos.recovered = make(map[string]bool, len(ids))
	for _, id := range ids {
		m.mesos.recovered[id] = true
	}
	if awaits := len(ids) > 0; awaits != m.cluster.AwaitsAgents {
		m.editCluster().AwaitsAgents = awaits
	}
}

// unconfirmedTasks returns the tasks on agents that have not reregistered, by job. It omits those that are
// already unreachable.
func (m *master) unconfirmedTasks() map[string][]api.UnconfirmedTask {
	if len(m.mesos.recovered) == 0 {
		return nil
	}
	byJob := map[string][]api.UnconfirmedTask{}
	var tasks []*task
	for sc := (taskScan{agents: sortedKeys(m.mesos.recovered)}); !sc.isDone(); {
		tasks = append(tasks, m.scan(&sc, unlimited, func(t *task) bool { return t.rec.State != taskUnreachable })...)
	}
	for _, t := range tasks {
		u := api.UnconfirmedTask{ID: t.rec.Id, Run: t.rec.Run, Host: t.rec.Host}
		if u.Run == "" {
			u.Instance = new(int(t.rec.Instance))
		}
		byJob[t.rec.Job] = append(byJob[t.rec.Job], u)
	}
	return byJob
}
