package core

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// roster tracks which agents have the instances of a per-agent service. Job.vacant and Job.instances say which slots
// are instances, and slot.agent where each one runs.
type roster struct {
	deploy uint32 // the job's target at the last update
	stale  bool   // the eligibility of some agent may have changed since
	queued bool   // is in rosters.queue
}

func (j *job) isPerAgent() bool { return j.target().class.spec.PerAgent }

// update brings the instances of a service in line with the agents, also if it has just stopped being per-agent.
func (rs *rosters) update(j *job) {
	if !j.isPerAgent() {
		rs.dissolve(j)
		return
	}
	rs.register(j)
	if !j.roster.stale && j.roster.deploy == j.rec.Deploy {
		return
	}
	j.roster.stale, j.roster.deploy = false, j.rec.Deploy
	rs.charge(len(j.slots) + rs.matchingCost(j.target().class.spec))
	bound := j.bindSlots()
	if !rs.mesos.listed || j.rec.Removing {
		return
	}
	members, count := make([]bool, len(j.slots)), 0
	for i, s := range j.slots {
		if members[i] = rs.keeps(j, s, j.rec.HasInstance(uint32(i))); members[i] {
			count++
			rs.stopMisplaced(j, s)
		}
	}
	joining := rs.placer.EligibleAgents(j.target().class.placing, func(agent string) bool {
		i, ok := bound[agent]
		return ok && members[i]
	})
	joining = rs.applyLimits(j, joining, count)
	rs.forgetFailures(j, members)
	rs.save(j, rs.enrol(j, joining, members, bound))
}

// register gives a per-agent service its roster.
func (rs *rosters) register(j *job) {
	if j.roster == nil && j.isPerAgent() {
		j.roster, rs.hasPerAgent = &roster{}, true
		rs.jobs = append(rs.jobs, j)
		rs.dropTimed(j, timedScale)
	}
}

// dissolve turns the instances of a service that was per-agent into ordinary ones.
func (rs *rosters) dissolve(j *job) {
	if j.roster == nil {
		return
	}
	j.roster = nil
	rs.jobs = slices.DeleteFunc(rs.jobs, func(other *job) bool { return other == j })
	rec := rs.editJob(j)
	for _, instance := range rec.Vacant {
		rs.resetInstance(j, instance) // a new instance, which must not restart on the spec of an agent that left
	}
	rec.Vacant, rec.Uncovered = nil, ""
	for _, s := range j.slots {
		s.agent = ""
		if t := s.find(func(t *task) bool { return !t.launched() && t.rec.Pin != "" }); t != nil {
			rs.tasks.stop(t, "the job is no longer per-agent")
		}
	}
}

// bindSlots derives the agents of slots from their tasks, after a failover or when a service becomes per-agent. It
// returns the slot of each agent. If several slots have tasks on one agent, only one gets it.
func (j *job) bindSlots() map[string]int {
	bound := make(map[string]int, len(j.slots))
	var unbound []int
	for i, s := range j.slots {
		if s.agent == "" {
			unbound = append(unbound, i)
		} else {
			bound[s.agent] = i
		}
	}
	for _, agentOf := range []func(*slot) string{(*slot).livePin, (*slot).launchedOn, (*slot).lastPin} {
		for _, member := range []bool{true, false} {
			for _, i := range unbound {
				s := j.slots[i]
				if s.agent != "" || j.rec.HasInstance(uint32(i)) != member {
					continue
				}
				agent := agentOf(s)
				if _, taken := bound[agent]; agent != "" && !taken {
					s.agent, bound[agent] = agent, i
				}
			}
		}
	}
	return bound
}

