package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The Mesos roles of the schedulers. Core and specs call the first one "".
const (
	ownRole     = "perigee"
	furtherRole = "public"
)

// reservedPart is what a partly reserved agent has for the further role.
var reservedPart = placement.Amounts{CPUs: 1500, Memory: 1024_000}

// reservedOn returns what agent i has reserved for the further role.
func (w *world) reservedOn(i int) placement.Amounts {
	switch n := (w.opts.Seed/2 + uint64(i)) % 4; {
	case !w.has(withRoles), n == 0, n == 3:
		return placement.Amounts{}
	case n == 1:
		return reservedPart
	}
	return agentTotal
}

// resourcesWith returns the resources of an agent with a reservation, as in its flags.
func resourcesWith(reserved placement.Amounts) string {
	switch reserved {
	case agentTotal:
		return fmt.Sprintf("cpus(%[1]s):4;mem(%[1]s):4096;disk(%[1]s):10000;ports(%[1]s):[31000-31019]", furtherRole)
	case reservedPart:
		return fmt.Sprintf("cpus(%[1]s):1.5;mem(%[1]s):1024;cpus:2.5;mem:3072;disk:10000;ports:[31000-31019]",
			furtherRole)
	}
	return agentResources
}

// addRole gives half of the jobs the further role. Most deploys keep a job's role, as its volumes require.
func addRole(w *world, s *api.Spec) {
	if j := w.journal.job(s.Job); j != nil && !w.chance(4) {
		s.MesosRole = w.checks.spec(j).MesosRole
	} else if w.chance(2) {
		s.MesosRole = furtherRole
	}
}

// rolePolicy returns the setting mesos.roles of a scheduler that starts now.
func (w *world) rolePolicy() placement.RolePolicy {
	policy := placement.RolePolicy{Own: ownRole}
	if w.has(withRoles) && !w.isRoleWithdrawn {
		policy.Grants = []placement.RoleGrant{{Jobs: "team/*/*", Role: furtherRole}}
	}
	return policy
}

// forbidRole makes the master refuse the further role for some minutes. That affects only new subscriptions.
func (w *world) forbidRole() {
	w.trace("the master forbids the role %s", furtherRole)
	w.model.ForbidRole(furtherRole)
	w.after(w.randDuration(5*time.Minute), func() { w.model.AllowRole(furtherRole) })
	w.disconnect()
}

// withdrawRole removes the further role from the schedulers' settings for some minutes, and restarts the leader.
func (w *world) withdrawRole() {
	w.trace("the role %s is withdrawn", furtherRole)
	w.isRoleWithdrawn = true
	w.after(w.randDuration(5*time.Minute), w.listRole)
	w.handOver()
}

// listRole undoes withdrawRole.
func (w *world) listRole() {
	w.isRoleWithdrawn = false
	for _, s := range w.schedulers {
		if s.core != nil && s.knowledge.isRoleWithdrawn && s.isRunning() && !s.journalPartitioned {
			s.handOver()
		}
	}
}

// serves reports whether the tasks of a role can run on the agent.
func (a *agent) serves(role string) bool {
	if role == "" {
		return a.reserved != agentTotal
	}
	return a.reserved != placement.Amounts{}
}

// setAsideObstacle checks the reservations and the dedications of an agent.
func (f fit) setAsideObstacle(at site) string {
	if !at.serves(f.spec.MesosRole) {
		return "it has nothing for the job's role"
	}
	return f.dedicationObstacle(at)
}

// outOfReach returns the unused resources of an agent that the task cannot have. The static reservation is only for
// tasks of its role, and no volume is made from it.
func (f fit) outOfReach(at site) placement.Amounts {
	mayUseReservation := f.spec.MesosRole != "" && !f.spec.IsStateful()
	if mayUseReservation || !at.serves(furtherRole) {
		return placement.Amounts{}
	}
	unused := at.reserved
	for _, r := range f.residents {
		if r.agentID != at.id || r.volumes != nil || r.specs[0].MesosRole == "" {
			continue
		}
		// The records do not say how much of the reservation was free at the launch.
		if !f.strict {
			unused = unused.Above(r.needs)
		} else if x := f.c.tasks.executors[r.task.Id]; x != nil {
			unused = unused.Above(x.reservedUse())
		}
	}
	return unused
}

// reservedUse returns the reserved resources of the task and its executor.
func (x *executorProcess) reservedUse() (sum placement.Amounts) {
	for _, r := range slices.Concat(x.task.Resources, x.task.Executor.Resources) {
		if len(r.Reservations) > 0 {
			sum = sum.Plus(amountsOf(&r))
		}
	}
	return sum
}

// hasRole reports whether the leader may launch the tasks of a role without volumes.
func (k *knowledge) hasRole(role string) bool {
	cluster, _ := k.decoded[record.KeyCluster].(*record.Cluster)
	return role == "" || !k.isRoleWithdrawn && slices.Contains(cluster.GetAcceptedRoles(), role)
}
