package sim

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// instancesOf returns the numbers of a service's instances.
func instancesOf(j *record.Job) (numbers []uint32) {
	for i := uint32(0); len(numbers) < int(j.Instances); i++ {
		if !slices.Contains(j.Vacant, i) {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// checkPerAgent checks the pinned tasks that an entry has changed.
func (c *checks) checkPerAgent() {
	for _, t := range c.tasks.changed {
		if t.Pin != "" && !t.State.Terminal() && t.State != taskPending {
			c.checkPinned(t)
		}
	}
}

// checkPinned checks that a launched task is alone on its agent, apart from the one that it replaces in a deploy.
func (c *checks) checkPinned(t *record.Task) {
	if t.Agent != t.Pin {
		c.fail("an instance stays on its agent: %s is for %s, and runs on %s", t.Id, t.Pin, t.Agent)
	}
	for _, o := range c.w.journal.live.hosts[jobHost{t.Job, t.Host}] {
		if o.Id != t.Id && o.Pin == t.Pin && (o.Instance != t.Instance || o.Deploy == t.Deploy || !c.maySurge(t, o)) {
			c.fail("one instance per agent: %s has %s and %s of %s", t.Host, t.Id, o.Id, t.Job)
		}
	}
}

// maySurge reports whether a deploy since the newer of two tasks' deploys, or its rollback, may run them side by side.
func (c *checks) maySurge(a, b *record.Task) bool {
	for n := max(a.Deploy, b.Deploy); n <= c.w.journal.job(a.Job).LastDeploy; n++ {
		if d := c.w.journal.deploy(a.Job, n); d == nil || !c.specOf(d).Update.StopFirst {
			return true
		}
	}
	return false
}

// coverageMismatch describes an agent with the wrong number of instances of a per-agent service, or returns "".
func (c *checks) coverageMismatch(j *record.Job) string {
	spec := c.spec(j)
	if !spec.PerAgent || j.Paused || j.Removing {
		return ""
	}
	counts, found := map[string]int{}, 0
	for _, i := range instancesOf(j) {
		if tasks := c.w.journal.live.slots[slot{j.Key, i}]; len(tasks) > 0 {
			counts[max(tasks[0].Agent, tasks[0].Pin)]++
		}
	}
	reportsLimit := spec.Balancer != nil && j.Instances == admit.MaxUpstreams && j.Uncovered != ""
	for _, a := range c.w.agents {
		at := site{a, c.w.model.AgentID(a.name)}
		wanted, allowed := c.instancesFor(j, at)
		n := counts[at.id]
		found += n
		needsInstance := a.up && !c.w.inactive[a] && !reportsLimit
		if n > allowed || n < wanted && needsInstance {
			return fmt.Sprintf("%s has %d instances on %s, not %d", j.Key, n, a.name, wanted)
		}
	}
	if found != int(j.Instances) {
		return fmt.Sprintf("%s has %d instances, and %d of them on agents that exist", j.Key, j.Instances, found)
	}
	return ""
}

// instancesFor returns how many instances of a per-agent service an agent must have, and may have. One that was there
// before a dedication keeps running.
func (c *checks) instancesFor(j *record.Job, at site) (wanted, allowed int) {
	spec := c.spec(j)
	if !at.meets(spec.Constraints...) || !at.runs(spec) || !at.serves(spec.MesosRole) {
		return 0, 0
	}
	if c.atRest.dedicationsOf(at.agent, nil).obstacle(j.Key, spec) == "" {
		return 1, 1
	}
	for _, r := range c.atRest.residents {
		switch {
		case r.job != j.Key || r.agent != at.agent:
		case r.isReservation() && spec.IsStateful():
			return 1, 1
		case r.task != nil:
			allowed = 1
		}
	}
	return 0, allowed
}

// joinedSince reports whether an agent or the autoscaler has added an instance after the end of a deploy, within the
// same entry.
func (c *checks) joinedSince(s slot, d *record.Deploy) bool {
	mayGrow := c.specOf(d).PerAgent || c.w.journal.job(s.job).GetAutoscaling().GetScaledAt() >= d.EndedAt
	return mayGrow && !slices.ContainsFunc(c.w.journal.live.slots[s], func(t *record.Task) bool {
		return t.CreatedAt < d.EndedAt && t.StopAt == 0
	})
}

// hasLeft reports whether the number of a per-agent instance no longer stands for an agent.
func (c *checks) hasLeft(s slot, agent string) bool {
	return c.spec(c.w.journal.job(s.job)).PerAgent &&
		!slices.ContainsFunc(c.w.journal.live.slots[s], func(t *record.Task) bool { return max(t.Agent, t.Pin) == agent })
}
