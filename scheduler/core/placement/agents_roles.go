package placement

import "slices"

// Mesos allocates each offer to one role, and no ACCEPT, executor or volume may combine two. A role is "" for the
// scheduler's own, and otherwise one of its further roles, which have only the agents with a reservation for them.
//
// An agent is always in one role: its offers, its size and its free resources are those of that role. A class of
// another role gets a copy without offers from agent.in.

// RoleSize is the part of an agent that a role may use: its reservations, and everything that is not reserved.
type RoleSize struct {
	Role       string
	Total      Amounts
	TotalPorts []PortRange
	Storage    *Storage
}

// Reserved returns what an operator has reserved for the role.
func (s *RoleSize) Reserved() Amounts {
	if s.Storage == nil {
		return Amounts{}
	}
	return s.Storage.Unreservable
}

// roleShare is a role on an agent that has reservations for further roles.
type roleShare struct {
	RoleSize
	lastFree Amounts // agent.lastFree while the agent is in another role
}

// shareOf returns the share of a role, or nil.
func (a *agent) shareOf(role string) *roleShare {
	if i := slices.IndexFunc(a.shares, func(s *roleShare) bool { return s.Role == role }); i >= 0 {
		return a.shares[i]
	}
	return nil
}

// serves reports whether the tasks of a role can run on an agent.
func (a *agent) serves(role string) bool {
	if role == "" {
		return a.otherRole == ""
	}
	return a.shareOf(role) != nil
}

// in returns an agent as the tasks of a role see it, perhaps as a copy.
func (a *agent) in(role string) *agent {
	if a.role == role {
		return a
	}
	return a.copyIn(role)
}

func (a *agent) copyIn(role string) *agent {
	share := a.shareOf(role)
	if share == nil {
		return a // a filter rejects it
	}
	view := *a
	view.offers, view.free, view.ports, view.nports, view.reserved = nil, Amounts{}, nil, 0, 0
	view.adopt(share)
	return &view
}

// turnTo puts an agent without offers into a role that has a share of it.
func (a *agent) turnTo(role string) {
	if a.role == role {
		return
	}
	if old := a.shareOf(a.role); old != nil {
		old.lastFree = a.lastFree
	}
	a.adopt(a.shareOf(role))
}

func (a *agent) adopt(share *roleShare) {
	a.role, a.lastFree = share.Role, share.lastFree
	a.setSize(share.RoleSize)
}

func (a *agent) setSize(size RoleSize) {
	a.total, a.totalPorts, a.storage.listed = size.Total, size.TotalPorts, size.Storage
	a.countApart()
}

// countApart updates how much of an agent's use lies outside its total, in the reservations of its other roles. Tasks
// take their role's reservations first.
func (a *agent) countApart() {
	a.apart = Amounts{}
	for _, s := range a.shares {
		if s.Role != a.role {
			a.apart = a.apart.Plus(a.usedIn(s.Role).Min(s.Reserved()))
		}
	}
}

// usedIn returns the resources of a role's tasks, apart from those on volumes.
func (a *agent) usedIn(role string) Amounts {
	if role != "" {
		return a.usedByRole[role]
	}
	used := a.used.Minus(a.storage.used)
	for _, other := range a.usedByRole {
		used = used.Minus(other)
	}
	return used
}

// countInRole adds the need of a launched task, which is negative once it has ended, to the use of its role.
func (a *agent) countInRole(cl *Class, need Amounts) {
	if cl.role != "" && !cl.isReserved() {
		if a.usedByRole == nil {
			a.usedByRole = map[string]Amounts{}
		}
		a.usedByRole[cl.role] = a.usedByRole[cl.role].Plus(need)
	}
	if a.shares != nil {
		a.countApart()
	}
}

// addShare gives a further role a share of an agent, whose size the next list has.
func (p *Placer) addShare(a *agent, role string) {
	if a.shares == nil {
		own := RoleSize{Total: a.total, TotalPorts: a.totalPorts, Storage: a.storage.listed}
		a.shares = []*roleShare{{RoleSize: own}}
	}
	a.shares = append(a.shares, &roleShare{RoleSize: RoleSize{Role: role}})
	p.EligibilityChanged = true
}

// syncRoles updates the sizes of an agent from the master's list. It reports whether a role has gained or lost room.
func (p *Placer) syncRoles(a *agent, known *Agent) (hasChanged bool) {
	own := RoleSize{Total: known.Total, TotalPorts: known.TotalPorts, Storage: known.Storage}
	hasChanged, a.otherRole = a.otherRole != known.OtherRole, known.OtherRole
	if a.shares == nil && known.Roles == nil {
		hasChanged = hasChanged || a.total != own.Total
		a.setSize(own)
		return hasChanged
	}
	listed := append([]RoleSize{own}, known.Roles...)
	for _, size := range listed {
		if size.Role != "" && a.shareOf(size.Role) == nil {
			p.addShare(a, size.Role)
		}
	}
	a.shares = slices.DeleteFunc(a.shares, func(s *roleShare) bool {
		i := slices.IndexFunc(listed, func(size RoleSize) bool { return size.Role == s.Role })
		if i < 0 {
			return !a.hasOffersIn(s.Role) // these may be newer than the list
		}
		hasChanged = hasChanged || s.Total != listed[i].Total
		s.RoleSize = listed[i]
		return false
	})
	if len(a.offers) == 0 {
		a.turnTo(a.usualRole())
	}
	a.setSize(a.shareOf(a.role).RoleSize)
	if len(a.shares) == 1 {
		a.shares = nil
	}
	return hasChanged
}

// usualRole returns the role of an agent with shares while it has no offers.
func (a *agent) usualRole() string {
	if a.otherRole != "" && len(a.shares) > 1 {
		return a.shares[1].Role
	}
	return ""
}

func (a *agent) hasOffersIn(role string) bool {
	isInRole := func(o Offer) bool { return o.Role == role }
	return slices.ContainsFunc(a.offers, isInRole) || slices.ContainsFunc(a.parked, isInRole)
}

// RoleStatus is an agent as the tasks of one role see it.
type RoleStatus struct {
	RoleSize
	Used Amounts // of Total, by all roles
}

// addRoles completes the status of an agent with shares: its totals cover all of them.
func (s *Status) addRoles(a *agent) {
	s.OfferRole = a.role
	for _, share := range a.shares {
		s.Roles = append(s.Roles, RoleStatus{share.RoleSize, s.Used.Above(a.in(share.Role).apart)})
		if share.Role == "" {
			s.Total, s.TotalPorts, s.Storage = share.Total, share.TotalPorts, share.Storage
		} else {
			s.Total = s.Total.Plus(share.Reserved())
		}
	}
}

// In returns the status of an agent with only the size and the offers of a role, if that has a share of it.
func (s Status) In(role string) Status {
	i := slices.IndexFunc(s.Roles, func(r RoleStatus) bool { return r.Role == role })
	if i < 0 {
		return s
	}
	r := s.Roles[i]
	s.Total, s.TotalPorts, s.Storage, s.Used, s.Roles = r.Total, r.TotalPorts, r.Storage, r.Used, s.Roles[i:i+1]
	if s.OfferRole != role {
		s.OfferRole, s.Offered, s.Holds, s.Ports = role, Amounts{}, false, 0
	}
	return s
}
