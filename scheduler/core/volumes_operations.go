package core

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// VolumeOperation is an offer operation on the resources with one label.
type VolumeOperation struct {
	Kind  VolumeOperationKind
	Label placement.VolumeLabel
	// Amounts to reserve or unreserve. Create and Grow add its Disk, which is reserved already, to the volume.
	Amounts placement.Amounts
	// Mount is the root of a mount disk to reserve, to unreserve, or to create the volume on.
	Mount string
}

// VolumeOperationKind is the type of an offer operation.
type VolumeOperationKind string

// The offer operations, by their names in Mesos.
const (
	Reserve   VolumeOperationKind = "RESERVE"
	Unreserve VolumeOperationKind = "UNRESERVE"
	Create    VolumeOperationKind = "CREATE"
	Grow      VolumeOperationKind = "GROW_VOLUME"
	Destroy   VolumeOperationKind = "DESTROY"
)

const (
	// maxVolumeActions is how many changes of reservations a step makes.
	maxVolumeActions = 64
	// volumeRetry is how often waiting volumes and their tasks are checked without new offers, in ms.
	volumeRetry = 1_000
	// creationTimeout is how long a new instance waits for room on its agent, before it chooses again, in ms.
	creationTimeout = 30_000
)

// releaseSurplus returns the resources that reservations no longer need. That takes nothing from the queue.
func (vs *volumes) releaseSurplus() {
	vs.room = min(vs.mesos.windows.launches.room(), maxVolumeActions)
	if len(vs.busy) == 0 || !vs.isDue && vs.now < vs.dueAt {
		return
	}
	earlier := vs.storage.demand
	vs.isDue, vs.dueAt, vs.storage.demand = false, vs.now+volumeRetry, map[string]bool{}
	if !vs.mesos.subscribed {
		return // the next list of agents touches all sets
	}
	if vs.hasCensus() && !vs.inRestoreGrace() {
		vs.serveBusy(earlier)
	}
	for _, agent := range sortedKeys(vs.storage.operations) {
		vs.call(Accept{Agent: agent, Offers: vs.placer.TakeAll(agent), Operations: vs.storage.takeOperations(agent)})
	}
	if len(vs.storage.demand) > 0 && vs.now >= vs.reviveAt { // their agents' offers may have been declined
		vs.placer.WantsOffers, vs.reviveAt = true, vs.now+capacityWait
	}
}

// armTimer schedules the next call of releaseSurplus.
func (vs *volumes) armTimer() {
	switch {
	case len(vs.busy) == 0 || !vs.mesos.subscribed:
	case vs.isDue:
		vs.offers.checkDue(vs.now + minPause)
	default:
		vs.offers.checkDue(vs.dueAt)
	}
}

// serveBusy lets the busy sets take turns. earlier is the demand before that.
func (vs *volumes) serveBusy(earlier map[string]bool) {
	limit := vs.placer.Visits + scanBudget
	for range len(vs.busy) {
		set := vs.busy[0]
		vs.busy = vs.busy[1:]
		if !set.dirty && !set.isBusy() {
			set.busy = false
			continue
		}
		vs.busy = append(vs.busy, set)
		if !set.dirty {
			vs.serve(set)
		}
		if vs.room <= 0 || vs.placer.Visits >= limit {
			vs.dueAt = vs.now + sharedPassInterval
			maps.Copy(vs.storage.demand, earlier) // of the sets that have not had their turn
			return
		}
	}
}

func (vs *volumes) serve(set *volumeSet) {
	vs.trace.job(vs.jobByKey[set.key], Placing)
	vs.placer.Visits += 1 + len(set.unsettled)
	for _, v := range set.unsettled {
		if vs.room > 0 && !v.isSettled() && v.retryAt <= vs.now {
			vs.adjust(v)
		}
	}
	j := vs.jobByKey[set.key]
	if j == nil {
		return
	}
	if set.hasQueued {
		vs.storage.demand[j.role()] = true
	}
	if vs.now >= set.retryAt && (set.hasQueued || len(set.refused) > 0) {
		set.retryAt = vs.now + volumeRetry
		j.unblock() // the choice of an agent depends on the time, and on agents without offers
		vs.retryReturns(set, j)
	}
}

// takeOperations returns the operations for an agent's ACCEPT.
func (st *storage) takeOperations(agent string) []VolumeOperation {
	defer delete(st.operations, agent)
	return st.operations[agent]
}

// adjust releases as much of a volume's surplus as its agent offers.
func (vs *volumes) adjust(v *volume) {
	offered, hasOffers := vs.placer.Offered(v.rec)
	vs.storage.demand[v.rec.Role] = true
	switch {
	case !hasOffers:
	case v.isOutdatedBy(offered):
		return
	case v.rec.IsLeaving() && v.borrower != nil:
	case v.rec.IsLeaving():
		vs.dismantle(v, offered)
	default:
		vs.send(v, Unreserve, v.surplus().Min(offered.Spare), "")
	}
	if v.sentAt == 0 {
		vs.handleShortage(v)
		return
	}
	vs.room--
	vs.updateHeadroom(v) // the released resources may be offered before the reconciliation
	vs.storage.touch(v.rec.Job)
}

