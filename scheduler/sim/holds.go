package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// holdAgent freezes, drains or decommissions machines or an area, or activates them. It often picks a machine that is
// held already, so that holds overlap.
func (u *users) holdAgent() {
	w := u.w
	if w.apparentLeader() == nil {
		return
	}
	target, isActivation := u.agentWithInstance(), w.chance(2)
	if held := u.heldAgents(); len(held) > 0 && (isActivation || w.chance(2)) {
		target = pick(w, held...)
	}
	switch {
	case !isActivation:
		u.submitAudited(u.holdOp(target))
	case w.chance(3):
		u.submitAudited(core.ReleaseAgents{Areas: []string{pick(w, target.areas()...)}})
	default:
		u.submitAudited(core.ReleaseAgents{Hosts: []string{target.host}})
	}
}

// holdOp returns a random request that selects a machine.
func (u *users) holdOp(target *agent) core.HoldAgents {
	w := u.w
	op := core.HoldAgents{Hosts: []string{target.host}, Drain: !w.chance(3), Decommission: w.chance(8)}
	if !op.Decommission && w.chance(3) {
		op.Until = w.now.Add(w.randDuration(pick(w, time.Minute, 20*time.Minute))).UnixMilli()
	}
	movesTasks := op.Drain || op.Decommission
	if movesTasks && w.chance(2) {
		op.DrainTimeout = w.randDuration(10 * time.Minute).Milliseconds()
	}
	if movesTasks && w.chance(3) {
		op.Batch = pick(w, 1, 1, 2)
		for _, a := range w.agents[:min(3, len(w.agents))] {
			op.Hosts = append(op.Hosts, a.host)
		}
	}
	switch w.rng.IntN(8) {
	case 0, 1:
		op.Hosts, op.Areas = nil, []string{pick(w, target.areas()...)}
	case 2:
		op.Selection = core.SelectedByCondition
	case 3:
		for _, a := range w.agents {
			if a.up && !a.unreachable && a.rack == target.rack {
				op.Hosts = append(op.Hosts, a.host)
			}
		}
	}
	return op
}

// areas returns the areas that an agent is in.
func (a *agent) areas() []string { return []string{"rack=" + a.rack, "zone=" + a.zone} }

func (u *users) heldAgents() []*agent {
	isActive := func(a *agent) bool { return !u.w.journal.hold(a.host).IsHeldByUser() }
	return slices.DeleteFunc(slices.Clone(u.w.agents), isActive)
}

// agentWithInstance picks an agent where an instance serves, or any if there is none.
func (u *users) agentWithInstance() *agent {
	w := u.w
	var serving []*agent
	for _, key := range slices.Sorted(maps.Keys(w.journal.live.byKey)) {
		if t := w.journal.live.byKey[key]; t.Ready {
			if i := slices.IndexFunc(w.agents, func(a *agent) bool { return a.host == t.Host }); i >= 0 {
				serving = append(serving, w.agents[i])
			}
		}
	}
	if len(serving) == 0 {
		serving = w.agents
	}
	return serving[w.rng.IntN(len(serving))]
}

// activateAll activates all that is held, so that the whole capacity is available after a few calls.
func (u *users) activateAll() {
	var areas []string
	for _, r := range recordsOf[*record.HoldRequest](u.w.journal.state) {
		if r.Area != "" {
			areas = append(areas, r.Area)
		}
	}
	if len(areas) > 0 {
		u.submitAudited(core.ReleaseAgents{Areas: areas})
	}
	for _, a := range u.heldAgents() {
		u.submitAudited(core.ReleaseAgents{Hosts: []string{a.host}})
	}
}

