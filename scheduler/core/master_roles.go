package core

import "slices"

// Mesos accepts or refuses the roles of a framework as a whole. After a refusal, the scheduler subscribes with the roles
// that were last accepted, and then with its own alone, so that one wrong role does not stop all jobs. While the
// subscribed roles are not the wanted ones, it keeps trying to change them in place.

// roleRetry is how often the subscribed roles are compared with the wanted ones, in ms.
const roleRetry = 30_000

// roleSubscription has the further roles of the subscription to Mesos. All lists are sorted.
type roleSubscription struct {
	requested []string // in the last SUBSCRIBE
	refusals  int      // of SUBSCRIBE, in a row
	refusal   string   // Mesos's reason for not accepting the wanted roles
	checkAt   int64    // Unix ms
}

// RoleRefusal has the further roles that the scheduler needs, and that Mesos has not accepted.
type RoleRefusal struct {
	Roles  []string
	Reason string // Mesos's message
}

// wantedRoles returns the listed roles, and those that tasks or volumes still use.
func (m *master) wantedRoles() []string {
	roles := m.cfg.Roles.Listed()
	add := func(role string) {
		if role != "" && role != m.cfg.Roles.Own && !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	for _, j := range m.jobByKey {
		for _, d := range j.deploys {
			if cl := d.class; cl != nil && cl.placing.Running() > 0 {
				add(cl.placing.Role())
			}
		}
	}
	for _, v := range m.storage.byID {
		add(v.rec.Role)
	}
	slices.Sort(roles)
	return roles
}

// rolesToRequest returns the further roles for the next SUBSCRIBE.
func (m *master) rolesToRequest() []string {
	wanted := m.wantedRoles()
	accepted := slices.DeleteFunc(slices.Clone(wanted), func(role string) bool {
		return !slices.Contains(m.cluster.AcceptedRoles, role)
	})
	choices := slices.CompactFunc([][]string{wanted, accepted, nil}, slices.Equal)
	m.roles.requested = choices[m.roles.refusals%len(choices)]
	return m.roles.requested
}

// handleRoleRefusal handles a SUBSCRIBE that Mesos has refused for its roles.
func (m *master) handleRoleRefusal(reason string) {
	if m.roles.refusals == 0 {
		m.roles.refusal = redactedText(reason)
	}
	m.roles.refusals++
}

// acceptRoles records the further roles that the scheduler is subscribed to from now on.
func (m *master) acceptRoles(roles []string) {
	if !slices.Equal(roles, m.cluster.AcceptedRoles) {
		m.editCluster().AcceptedRoles = roles
	}
	m.roles.refusals = 0
	m.offers.setFurtherRoles(roles)
	m.recordRefusedRoles(m.wantedRoles())
	m.scheduleRoleCheck()
}

func (m *master) recordRefusedRoles(wanted []string) {
	isAccepted := func(role string) bool { return slices.Contains(m.cluster.AcceptedRoles, role) }
	m.placer.RefusedRoles = slices.DeleteFunc(slices.Clone(wanted), isAccepted)
	if len(m.placer.RefusedRoles) == 0 {
		m.placer.RefusedRoles, m.roles.refusal = nil, ""
	}
}

// scheduleRoleCheck sets a timer for checkRoles, unless the subscribed roles are the listed ones, and no more are used.
func (m *master) scheduleRoleCheck() {
	m.roles.checkAt = 0
	if m.placer.RefusedRoles != nil || !slices.Equal(m.cluster.AcceptedRoles, m.cfg.Roles.Listed()) {
		m.roles.checkAt = m.now + roleRetry
		m.timers.add(timer{at: m.roles.checkAt, kind: timerRoles})
	}
}

// checkRoles asks Mesos for the wanted roles, if they are not the subscribed ones.
func (m *master) checkRoles() {
	if !m.mesos.subscribed || m.roles.checkAt == 0 || m.now < m.roles.checkAt {
		return
	}
	m.charge((len(m.jobByKey) + len(m.storage.byID)) / visitsPerUnit)
	m.requestRoles()
	m.scheduleRoleCheck()
}

func (m *master) requestRoles() {
	if wanted := m.wantedRoles(); !slices.Equal(wanted, m.cluster.AcceptedRoles) {
		m.call(UpdateRoles{Roles: wanted, Unsuppressed: m.offers.unsuppressedRoles()})
	}
}

// followVolumeRoles subscribes to the role of a volume that a list of agents has revealed.
func (m *master) followVolumeRoles() {
	if m.storage.hasNewRole && m.mesos.subscribed {
		m.storage.hasNewRole = false
		m.requestRoles()
	}
}

// handleRolesUpdated handles the response to UpdateRoles.
func (m *master) handleRolesUpdated(e RolesUpdated) {
	if e.Refusal != "" {
		m.roles.refusal = redactedText(e.Refusal)
		m.recordRefusedRoles(m.wantedRoles())
		m.scheduleRoleCheck()
		return
	}
	m.acceptRoles(e.Roles)
	m.placer.WantsOffers = true // Mesos may have applied the update after a later REVIVE
}
