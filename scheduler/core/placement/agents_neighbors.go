package placement

import (
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
)

// Neighbors is what other frameworks have on an agent.
type Neighbors struct {
	Used    Amounts  // by their tasks and executors
	Volumes int      // persistent ones
	Roles   []string // that have reservations there, and that the scheduler does not use; sorted
	// IsPartial means that they may have more, which the master does not show.
	IsPartial bool
}

// Remains describes what switching the machine off would take from other frameworks, or returns "". It is the one
// decision whether a machine without Perigee's tasks is empty.
func (n *Neighbors) Remains() string {
	var parts []string
	if n.Used != (Amounts{}) {
		parts = append(parts, "tasks that use "+n.Used.String())
	}
	if n.Volumes > 0 {
		parts = append(parts, english.Count(n.Volumes, "persistent volume"))
	}
	switch {
	case parts != nil:
		return "other frameworks have " + strings.Join(parts, ", and ") + " there"
	case n.IsPartial:
		return "other frameworks may have tasks or volumes there, which Mesos does not show to Perigee"
	}
	return ""
}

// BeginListing notes that the master's list of agents has been requested.
func (p *Placer) BeginListing() { p.listingSince = p.now }

// executorExitTime is how long an executor may be listed after its last task, in ms.
const executorExitTime = 60_000

// syncNeighbors updates what other frameworks have on an agent, from its entry in the master's list. In a role that
// they share with the scheduler, that is whatever its own tasks and executors do not explain.
func (p *Placer) syncNeighbors(a *agent, known *Agent) {
	a.neighbors = known.Neighbors
	a.neighbors.Volumes += p.foreignVolumes(known.Storage)
	excess := known.Allocated.Above(a.used.Minus(a.volumeDisk))
	isSettled := a.changedAt <= p.listingSince && a.starts.inFlight == 0
	mayHaveExecutors := a.lingering > 0 || p.now < a.changedAt+executorExitTime
	switch {
	case mayHaveExecutors && p.isOnlyExecutors(excess):
		excess = Amounts{}
	case !isSettled: // the list may still count tasks that have ended
		excess = excess.Above(a.allocation.released).Above(p.Overhead.Times(int64(a.lingering)))
	}
	if !isSettled { // and it may lack new ones, which would hide those of others
		excess = excess.Max(a.sharedUse.Min(known.Allocated))
	}
	a.sharedUse = excess
	a.neighbors.Used = a.neighbors.Used.Plus(excess)
}

// isOnlyExecutors reports whether some amounts are exactly those of executors without tasks, which linger or exit.
func (p *Placer) isOnlyExecutors(a Amounts) bool {
	return p.Overhead.Memory > 0 && a == p.Overhead.Times(a.Memory/p.Overhead.Memory)
}

// foreignVolumes counts the volumes of other clusters of Perigee.
func (p *Placer) foreignVolumes(s *Storage) (n int) {
	for i := 0; s != nil && i < len(s.Reserved); i++ {
		if r := &s.Reserved[i]; r.Size > 0 && r.Label.Cluster != p.ClusterLabel {
			n++
		}
	}
	return n
}

// knownNeighbors returns the neighbors of an agent, which only the master's list shows.
func (a *agent) knownNeighbors() Neighbors {
	n := a.neighbors
	n.IsPartial = n.IsPartial || !a.registered || !a.listed
	return n
}

// NeighborsOn returns what other frameworks have on a machine.
func (p *Placer) NeighborsOn(host string) Neighbors {
	if a := p.agents[p.AgentOn(host)]; a != nil {
		return a.knownNeighbors()
	}
	return Neighbors{IsPartial: true}
}

// DoubtNeighbors notes that other frameworks may have more on a machine than the last list showed, until the next one.
func (p *Placer) DoubtNeighbors(host string) {
	if a := p.agents[p.AgentOn(host)]; a != nil {
		a.neighbors.IsPartial = true
	}
}