// checkAvailability checks that drains, restarts and preemptions leave as many instances serving as the job wants,
// whatever else is down. Instances that stopped serving by themselves in the same entry count as serving.
func (c *checks) checkAvailability() {
	moved := map[string]string{}
	for _, t := range c.tasks.replaced {
		switch j := c.w.journal.job(t.Job); {
		case c.wasStopped(t, stopByPreemption):
			c.w.cover("instance preempted")
			if !isProduction(t.Job) {
				continue // its availability does not keep production out
			}
		case j == nil, c.spec(j).PerAgent, !c.wasStopped(t, stopForEviction) && !c.wasStopped(t, stopForRestart):
			continue
		case t.Pin != "" && c.wasStopped(t, stopForEviction) && t.StopAt <= c.w.journal.rollout(t.Job).GetStepAt():
			continue // its job was still per-agent
		}
		if wasServing(t) && !c.isRecovered(slotOf(t)) {
			moved[t.Job] = t.Id
		}
	}
	for _, key := range slices.Sorted(maps.Keys(moved)) {
		j := c.w.journal.job(key)
		if j == nil || j.Paused || c.userChanged[key] {
			continue
		}
		serving, n := 0, int(j.Instances)
		if before, ok := c.tasks.instancesAfterStop[moved[key]]; ok {
			n = min(n, int(before)) // the job may have grown in a later step of the entry
		}
		for _, i := range instancesOf(j) {
			if c.serves(slot{key, i}) {
				serving++
			}
		}
		for _, t := range c.tasks.changed {
			if t.Job == key && t.ReadyAt != 0 && !t.Ready && t.StopAt == 0 {
				serving++
			}
		}
		for _, t := range c.tasks.replaced { // a stop that disregards availability may have come later
			isForced := c.wasStopped(t, stopAtDeadline) || (!isProduction(key) && c.wasStopped(t, stopByPreemption))
			if t.Job == key && wasServing(t) && isForced {
				serving++
			}
		}
		if minServing := c.minServing(j, n); serving < minServing {
			c.fail("a service stays available: %s was stopped, and %d of %d instances of %s serve, "+
				"where at least %d should", moved[key], serving, n, key, minServing)
		}
	}
}

// minServing returns how many of n instances must serve after an entry. Unless the job sets its availability, a deploy
// may stop a whole batch, also after another stop, and also tasks that are marked for a restart.
func (c *checks) minServing(j *record.Job, n int) int {
	spec, journal := c.spec(j), c.w.journal
	isDeployed := func(t *record.Task) bool {
		return t.Job == j.Key && (c.wasStopped(t, stopForDeploy) || c.wasStopped(t, stopForRestart)) &&
			journal.generationOf(j.Key, t.Deploy) != journal.generationOf(j.Key, j.Deploy)
	}
	if spec.Availability == nil && journal.rollout(j.Key) != nil && slices.ContainsFunc(c.tasks.replaced, isDeployed) {
		all := n - c.boundsOf(j).unavailable
		placed := max(all-c.unplacedInstances(j), 1)
		return min(spec.Keeps(n), all, placed)
	}
	return spec.Keeps(n)
}

// unplacedInstances counts the instances for which no agent has had an executor since a job's deploy began. They do not
// count against update.max_unavailable, as long as one instance serves.
func (c *checks) unplacedInstances(j *record.Job) (n int) {
	c.observeExecutors(j)
	for _, i := range instancesOf(j) {
		if c.deploys.lastOnAgent[slot{j.Key, i}] != c.w.journal.rollout(j.Key).Deploy {
			n++
		}
	}
	return n
}

// observeExecutors notes the instances of a job that have an executor on an agent during its deploy, if it has one.
func (c *checks) observeExecutors(j *record.Job) {
	r := c.w.journal.rollout(j.Key)
	if r == nil {
		return
	}
	isKnown := func(x *executorProcess) bool { // and no stray
		t := c.w.journal.task(x.task.TaskID.Value)
		return t != nil && !t.State.Terminal()
	}
	for _, i := range instancesOf(j) {
		if s := (slot{j.Key, i}); slices.ContainsFunc(c.tasks.bySlot[s], isKnown) {
			c.deploys.lastOnAgent[s] = r.Deploy
		}
	}
}
