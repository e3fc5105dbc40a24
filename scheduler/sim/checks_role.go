package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// maxIdle is how long Mesos may keep making offers to a role that has nothing to place.
const maxIdle = 2 * time.Minute

// roleChecks follows the roles of the subscription. The keys are names in Mesos.
type roleChecks struct {
	isOffered map[string]bool      // subscribed, and not suppressed
	idleSince map[string]time.Time // of the roles that are offered without demand
}

func newRoleChecks() roleChecks {
	return roleChecks{isOffered: map[string]bool{}, idleSince: map[string]time.Time{}}
}

// mesosName returns the name in Mesos of a role of core.
func mesosName(role string) string { return cmp.Or(role, ownRole) }

// observeMessage follows a call that the master has accepted.
func (rc *roleChecks) observeMessage(m *scheduler.Call) {
	set := func(roles []string, isOffered bool) {
		for _, role := range roles {
			rc.isOffered[role] = isOffered
			delete(rc.idleSince, role)
		}
	}
	switch m.Type {
	case scheduler.Call_SUBSCRIBE:
		clear(rc.isOffered)
		set(m.Subscribe.FrameworkInfo.Roles, true)
		set(m.Subscribe.SuppressedRoles, false)
	case scheduler.Call_UPDATE_FRAMEWORK:
		clear(rc.isOffered)
		set(m.UpdateFramework.FrameworkInfo.Roles, true)
		set(m.UpdateFramework.SuppressedRoles, false)
	case scheduler.Call_SUPPRESS:
		set(m.Suppress.Roles, false)
	case scheduler.Call_REVIVE:
		for _, role := range m.Revive.Roles {
			rc.isOffered[role] = true
		}
	}
}

// idleRoles returns the roles that get offers, although no task, deploy or volume could use them.
func (c *checks) idleRoles() (idle []string) {
	if !c.w.has(withRoles) {
		return nil
	}
	for _, role := range []string{"", furtherRole} {
		if c.roles.isOffered[mesosName(role)] && !c.hasDemand(role) {
			idle = append(idle, mesosName(role))
		}
	}
	return idle
}

func (c *checks) hasDemand(role string) bool {
	journal := c.w.journal
	for _, t := range journal.live.byKey {
		if t.State == taskPending && c.specOf(journal.deploy(t.Job, t.Deploy)).MesosRole == role {
			return true
		}
	}
	for _, j := range journal.jobRecords {
		if journal.rollout(j.Key) != nil && c.spec(j).MesosRole == role {
			return true
		}
	}
	for _, v := range journal.volumeRecords {
		if v.Role == role && (v.State == volumeCreating || v.IsLeaving()) {
			return true
		}
	}
	return false
}

// checkIdleRoles checks that a role without demand is suppressed, once all faults have ended.
func (c *checks) checkIdleRoles() {
	if c.offers.calmFrom.IsZero() {
		clear(c.roles.idleSince)
		return
	}
	idle := c.idleRoles()
	for _, role := range []string{ownRole, furtherRole} {
		switch since, wasIdle := c.roles.idleSince[role]; {
		case !slices.Contains(idle, role):
			delete(c.roles.idleSince, role)
		case !wasIdle:
			c.roles.idleSince[role] = c.w.now
		case c.w.now.Sub(since) > maxIdle:
			c.fail("a role without demand is suppressed: %s has had none for %v", role, c.w.now.Sub(since))
		}
	}
}

// checkRoles checks that no ACCEPT of a step mixes roles, and that a role that the leader lacks gets no tasks.
func (d *decision) checkRoles() {
	for _, call := range d.Calls {
		accept, _ := call.(core.Accept)
		for _, id := range accept.Offers {
			if first := accept.Offers[0]; d.offers[id].Role != d.offers[first].Role {
				d.c.fail("an ACCEPT has one role: it uses the offers %s and %s", first, id)
			}
		}
	}
	for _, t := range d.launched {
		spec := d.layout().specOf(t)
		isOnVolume := spec.IsStateful() || isOneOff(t.Job)
		if !isOnVolume && !d.hasRole(spec.MesosRole) {
			d.c.fail("a withdrawn or refused role gets no tasks: %s of %s is launched", t.Id, t.Job)
		}
	}
}

// checkNotRejectedForRole checks an update with which the master may have rejected a launch.
func (c *checks) checkNotRejectedForRole(u core.Update) {
	if strings.Contains(u.Reason, "INVALID") && strings.Contains(u.Message, " role") {
		c.fail("Mesos accepts the role of a launch: %s is rejected: %s", u.Task, u.Message)
	}
}

// checkAllocation checks that all resources of a task are allocated to its job's role, and reserved for no other.
func (c *checks) checkAllocation(x *executorProcess) {
	role := mesosName(x.def.Spec.MesosRole)
	for _, r := range slices.Concat(x.task.Resources, x.task.Executor.Resources) {
		isForeign := len(r.Reservations) > 0 && r.Reservations[0].GetRole() != role
		if isForeign || r.AllocationInfo.GetRole() != role {
			c.fail("a task has only resources of its role: %s of %s in %s has %v", x.def.Task, x.def.Job, role, r)
		}
	}
	switch {
	case role == ownRole && x.a.serves(furtherRole):
		c.w.cover("task beside another role's reservation")
	case role == ownRole:
	case len(x.def.Volumes) > 0:
		c.w.cover("volume in a further role")
	default:
		c.w.cover("task in a further role")
	}
}