// keeps reports whether a slot is an instance from now on. member is whether it has been one.
func (rs *rosters) keeps(j *job, s *slot, member bool) bool {
	if s.agent == "" {
		return false
	}
	cl := j.target().class
	switch rs.placer.Eligibility(cl.placing, s.agent) {
	case placement.Eligible, placement.Retained:
		return member || s.find((*task).launched) != nil
	case placement.Absent: // a task from before the service was per-agent may run elsewhere
		isThere := func(t *task) bool { return t.launched() && t.rec.Agent == s.agent }
		return member && (slices.ContainsFunc(s.live, isThere) || rs.connections.State(s.agent).IsRecovering())
	case placement.Unsupported: // a running task proves the report wrong
		t := s.onVersion(cl.version())
		return t != nil && t.launched()
	}
	return false
}

// stopMisplaced stops the tasks of an instance that are not for its agent, unless a deploy is going to replace them.
// They are from a time when the service was not per-agent.
func (rs *rosters) stopMisplaced(j *job, s *slot) {
	misplaced := func(t *task) bool {
		return cmp.Or(t.rec.Agent, t.rec.Pin) != s.agent &&
			(!t.launched() || t.class.version() == j.target().class.version())
	}
	for t := s.find(misplaced); t != nil; t = s.find(misplaced) {
		rs.tasks.stop(t, "the job is per-agent, and this instance belongs to another agent")
	}
}

// applyLimits returns the joining agents that a service with count instances may grow by, and records why the others
// get no instance.
func (rs *rosters) applyLimits(j *job, joining []string, count int) []string {
	limit, reason := rs.instanceLimit(j)
	allowed, uncovered := min(max(limit-count, 0), len(joining)), ""
	if allowed < len(joining) {
		uncovered = fmt.Sprintf("no instance on %s: %s allows only %d",
			validText(english.ListFunc(joining[allowed:], maxNamedHosts, rs.placer.HostOf)), reason, limit)
	}
	if j.rec.Uncovered != uncovered {
		rs.editJob(j).Uncovered = uncovered
	}
	return joining[:allowed]
}

// instanceLimit returns how many instances admission would allow a service, and the name of that limit.
func (rs *rosters) instanceLimit(j *job) (limit int, name string) {
	limit = math.MaxInt
	lower := func(n int, reason string) {
		if n < limit {
			limit, name = n, reason
		}
	}
	spec, b := j.target().class.spec, rs.budgetOf(j)
	lower(cmp.Or(rs.cfg.MaxInstances, admit.DefaultMaxInstances), "the scheduler's limits.instances")
	lower(b.Affords(b.Reserved.Minus(j.reserved), placement.ChargeOf(spec)), "the quota of "+b.Of)
	if spec.Balancer != nil {
		lower(admit.MaxUpstreams, "the load balancer")
	}
	return limit, name
}

// enrol gives each joining agent a slot: the one that it had, or else the lowest free one. It returns the new members.
func (rs *rosters) enrol(j *job, joining []string, members []bool, bound map[string]int) []bool {
	var newcomers []string
	for _, agent := range joining {
		i, isBound := bound[agent]
		if isBound && (i >= j.firstUnmoved() || len(j.slots[i].live) > 0) {
			members[i] = true
			continue
		}
		if isBound {
			j.slots[i].agent = ""
		}
		newcomers = append(newcomers, agent)
	}
	next := min(j.firstUnmoved(), len(members))
	for _, agent := range newcomers {
		for next < len(members) && (members[next] || len(j.slots[next].live) > 0) {
			next++
		}
		if next == len(members) {
			members = append(members, false)
		}
		j.slot(uint32(next)).agent, members[next] = agent, true
		rs.resetInstance(j, uint32(next))
	}
	return members
}

// firstUnmoved returns the lowest number for a new instance. Numbers within the current deploy step are not reused,
// since the instance would become a canary and restart the bake.
func (j *job) firstUnmoved() int {
	const maxGaps = 1000 // a deploy may be paused forever
	r, n := j.inProgress(), int(j.rec.Instances)
	if r == nil || r.rec.IsBefore() || len(j.rec.Vacant) > maxGaps {
		return 0
	}
	if step := r.step(n); step.Last() && !step.IsCanary {
		return 0
	}
	return int(j.rec.InstanceAt(r.step(n).Target()))
}

