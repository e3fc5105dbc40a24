package core

import (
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
	// maxVolumeActions is how many launches and changes of volumes a step makes.
	maxVolumeActions = 64
	// volumeRetry is how often waiting volumes and their tasks are checked without new offers, in ms.
	volumeRetry = 1_000
	// homeTimeout is how long a new instance waits for room on the agent that it chose, before it chooses again, in ms.
	homeTimeout = 30_000
)

// useOffers sends the operations that volumes need, and launches their tasks. It goes ahead of the queue, since these
// have only one agent to choose from.
func (vs *volumes) useOffers() {
	if len(vs.busy) == 0 || !vs.isDue && vs.now < vs.dueAt {
		return
	}
	vs.isDue, vs.dueAt, vs.storage.demand = false, vs.now+volumeRetry, false
	if !vs.mesos.subscribed {
		return // the next list of agents touches all sets
	}
	if vs.hasCensus() && !vs.inRestoreGrace() {
		vs.serveBusy()
	}
	for _, accept := range vs.accepts {
		accept.Offers = vs.placer.Take(accept.Agent, placement.Amounts{})
		vs.call(*accept)
	}
	vs.accepts = nil
	if vs.storage.demand && vs.now >= vs.reviveAt { // their agents' offers may have been declined
		vs.placer.WantsOffers, vs.reviveAt = true, vs.now+capacityWait
	}
}

// armTimer schedules the next call of useOffers.
func (vs *volumes) armTimer() {
	switch {
	case len(vs.busy) == 0 || !vs.mesos.subscribed:
	case vs.isDue:
		vs.offers.checkDue(vs.now + minPause)
	default:
		vs.offers.checkDue(vs.dueAt)
	}
}

// serveBusy lets the busy sets take turns.
func (vs *volumes) serveBusy() {
	vs.room = min(vs.mesos.windows.launches.room(), maxVolumeActions)
	limit := vs.placer.Visits + scanBudget
	for range len(vs.busy) {
		set := vs.busy[0]
		vs.busy = vs.busy[1:]
		if !set.dirty && len(set.pending)+len(set.unsettled) == 0 {
			set.busy = false
			continue
		}
		vs.busy = append(vs.busy, set)
		if !set.dirty {
			vs.serve(set)
		}
		if vs.room <= 0 || vs.placer.Visits >= limit {
			vs.dueAt, vs.storage.demand = vs.now+sharedPassInterval, true
			return
		}
	}
}

func (vs *volumes) serve(set *volumeSet) {
	vs.trace.job(vs.jobByKey[set.key], Placing)
	vs.placer.Visits += len(set.unsettled) + len(set.pending)
	for _, v := range set.unsettled {
		if vs.room > 0 && !v.isSettled() && v.retryAt <= vs.now {
			vs.adjust(v)
		}
	}
	for _, t := range set.pending {
		if vs.room > 0 && t.rec.State == taskPending && (t.run == nil || !t.run.awaitsSweep()) {
			vs.start(set, t)
		}
	}
}

// acceptOn returns the ACCEPT that this step sends for an agent.
func (vs *volumes) acceptOn(agent string) *Accept {
	i := slices.IndexFunc(vs.accepts, func(a *Accept) bool { return a.Agent == agent })
	if i < 0 {
		i, vs.accepts = len(vs.accepts), append(vs.accepts, &Accept{Agent: agent})
	}
	return vs.accepts[i]
}

// adjust brings a volume's reservation as close to its goal as the offers of its agent allow.
func (vs *volumes) adjust(v *volume) {
	offered, hasOffers := vs.placer.Offered(v.rec.Agent, v.rec.Id)
	vs.storage.demand = true
	switch {
	case !hasOffers:
	case offered.Size > v.reserved.Size, offered.Spare.Above(v.reserved.Spare) != placement.Amounts{}:
		return // the list is outdated
	case v.rec.IsLeaving():
		vs.dismantle(v, offered)
	case v.rec.State == volumeLost:
		vs.send(v, Unreserve, offered.Spare, "")
	default:
		vs.provide(v, offered)
	}
	if v.sentAt == 0 {
		vs.handleShortage(v)
		return
	}
	vs.room--
	vs.storage.touch(v.rec.Job)
}

