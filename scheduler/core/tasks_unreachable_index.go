package core

import "slices"

// unreachableSet indexes the unreachable tasks of services. Placement does not know those that are presumed lost.
type unreachableSet struct {
	byAgent      map[string][]*task
	byAddress    map[hostPort]*task // those that were serving
	presumedLost int
	// lostAgents has when each agent was lost that has not returned, Unix ms. A new leader knows only those with tasks.
	lostAgents map[string]int64
	shutDown   map[string]bool // agents that are known to be down, until the census has lost them
	hasNewLoss bool            // since the last call of updateOutage
	hasReturn  bool            // likewise
	lastFit    classFit
}

type hostPort struct {
	host string
	port uint32
}

func newUnreachableSet() unreachableSet {
	return unreachableSet{byAgent: map[string][]*task{}, byAddress: map[hostPort]*task{},
		lostAgents: map[string]int64{}, shutDown: map[string]bool{}}
}

func (t *task) isUnreachableInstance() bool { return t.rec.State == taskUnreachable && t.run == nil }

func (u *unreachableSet) add(t *task) {
	t.job.unreachable++
	u.byAgent[t.rec.Agent] = append(u.byAgent[t.rec.Agent], t)
	if t.rec.Waits.GetWasServing() {
		for _, port := range t.rec.Ports {
			u.byAddress[hostPort{t.rec.Host, port}] = t
		}
	}
	u.addAgent(t.rec.Agent, t.rec.StateAt)
}

func (u *unreachableSet) remove(t *task) {
	t.job.unreachable--
	if rest := withoutTask(u.byAgent[t.rec.Agent], t); rest != nil {
		u.byAgent[t.rec.Agent] = rest
	} else {
		delete(u.byAgent, t.rec.Agent)
	}
	for _, port := range t.rec.Ports {
		if key := (hostPort{t.rec.Host, port}); u.byAddress[key] == t {
			delete(u.byAddress, key)
		}
	}
}

// addAgent records the loss of an agent. Mesos reports it for each task and for the agent, and the first time counts.
func (u *unreachableSet) addAgent(id string, lostAt int64) {
	if first, isKnown := u.lostAgents[id]; !isKnown || lostAt < first {
		u.lostAgents[id] = lostAt
	}
	u.hasNewLoss = true
}

// removeAgent records a sign of life from an agent, which need not have been lost.
func (u *unreachableSet) removeAgent(id string) {
	if _, wasLost := u.lostAgents[id]; wasLost {
		delete(u.lostAgents, id)
		u.hasReturn = true
	}
}

// withoutTask deletes a task from a list, and returns nil if none is left.
func withoutTask(tasks []*task, t *task) []*task {
	if tasks = slices.DeleteFunc(tasks, func(other *task) bool { return other == t }); len(tasks) > 0 {
		return tasks
	}
	return nil
}

// jobsWithUnreachable returns the services that have unreachable tasks, by key.
func (s *state) jobsWithUnreachable() (jobs []*job) {
	for _, j := range s.jobByKey {
		if j.unreachable > 0 {
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int { return cmpString(a.rec.Key, b.rec.Key) })
	return jobs
}

// unreachableTasks returns those of a service, by instance.
func (j *job) unreachableTasks() (tasks []*task) {
	for i, s := range j.slots {
		tasks = append(tasks, s.presumedLost...)
		if j.summaryOf(uint32(i)).phase != slotChanging {
			continue
		}
		for _, t := range s.live {
			if t.rec.State == taskUnreachable {
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}
