package sim

import (
	"cmp"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// claim is the capacity that a task has preempted others for.
type claim struct {
	task   string
	deploy uint32 // a pending run may move to another spec
	until  int64
}

const (
	claimTTL   = 3 * 60_000 // ms for which preempted capacity is kept
	claimAfter = 10_000     // ms after which capacity is held for a task that fits nowhere
	// maxTurnovers is how often all runs of an agent may be replaced by smaller ones while a task waits for it.
	maxTurnovers = 3
)

// checkClaims checks that no other job takes the capacity that a pending task has preempted for.
func (d *decision) checkClaims() {
	if len(d.Writes)+len(d.Calls) == 0 {
		return
	}
	maps.DeleteFunc(d.claims, func(agent string, c claim) bool {
		t, l := d.task(c.task), d.layout()
		return c.until <= d.now || !l.isDue(t, d.now) || d.isBarred(d.agents[agent].Host) ||
			t.Deploy != c.deploy ||
			slices.ContainsFunc(l.residents, func(r *resident) bool { return r.job == t.Job && d.isNew(r) })
	})
	for _, call := range d.Calls {
		if accept, ok := call.(core.Accept); ok && d.claims[accept.Agent].task != "" {
			d.checkClaimed(accept, d.task(d.claims[accept.Agent].task))
		}
	}
	var victims []*record.Task
	for _, e := range d.Events {
		switch e.Type {
		case "task.preempted":
			victims = append(victims, d.task(e.Task))
		case "task.preempts":
			d.checkVictims(d.task(e.Task), victims)
			d.claims[victims[0].Agent], victims = claim{e.Task, e.Deploy, d.now + claimTTL}, nil
		}
	}
}

// isApartFromClaim reports whether a task on an agent may keep a pending task of another job from the capacity that
// stopping tasks are freeing for it, since the two jobs must be apart.
func (d *decision) isApartFromClaim(f fit, at site) bool {
	repels := func(spec *parsedSpec, job string) bool {
		return slices.ContainsFunc(f.residents, func(r *resident) bool {
			return r.task.GetStopAt() != 0 && f.repels(spec, job, r, at)
		})
	}
	return slices.ContainsFunc(f.liveTasks(), func(t *record.Task) bool {
		isClaimant := t.State == taskPending && t.Job != f.slot.job && isProduction(t.Job)
		return isClaimant && (repels(f.specOf(t), f.slot.job) || repels(f.spec, t.Job))
	})
}

func (d *decision) checkVictims(preemptor *record.Task, victims []*record.Task) {
	for _, t := range victims {
		if t.Run != "" {
			d.c.w.cover("run preempted")
		}
		if l := d.layout(); l.specOf(t).MesosRole != l.specOf(preemptor).MesosRole {
			d.c.fail("preemption stays within a role: %s of %s ends for %s of %s",
				t.Id, t.Job, preemptor.Id, preemptor.Job)
		}
		if isProduction(t.Job) && t.Priority >= preemptor.Priority {
			d.c.fail("a task of production ends only for one with a higher priority: %s of %s ends for %s of %s",
				t.Id, t.Job, preemptor.Id, preemptor.Job)
		}
	}
}

func (d *decision) checkClaimed(accept core.Accept, claimant *record.Task) {
	var launched, reserved placement.Amounts
	taker, l := "", d.layout()
	note := func(job string, priority int32) {
		if job != claimant.Job && (!isProduction(job) || priority <= claimant.Priority) {
			taker = job
		}
	}
	for _, launch := range accept.Launches {
		if t := d.task(launch.Task); len(launch.Volumes) == 0 {
			launched = launched.Plus(launch.Needs)
			note(t.Job, t.Priority)
		}
	}
	for _, op := range accept.Operations {
		if op.Kind == core.Reserve && op.Label.Job == claimant.Job {
			delete(d.claims, accept.Agent)
			return
		}
		if j := d.job(op.Label.Job); j != nil && op.Kind == core.Reserve && op.Amounts.CPUs > 0 {
			reserved = reserved.Plus(op.Amounts)
			note(j.Key, int32(l.targetOf(j).Priority))
		}
	}
	at := site{d.c.w.byHost[d.offers[accept.Offers[0]].Host], accept.Agent}
	if taker == "" {
		return
	}
	d.c.w.cover("claimed agent shared")
	f := l.without(func(t *record.Task) bool { return t.StopAt != 0 }).fitOf(claimant, false)
	if f.setAsideObstacle(at) != "" || !d.hasRole(f.spec.MesosRole) {
		return // the claimant can no longer start there
	}
	f.needs = f.needs.Plus(reserved) // which the records do not show yet
	offeredSoon := d.offered(at.id).Minus(launched).Plus(d.stoppingOn(at))
	if f.roomObstacle(at, f.ownVolumes()) != "" && !covers(offeredSoon, f.needs) {
		d.c.fail("claimed capacity goes to its claimant: %s takes what %s of %s has preempted for on %s",
			taker, claimant.Id, claimant.Job, at.host)
	}
}

// stoppingOn returns what the stopping tasks of an agent will add to its offers. Those that have ended may be in the
// offers already, and those with volumes leave their resources reserved.
func (d *decision) stoppingOn(at site) (sum placement.Amounts) {
	for _, x := range at.executors {
		if x.dead || x.taskEnded {
			continue
		}
		t := d.task(x.task.GetTaskID().Value)
		if t.GetStopAt() == 0 {
			continue
		}
		if spec := d.layout().specOf(t); !spec.IsStateful() {
			sum = sum.Plus(needsOf(spec, t))
		}
	}
	return sum
}

// waiter is a pending task that would fit on some agents once their runs have ended.
type waiter struct {
	since     int64
	turnovers map[string]int      // by agent
	runs      map[string][]string // by agent: the tasks that have to end for the next turnover
}

// checkOvertaking checks that smaller runs do not keep the oldest pending task of a job from all agents. It counts
// turnovers, since time also passes during faults.
func (d *decision) checkOvertaking() {
	if len(d.launched) == 0 {
		return
	}
	l, seen, waiters := d.layout(), map[string]bool{}, map[string]*waiter{}
	for _, t := range d.launched {
		seen[t.Job] = true
	}
	for _, t := range l.liveTasks() {
		if seen[t.Job] || t.State != taskPending {
			continue
		}
		seen[t.Job] = true
		if sites := d.sitesAfterRuns(t); len(sites) > 0 && !d.isAtHoldLimit(t) {
			waiters[t.Id] = cmp.Or(d.waiters[t.Id], &waiter{d.now, map[string]int{}, map[string][]string{}})
			d.checkWaiter(t, waiters[t.Id], sites)
		}
	}
	d.waiters = waiters
}

// isAtHoldLimit reports whether a task outside production can get no hold, since production has those of half
// of the agents.
func (d *decision) isAtHoldLimit(t *record.Task) bool {
	held := map[string]bool{}
	for _, o := range d.live.byKey {
		if o.State == taskPending && o.GetHeldAgent() != "" && isProduction(o.Job) {
			held[o.GetHeldAgent()] = true
		}
	}
	return !isProduction(t.Job) && len(held) >= max(len(d.hosts)/2, 1)
}

// sitesAfterRuns returns the agents where a task could certainly start once their runs have ended.
func (d *decision) sitesAfterRuns(t *record.Task) []site {
	if l := d.layout(); !l.isDue(t, d.now) || !d.hasRole(l.specOf(t).MesosRole) {
		return nil
	}
	now := d.layout().fitOf(t, true)
	later := now.without(func(o *record.Task) bool { return o.Run != "" && !now.specOf(o).IsStateful() }).fitOf(t, true)
	return slices.DeleteFunc(d.sites(), func(at site) bool {
		return !d.isUsable(at) || later.obstacle(at) != "" || now.ruleObstacle(at) != "" || d.hasStray(at) ||
			at.neighbor != nil || d.mayKeepPlace(at, t)
	})
}

// mayKeepPlace reports whether an instance that was stopped first has yet to serve again, and may need an agent. What
// is held for the waiting task itself is no obstacle to it.
func (d *decision) mayKeepPlace(at site, waiting *record.Task) bool {
	for s, old := range d.c.tasks.stoppedFirst {
		isThere := old.GetHeldAgent() == at.id || old.Agent == at.id
		if isThere && old.Id != waiting.Id && d.wants(s) && !d.isServed(s) {
			return true
		}
	}
	return false
}

// hasStray reports whether an agent runs a task that the leader has given up.
func (d *decision) hasStray(at site) bool {
	for _, x := range at.executors {
		if x.running && d.live.byKey[record.TaskKey(x.task.TaskID.Value)] == nil {
			return true
		}
	}
	return false
}

func (d *decision) checkWaiter(t *record.Task, w *waiter, sites []site) {
	l := d.layout()
	isLive := func(id string) bool { return d.live.byKey[record.TaskKey(id)] != nil }
	shareOf := func(t *record.Task) (launched int) { // fair sharing puts the smaller share first
		for _, r := range l.residents {
			if r.task != nil && r.job == t.Job && r.task.Group == t.Group {
				launched++
			}
		}
		return launched
	}
	heldFrom := w.since + claimAfter
	if f := l.fitOf(t, true); f.spec.IsStateful() && f.ownVolumes() == nil {
		heldFrom += placement.ChoiceTimeout(f.spec.Spec) // until then it may wait for a better agent that is away
	}
	for _, o := range d.launched {
		isBehind := o.Priority < t.Priority || o.Priority == t.Priority && o.Id > t.Id && shareOf(o) > shareOf(t)
		isBehind = isBehind && (isProduction(t.Job) || !isProduction(o.Job))
		if o.Run == "" || o.Cpus >= t.Cpus || !isBehind || d.now < heldFrom ||
			slices.ContainsFunc(w.runs[o.Agent], isLive) {
			continue
		}
		d.c.w.cover("large task overtaken")
		w.turnovers[o.Agent]++
		for _, r := range l.residents {
			if r.agentID == o.Agent && r.task.GetRun() != "" {
				w.runs[o.Agent] = append(w.runs[o.Agent], r.task.Id)
			}
		}
	}
	if !slices.ContainsFunc(sites, func(at site) bool { return w.turnovers[at.id] <= maxTurnovers }) {
		d.c.fail("a task that fits an empty agent is not overtaken forever: %s of %s waits, and smaller runs have "+
			"filled %s and each other agent for it more than %d times", t.Id, t.Job, sites[0].host, maxTurnovers)
	}
}