// provide reserves what a volume lacks, and creates or grows it. Only otherwise does it return a surplus.
func (vs *volumes) provide(v *volume, offered placement.Reservation) {
	rec, spare := v.rec, v.spareFor(v.goal)
	added, mount := vs.placer.TakeUnreserved(rec.Agent, vs.worthReserving(v)), ""
	if rec.Mount != v.reserved.Mount && vs.placer.OffersMount(rec.Agent, rec.Mount) {
		mount = rec.Mount
	}
	vs.send(v, Reserve, added, mount)
	disk, growth := offered.Spare.Disk+added.Disk, v.goal.size-v.reserved.Size
	isComplete := spare.Above(v.reserved.Spare) == placement.Amounts{}
	switch isNew := v.reserved.Size == 0; {
	case isNew && isComplete && rec.Mount != "" && (mount != "" || offered.Mount != ""):
		vs.send(v, Create, placement.Amounts{}, rec.Mount)
	case isNew && isComplete && rec.Mount == "" && disk >= min(rec.Size, v.goal.room):
		vs.send(v, Create, placement.Amounts{Disk: min(rec.Size, v.goal.room)}, "")
	case v.sentAt != 0:
	case offered.Size > 0 && rec.Mount == "" && growth > 0 && disk >= growth:
		vs.send(v, Grow, placement.Amounts{Disk: growth}, "")
	default:
		vs.send(v, Unreserve, v.reserved.Spare.Above(spare).Min(offered.Spare), "")
	}
}

// worthReserving returns what a volume lacks for its goal, or if that can never fit, for its next launch. A part of
// something that never fits would only keep other jobs out.
func (vs *volumes) worthReserving(v *volume) placement.Amounts {
	for _, goal := range []volumeGoal{v.goal, {forTask: v.goal.forLaunch, room: v.goal.size}} {
		if missing := v.spareFor(goal).Above(v.reserved.Spare); vs.placer.CanEverReserve(v.rec.Agent, missing) {
			return missing
		}
	}
	return placement.Amounts{}
}

// dismantle returns all that is offered of a reservation.
func (vs *volumes) dismantle(v *volume, offered placement.Reservation) {
	if offered.Size > 0 {
		if v.rec.State != volumeRemoving {
			return
		}
		vs.send(v, Destroy, placement.Amounts{Disk: offered.Size}, offered.Mount)
		if offered.Mount == "" {
			offered.Spare.Disk += offered.Size
		}
	}
	vs.send(v, Unreserve, offered.Spare, offered.Mount)
}

// send adds an operation to the ACCEPT of a volume's agent, unless it is empty, and predicts its effect.
func (vs *volumes) send(v *volume, kind VolumeOperationKind, amounts placement.Amounts, mount string) {
	if amounts == (placement.Amounts{}) && mount == "" {
		return
	}
	rec, r := v.rec, &v.reserved
	accept := vs.acceptOn(rec.Agent)
	accept.Operations = append(accept.Operations, VolumeOperation{Kind: kind, Amounts: amounts, Mount: mount,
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
	missing, siblings := v.spareFor(v.goal).Above(v.reserved.Spare), v.set.attached(v.rec.Instance)
	switch {
	case waited < capacityWait, v.rec.State == volumeLost:
	case v.rec.State == volumeCreating && waited >= homeTimeout && !slices.ContainsFunc(siblings, (*volume).mayExist):
		for _, sibling := range siblings {
			vs.release(sibling)
		}
	case missing != placement.Amounts{}:
		vs.setProblem(v, "needs "+missing.String()+" more on "+v.rec.Host+", which has no room")
	case waited >= homeTimeout && (v.rec.IsLeaving() || v.rec.State == volumeCreating):
		vs.setProblem(v, "waits for Mesos to offer its disk on "+v.rec.Host)
	}
}

func (v *volume) mayExist() bool { return v.rec.State != volumeCreating || !v.isKnown || v.sentAt != 0 }
