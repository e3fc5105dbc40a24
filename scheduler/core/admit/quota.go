package admit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// withinQuota rejects a unit that exceeds its team's quota. A service that does not grow always passes, even if the
// quota was lowered.
func withinQuota(c *checker, u *Unit) *Rejection {
	budget := c.cluster.Budget(u.Spec.Job)
	if budget == nil || budget.Limit == placement.Unlimited {
		return nil
	}
	if u.Spec.Kind != api.KindService && !u.Spec.IsStateful() {
		// A run would wait forever.
		if reason := budget.Exceeds(placement.Charge{}, placement.ChargeOf(u.Spec)); reason != "" {
			return conflict("%s", reason)
		}
		return nil
	}
	growth, _ := c.changeOf(u)
	if growth == (placement.Charge{}) {
		return nil
	}
	reserved := budget.Reserved
	for _, earlier := range c.Beside {
		if earlier.Spec.Job == u.Spec.Job {
			break
		}
		if c.cluster.Budget(earlier.Spec.Job) == budget {
			more, less := c.changeOf(earlier)
			growth = growth.Plus(more)
			reserved = reserved.Minus(less)
		}
	}
	if reason := budget.Exceeds(reserved, growth); reason != "" {
		return conflict("%s%s%s", reason, c.largestIn(budget), budget.OrphanNote(reserved, growth))
	}
	return nil
}

// maxWithinQuota rejects a resources.max that its team's quota could never grant. One that does not change always
// passes, even if the quota was lowered.
func maxWithinQuota(c *checker, u *Unit) *Rejection {
	limits := u.Spec.Resources.Max
	if limits == (api.MaxResources{}) {
		return nil
	}
	budget, largest := c.cluster.Budget(u.Spec.Job), placement.AmountsOf(u.Spec.LargestNeeds())
	if current := c.current(u); budget == nil || budget.Admits(largest) ||
		current != nil && current.Resources.Max == limits {
		return nil
	}
	return conflict("resources.max of %s allows runs with %s, but the quota of %s is %s: lower it, "+
		"or raise the quota", u.Spec.Job, largest, budget.Of, placement.LimitText(budget.Limit))
}

// changeOf returns how much more of some resources a job will reserve, and how much less of others.
func (c *checker) changeOf(u *Unit) (more, less placement.Charge) {
	spec := u.Spec
	state, _ := c.cluster.Job(spec.Job)
	n := c.reservingInstances(u)
	needs := placement.ChargeOf(spec).Times(int64(n))
	if spec.IsStateful() {
		needs.Disk += c.cluster.VolumeGrowth(spec, n)
	}
	return needs.Above(state.Reserved), state.Reserved.Above(needs)
}

// reservingInstances returns for how many tasks a job reserves resources, whether they run or not.
func (c *checker) reservingInstances(u *Unit) int {
	switch {
	case u.Spec.Kind == api.KindService:
		return c.instancesOf(u)
	case u.Spec.IsStateful():
		return 1
	}
	return 0
}

// largestIn names the services with the largest reservations in a budget, among those that the caller sees.
func (c *checker) largestIn(b *placement.Budget) string {
	const maxNamed = 3
	if c.Brief {
		return ""
	}
	reserved := c.cluster.Reservations(b)
	jobs := slices.DeleteFunc(slices.Collect(maps.Keys(reserved)), func(job string) bool { return !c.mayName(job) })
	if len(jobs) == 0 {
		return ""
	}
	slices.SortFunc(jobs, func(a, b string) int {
		return cmp.Or(cmp.Compare(reserved[b].CPUs, reserved[a].CPUs), cmp.Compare(a, b))
	})
	return "; it is used by " + english.ListFunc(jobs, maxNamed, func(job string) string {
		return fmt.Sprintf("%s (%s)", job, reserved[job])
	})
}

// withinPending bounds the instances that a team without a quota can leave pending, since each one takes memory.
func withinPending(c *checker, u *Unit) *Rejection {
	if u.Spec.Kind != api.KindService {
		return nil
	}
	state, _ := c.cluster.Job(u.Spec.Job)
	adding := c.instancesOf(u) - state.Instances
	if adding <= 0 {
		return nil
	}
	if unplaced, limit := c.cluster.Unplaced(u.Spec.Job, adding); unplaced+adding > limit {
		return conflict("the team of %s has %d instances without an agent, and %d more would exceed the limit of %d "+
			"(limits.pending): "+
			"scale down or remove services that fit nowhere", u.Spec.Job, unplaced, adding, limit)
	}
	return nil
}