// provide reserves what a volume lacks for a goal, which placement has granted, and creates or grows it. Growth is
// irreversible, so it waits until the old task has ended.
func (vs *volumes) provide(v *volume, g volumeGoal) {
	rec, added, mount := v.rec, v.missingFor(g), ""
	offered, _ := vs.placer.Offered(rec)
	if rec.Mount != v.reserved.Mount && vs.placer.OffersMount(rec.Agent, rec.Mount) {
		mount = rec.Mount
	}
	vs.send(v, Reserve, added, mount)
	disk, growth := offered.Spare.Disk+added.Disk, g.room-v.reserved.Size
	switch isNew := v.reserved.Size == 0; {
	case isNew && rec.Mount != "" && (mount != "" || offered.Mount != ""):
		vs.send(v, Create, placement.Amounts{}, rec.Mount)
	case isNew && rec.Mount == "" && disk >= min(rec.Size, g.room):
		vs.send(v, Create, placement.Amounts{Disk: min(rec.Size, g.room)}, "")
	case v.sentAt == 0 && vs.userOf(v) == nil && offered.Size > 0 && rec.Mount == "" && growth > 0 && disk >= growth:
		vs.send(v, Grow, placement.Amounts{Disk: growth}, "")
	}
}

// isOutdatedBy reports whether the offers have more of a reservation than the last list.
func (v *volume) isOutdatedBy(offered placement.Reservation) bool {
	return offered.Size > v.reserved.Size || offered.Spare.Above(v.reserved.Spare) != placement.Amounts{}
}

// dismantle returns all that is offered of a reservation.
func (vs *volumes) dismantle(v *volume, offered placement.Reservation) {
	if offered.Size > 0 {
		if v.rec.State != volumeRemoving {
			return
		}
		if vs.needsVerification(v) {
			vs.storage.unverified = append(vs.storage.unverified, v)
			vs.room--
			return
		}
		v.verifiedUntil = 0
		vs.send(v, Destroy, placement.Amounts{Disk: offered.Size}, offered.Mount)
		if offered.Mount == "" {
			offered.Spare.Disk += offered.Size
		}
	}
	vs.send(v, Unreserve, offered.Spare, offered.Mount)
}

// needsVerification reports whether a task has to check a volume's disk first, since Mesos erases whichever is there.
func (vs *volumes) needsVerification(v *volume) bool {
	return !v.rec.Forced && v.verifiedUntil < vs.now
}

// send adds an operation to the ACCEPT of a volume's agent, unless it is empty, and predicts its effect.
func (vs *volumes) send(v *volume, kind VolumeOperationKind, amounts placement.Amounts, mount string) {
	if amounts == (placement.Amounts{}) && mount == "" {
		return
	}
	rec, r := v.rec, &v.reserved
	all := vs.storage.operations
	all[rec.Agent] = append(all[rec.Agent], VolumeOperation{Kind: kind, Amounts: amounts, Mount: mount,
		Label: placement.VolumeLabel{Cluster: vs.clusterLabel(), ID: rec.Id, Job: rec.Job, Name: rec.Name,
			Instance: rec.Instance, CreatedAt: rec.CreatedAt}})
	v.sentAt = vs.now
	if v.delivery.session != vs.mesos.number {
		v.delivery = delivery{session: vs.mesos.number}
	}
	v.delivery.inFlight++
	switch kind {
	case Reserve:
		r.Spare = r.Spare.Plus(amounts)
		if mount != "" {
			r.Mount = mount
		}
	case Unreserve:
		r.Spare = r.Spare.Minus(amounts)
		if mount != "" {
			r.Mount = ""
		}
	case Create, Grow:
		r.Size, r.Spare = r.Size+amounts.Disk, r.Spare.Minus(amounts)
		if mount != "" {
			r.Size = rec.Size
		}
	case Destroy:
		r.Size = 0
		if mount == "" {
			r.Spare = r.Spare.Plus(amounts)
		}
	}
}

// handleShortage reports a volume whose agent has offered too little for a while. An instance that has no volume yet
// then chooses another agent.
func (vs *volumes) handleShortage(v *volume) {
	if v.shortSince == 0 {
		v.shortSince = vs.now
	}
	waited := vs.now - vs.sinceUnstalled(v.shortSince)
	missing, siblings := v.missingFor(v.awaited), v.set.attached(v.rec.Instance)
	siblings = slices.DeleteFunc(slices.Clone(siblings), func(other *volume) bool {
		return !other.isNeeded() || other.rec.Agent != v.rec.Agent
	})
	switch {
	case waited < capacityWait, v.rec.State == volumeLost:
	case v.rec.State == volumeCreating && waited >= creationTimeout &&
		!slices.ContainsFunc(siblings, (*volume).mayExist):
		for _, sibling := range siblings {
			vs.release(sibling)
		}
	case missing != placement.Amounts{} && !vs.placer.HasRoom(v.rec, missing):
		vs.setProblem(v, "needs "+missing.String()+" more on "+v.rec.Host+", which lacks the capacity")
	case waited >= creationTimeout && (v.rec.IsLeaving() || v.rec.State == volumeCreating):
		vs.setProblem(v, "waits for Mesos to offer its disk on "+v.rec.Host)
	}
}

func (v *volume) mayExist() bool { return v.rec.State != volumeCreating || !v.isKnown || v.sentAt != 0 }
