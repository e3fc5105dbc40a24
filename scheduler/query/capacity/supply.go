package capacity

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Sums of resources cover only the shared capacity, which all jobs may use. Dedicated agents and the reservations of
// further roles are no part of it, and their tasks are no demand on it.

// IsShared reports whether an agent takes the tasks of jobs that ask for neither a dedication nor a role.
func IsShared(a *placement.Status) bool { return len(a.Dedications) == 0 && a.OtherRole == "" }

// Free returns the resources of an agent that no framework uses.
func Free(a *placement.Status) placement.Amounts { return a.Total.Above(a.Used).Minus(usedByOthers(a)) }

// usedByOthers returns how much of an agent's total other frameworks take. Some of their use may lie in their own
// reservations, which the total lacks. An offer proves that.
func usedByOthers(a *placement.Status) placement.Amounts {
	return a.Neighbors.Used.Min(a.Total.Above(a.Used).Above(a.Offered))
}

// Emptied returns an agent as it would be without tasks, volumes, holds and other frameworks.
func Emptied(a *placement.Status) *placement.Status {
	empty := &placement.Status{
		ID: a.ID, Host: a.Host, Active: true, Attributes: a.Attributes, Total: a.Total, TotalPorts: a.TotalPorts,
		Images: a.Images, Dedications: a.Dedications, OtherRole: a.OtherRole, RefusedRoles: a.RefusedRoles,
	}
	for _, r := range a.Roles {
		size := placement.RoleSize{Role: r.Role, Total: r.Total, TotalPorts: r.TotalPorts}
		empty.Roles = append(empty.Roles, placement.RoleStatus{RoleSize: size})
	}
	return empty
}

// Resized returns an agent with another total. Each of its roles gains or loses the difference.
func Resized(a placement.Status, total placement.Amounts) *placement.Status {
	a.Roles = slices.Clone(a.Roles)
	for i := range a.Roles {
		a.Roles[i].Total = a.Roles[i].Total.Plus(total).Above(a.Total)
	}
	a.Total = total
	return &a
}

// sharedPart returns a shared agent without its further roles, and without what other frameworks take.
func sharedPart(a *placement.Status) *placement.Status {
	own := a.In("")
	return Resized(own, own.Total.Minus(usedByOthers(&own)))
}

// usable returns the shared capacity of an agent that other frameworks, further roles and per-agent services leave.
func (l *load) usable(a *placement.Status) placement.Amounts {
	if !IsShared(a) {
		return placement.Amounts{}
	}
	own := a.In("")
	reserved := a.Total.Minus(own.Total)
	overflow := l.usedInRoles[a.ID].Above(reserved) // their tasks take the reservations first
	return own.Total.Above(usedByOthers(&own).Plus(overflow).Plus(l.perAgent[a.ID].needs))
}

// IsSetAside reports whether a dedication or a further role has any part of an agent.
func IsSetAside(a *placement.Status) bool { return len(a.Dedications)+len(a.Roles) > 0 }

func (l *load) indexSetAside(s *State) {
	l.setAside, l.usedInRoles = map[string]*placement.Status{}, map[string]placement.Amounts{}
	for i := range s.Observed.Agents {
		if a := &s.Observed.Agents[i]; IsSetAside(a) {
			l.setAside[a.ID] = a
		}
	}
}

// roleOf returns the further role of a launched task, or "".
func (l *load) roleOf(s *State, t *record.Task) string {
	if l.setAside[t.Agent] == nil { // spares most tasks the lookup of their spec
		return ""
	}
	if spec := s.Spec(t.Job, t.Deploy); spec != nil {
		return spec.MesosRole
	}
	return ""
}

// usesShared reports whether a launched task is demand on the shared capacity.
func (l *load) usesShared(s *State, t *record.Task) bool {
	a := l.setAside[t.Agent]
	return a == nil || IsShared(a) && l.roleOf(s, t) == ""
}
