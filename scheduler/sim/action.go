package sim

import (
	"slices"
	"time"
)

// Choice is one step: its number, which determines all of its random choices, and its action.
type Choice struct {
	Step   int
	Action string
}

// action is a weighted choice for a simulation step, or for a user.
type action struct {
	name    string
	feature Feature
	weight  int
	do      func(*world)
}

var actions = []action{
	{"receive", always, 3100, func(w *world) { w.anyScheduler((*schedulerProcess).receive) }},
	{"progress", always, 2500, func(w *world) { w.anyScheduler((*schedulerProcess).progress) }},
	{"advance", always, 2755, (*world).advance},
	{"user", always, 900, func(w *world) { w.users.act() }},
	{"lull", "lulls", 100, (*world).lull},

	{"scheduler-dies", "scheduler-faults", 80, (*world).crashScheduler},
	{"scheduler-stands-still", "scheduler-faults", 40, func(w *world) { w.freezeScheduler(false) }},
	{"machine-suspended", "scheduler-faults", 10, func(w *world) { w.freezeScheduler(true) }},
	{"hand-over", "scheduler-faults", 20, (*world).handOver},
	{"journal-cut-off", "journal-faults", 40, (*world).partitionJournal},
	{"answers-lost", "journal-faults", 60, func(w *world) { w.responsesToLose += 1 + w.rng.IntN(3) }},
	{"clock-jumps", "clock-faults", 40, (*world).skewClock},
	{"disconnect", "master-faults", 50, (*world).disconnect},
	{"mesos-cut-off", "master-faults", 15, (*world).partitionMesos},
	{"agent-stops", "agent-faults", 100, (*world).stopAgents},
	{"machine-restarts", "agent-faults", 20, (*world).rebootMachine},
	{"rack-lost", "agent-faults", 10, (*world).stopRack},
	{"agent-breaks", "broken-agents", 30, (*world).breakAgent},
	{"master-cut-off", "agent-faults", 5, (*world).cutOffMaster},
	{"executor-dies", "executor-faults", 70, (*world).killExecutor},
	{"master-dies", "master-faults", 20, (*world).stopMaster},
	{"agent-deactivated", "mesos-drains", 15, (*world).deactivate},
	{"agent-drained", "mesos-drains", 30, (*world).drain},
	{"agent-gone", "lost-agents", 5, (*world).markGone},
	{"agent-lost-with-master", "lost-agents", 5, (*world).loseWithMaster},
	{"agent-loses-id", "lost-agents", 25, (*world).resetAgent},
	{"maintenance", "maintenance", 20, (*world).toggleMaintenance},
	{"agent-reactivated", "mesos-drains", 15, (*world).reactivateAll},
	{"user-holds-agent", "holds", 120, func(w *world) { w.users.holdAgent() }},
	{"role-forbidden", withRoles, 8, (*world).forbidRole},
	{"role-withdrawn", withRoles, 5, (*world).withdrawRole},
	{"neighbor-starts", "neighbors", 60, (*world).startNeighbor},
	{"silence", "clock-faults", 30, func(w *world) { w.moveTo(w.now.Add(w.randDuration(10 * time.Minute))) }},
}

// actionNamed returns the zero action if there is none of that name.
func actionNamed(name string) action {
	if i := slices.IndexFunc(actions, func(a action) bool { return a.name == name }); i >= 0 {
		return actions[i]
	}
	return action{}
}

// enabled returns the actions of the seed's features.
func (w *world) enabled(all []action) []action {
	return slices.DeleteFunc(slices.Clone(all), func(a action) bool { return !w.has(a.feature) })
}

// choose returns a random action, according to the weights.
func (w *world) choose(from []action) action {
	total := 0
	for _, a := range from {
		total += a.weight
	}
	for n := w.rng.IntN(total); n >= from[0].weight; from = from[1:] {
		n -= from[0].weight
	}
	return from[0]
}

func (w *world) perform(a action) {
	w.used[a.feature] = true
	a.do(w)
}
