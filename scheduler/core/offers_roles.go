package core

import "slices"

// Mesos offers unreserved resources to every role that is not suppressed, and a further role can use few of them. So
// each is suppressed without demand, and revived far less often than the scheduler's own.

const (
	// furtherReviveInterval is the minimum time between the REVIVE calls of a further role with lasting demand, in ms.
	furtherReviveInterval = 2_000
	// turnRefuseSeconds is how long Mesos offers an agent only to the other roles after the turn of one.
	turnRefuseSeconds = 5
	// turnInterval is the minimum time between two checks of all turns, in ms.
	turnInterval = 20
)

// roleOffers is the state of one role's offers. The times are in Unix ms.
type roleOffers struct {
	role       string // "" for the scheduler's own
	suppressed bool
	revivedAt  int64
	idleSince  int64 // when demand ended; 0 while there is some
	holdUntil  int64 // no held offer has to be returned before then; 0 if unknown
}

// furtherRole is a further role that the scheduler is subscribed to.
type furtherRole struct {
	roleOffers
	wantsOffers bool // see Placer.WantsOffers
}

// setFurtherRoles follows a change of the subscribed roles. New ones are suppressed.
func (o *offers) setFurtherRoles(roles []string) {
	further := make([]*furtherRole, len(roles))
	for i, role := range roles {
		further[i] = &furtherRole{roleOffers: roleOffers{role: role, suppressed: true}}
		if old := slices.IndexFunc(o.further, func(r *furtherRole) bool { return r.role == role }); old >= 0 {
			further[i] = o.further[old]
		}
	}
	o.further = further
}

// unsuppressedRoles returns the roles that Mesos makes offers to.
func (o *offers) unsuppressedRoles() (roles []string) {
	if !o.suppressed {
		roles = append(roles, "")
	}
	for _, r := range o.further {
		if !r.suppressed {
			roles = append(roles, r.role)
		}
	}
	return roles
}

// adjustFurtherRoles is adjustOffers for the further roles. freed means that a task has ended.
func (o *offers) adjustFurtherRoles(freed bool) {
	if ids := o.placer.TakeUseless(); ids != nil {
		o.call(Decline{Offers: ids, RefuseSeconds: refuseSeconds})
		o.hasFreedForOwnRole = true
	}
	var wanted []string
	for _, r := range o.further {
		if !o.hasDemand(r.role) {
			o.suppressIdle(r)
			continue
		}
		wanted = append(wanted, r.role)
		r.idleSince, r.wantsOffers = 0, r.wantsOffers || freed || o.placer.WantsOffers
		if r.suppressed || r.wantsOffers && o.checkDue(r.revivedAt+furtherReviveInterval) {
			r.suppressed, r.wantsOffers, r.revivedAt = false, false, o.now
			o.call(Revive{Role: r.role})
		}
		o.declineOlderThan(&r.roleOffers, o.holdTime())
	}
	if o.placer.HasTurns() {
		o.endTurns(wanted)
	}
}

// suppressIdle suppresses a further role, and declines its offers, once it has had no demand for a while.
func (o *offers) suppressIdle(r *furtherRole) {
	if r.idleSince == 0 {
		r.idleSince = o.now
	}
	if !r.suppressed && !o.checkDue(r.idleSince+holdIdle) {
		o.declineOlderThan(&r.roleOffers, o.holdTime())
		return
	}
	if !r.suppressed {
		r.suppressed = true
		o.call(Suppress{Role: r.role})
	}
	if o.placer.IsOffering(r.role) {
		o.declineOlderThan(&r.roleOffers, 0)
	}
}

// endTurns declines the offers of agents that another role wants. wanted has the further roles with demand.
func (o *offers) endTurns(wanted []string) {
	if !o.checkDue(o.turnsCheckedAt + turnInterval) {
		return
	}
	o.turnsCheckedAt = o.now
	if o.hasDemand("") {
		wanted = append(wanted, "")
	}
	ids, next := o.placer.EndTurns(wanted)
	if next != 0 {
		o.checkDue(next)
	}
	if ids != nil {
		o.call(Decline{Offers: ids, RefuseSeconds: turnRefuseSeconds})
	}
}