// forgetFailures keeps a deploy from counting the failures on an agent that has left against the slot's next agent.
func (rs *rosters) forgetFailures(j *job, members []bool) {
	r := j.rollout
	if r == nil {
		return
	}
	for i, member := range members {
		instance := uint32(i)
		if member || !j.rec.HasInstance(instance) {
			continue
		}
		rs.recordBarredHost(r, j.slots[i])
		if r.rec.Failures[instance] > 0 || r.rec.Skipped[instance] {
			rollout.ForgetInstance(rs.editRollout(r), instance)
		}
	}
}

// save records which slots are instances.
func (rs *rosters) save(j *job, members []bool) {
	for len(members) > 0 && !members[len(members)-1] {
		members = members[:len(members)-1]
	}
	var vacant []uint32
	for i, member := range members {
		if !member {
			vacant = append(vacant, uint32(i))
		}
	}
	if n := uint32(len(members) - len(vacant)); n != j.rec.Instances || !slices.Equal(vacant, j.rec.Vacant) {
		rs.setInstances(j, n, byPerigee)
		j.rec.Vacant = vacant
	}
}

// handleTaskEnd makes sure that an instance does not restart on an agent that it stayed on only because it ran there.
func (rs *rosters) handleTaskEnd(t *task) {
	j := t.job
	if j.roster != nil && j.rec.HasInstance(t.rec.Instance) && !rs.keeps(j, j.slot(t.rec.Instance), true) {
		j.roster.stale = true
	}
}

// One list of agents affects all per-agent services, and each is as large as the cluster. So once a step has spent its
// budget, they queue for later steps.

// matchingCost returns the cost of finding the eligible agents of a spec, in units.
func (s *state) matchingCost(spec *api.Spec) int {
	return s.placer.Size() * (1 + len(spec.Constraints)) / visitsPerUnit
}

// invalidate touches all per-agent services if agents have changed.
func (rs *rosters) invalidate() {
	if !rs.placer.TakeEligibilityChange() {
		return
	}
	rs.jobs = slices.DeleteFunc(rs.jobs, func(j *job) bool { return j.gone })
	for _, j := range rs.jobs {
		j.roster.stale = true
		rs.touch(j)
	}
}

// prepare updates the roster of a service, if it has one, and reports whether to reconcile it in this step.
func (rs *rosters) prepare(j *job) bool {
	rs.register(j)
	if j.isPerAgent() && !rs.takeTurn(j) {
		return false
	}
	rs.update(j)
	return true
}

// takeTurn reports whether it is a service's turn, and otherwise queues it.
func (rs *rosters) takeTurn(j *job) bool {
	hasTurn := rs.turn == j && rs.turnStep == rs.step
	isTurnFree := len(rs.queue) == 0 && rs.hasBudget()
	if hasTurn || isTurnFree {
		rs.turn, rs.turnStep = j, rs.step
		rs.charge(len(j.slots) / visitsPerUnit)
		return true
	}
	if !j.roster.queued {
		j.roster.queued = true
		rs.queue = append(rs.queue, j)
	}
	return false
}

// hasBudget reports whether another service may have its turn. The first one of a step always may.
func (rs *rosters) hasBudget() bool { return rs.turnStep != rs.step || !rs.overBudget() }

// wakeNext gives the next queued service its turn. It returns false if there is none, or it has to wait.
func (rs *rosters) wakeNext() bool {
	if len(rs.queue) == 0 {
		return false
	}
	j := rs.queue[0]
	if !rs.hasBudget() {
		rs.pause = rs.pauseAfter(j.team, stepBudget)
	}
	if end := rs.pauseEnd(rs.pause); end != 0 {
		rs.stepAt(end)
		return false
	}
	rs.queue, rs.turn, rs.turnStep = rs.queue[1:], j, rs.step
	if j.roster != nil {
		j.roster.queued = false
	}
	rs.touch(j)
	return true
}
