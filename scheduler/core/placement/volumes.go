package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A task with persistent volumes is queued like any other. But while its instance's reservation lacks something, its
// turn reserves that, and it stays in the queue. From its first reservation on, it is pinned.

// Reserver keeps the volumes and their reservations.
type Reserver interface {
	// AgentOf returns the agent of a task's volumes, or "" if it has yet to be chosen.
	AgentOf(Task) string
	// Compare returns the demand of an instance for a class, whatever is offered or running.
	Compare(cl *Class, instance uint32) Demand
	// DemandOf returns the demand of a queued task now. If it is met, the offers have the reservation.
	DemandOf(Task) Demand
	// Reserve uses the offers of an agent for a task's demand, and reports whether it did.
	Reserve(Task, Place) bool
}

// Demand is the state of an instance's reservation, compared with the needs of its next task.
type Demand struct {
	Instance      uint32
	Agent, Volume string  // "" if the agent has yet to be chosen
	Role          string  // that the volumes are reserved for
	Missing       Amounts // to reserve on that agent
	// IsMet means that the task needs no operation on the reservation.
	IsMet bool
	// IsOneOff means that the task only maintains the volumes, so neither a drain nor their region bars it.
	IsOneOff bool
	// Reattaches means that the instance is about to return to abandoned volumes.
	Reattaches bool
	// Wait is why no offer would help at present, or "".
	Wait string

	// Avoid is the agent of an abandoned volume.
	Avoid string
	// Orphans has the host of each instance that may return to an orphaned volume.
	Orphans []string
	// Since is when the wait for an agent began, Unix ms.
	Since int64
}

// volumeNeeds are the persistent volumes of a class.
type volumeNeeds struct {
	root   int64   // total size of those on the root disk, which Class.need includes
	mounts []int64 // sizes of those on mount disks
	choice choice
}

func (cl *Class) setVolumes(spec *api.Spec) {
	all := spec.PersistentVolumes()
	if len(all) == 0 {
		return
	}
	cl.volumes, cl.isSlow = &volumeNeeds{choice: choice{timeout: ChoiceTimeout(spec)}}, true
	for _, v := range all {
		if v.Disk == api.DiskMount {
			cl.volumes.mounts = append(cl.volumes.mounts, SizeOf(v))
		} else {
			cl.volumes.root += SizeOf(v)
		}
	}
	cl.need.Disk += cl.volumes.root
}

// isReserved reports whether the tasks of a class run on reservations, which count for the rules in their place.
func (cl *Class) isReserved() bool { return cl.volumes != nil }

// TaskNeed returns the resources of a task and its executor, without its volumes.
func (cl *Class) TaskNeed() Amounts {
	if !cl.isReserved() {
		return cl.need
	}
	return cl.need.Minus(Amounts{Disk: cl.volumes.root})
}

// smallestMount returns the smallest free mount disk with at least a size, or the zero Mount.
func (cl *Class) smallestMount(a *agent, size int64, except []Mount) (best Mount) {
	for s := range a.storages {
		for _, m := range s.Mounts {
			if m.Size >= size && !slices.Contains(except, m) && !cl.IsMountTaken(a.host, m.Root) &&
				(best.Size == 0 || cmp.Or(cmp.Compare(m.Size, best.Size), cmp.Compare(m.Root, best.Root)) < 0) {
				best = m
			}
		}
	}
	return best
}

// mountsOn returns a mount disk for each size, and false if there are too few.
func (cl *Class) mountsOn(a *agent, sizes []int64) (chosen []Mount, ok bool) {
	for _, size := range sizes {
		m := cl.smallestMount(a, size, chosen)
		if m.Size == 0 {
			return nil, false
		}
		chosen = append(chosen, m)
	}
	return chosen, true
}

// ChooseMounts returns a mount disk of an agent for each size, and false if there are too few.
func (p *Placer) ChooseMounts(cl *Class, agent string, sizes []int64) ([]Mount, bool) {
	return cl.mountsOn(p.agents[agent], sizes)
}

// Offered returns the part of a volume's reservation that is in its agent's offers, and whether there are any offers
// in its role.
func (p *Placer) Offered(v *record.Volume) (sum Reservation, hasOffers bool) {
	a := p.agents[v.Agent]
	if a == nil || len(a.offers) == 0 || a.role != v.Role {
		return sum, false
	}
	for s := range a.storages {
		for _, r := range s.Reserved {
			if r.Label.ID == v.Id {
				sum = Reservation{sum.Size + r.Size, cmp.Or(sum.Mount, r.Mount), sum.Spare.Plus(r.Spare)}
			}
		}
	}
	return sum, true
}

// OffersMount reports whether the offers of an agent, which must have some, contain an unreserved mount disk.
func (p *Placer) OffersMount(agent, root string) bool {
	for s := range p.agents[agent].storages {
		if slices.ContainsFunc(s.Mounts, func(m Mount) bool { return m.Root == root }) {
			return true
		}
	}
	return false
}

// ImagesOf returns how an agent runs images, as far as that is known.
func (p *Placer) ImagesOf(agent string) Images {
	if a := p.agents[agent]; a != nil {
		return a.images
	}
	return Images{}
}

// HasRoom reports whether the agent of a volume seems to have some amounts free.
func (p *Placer) HasRoom(v *record.Volume, need Amounts) bool {
	a := p.agents[v.Agent]
	return a != nil && a.in(v.Role).available().covers(need)
}

// reservationProblem returns why the volumes of a class cannot be reserved on an agent, as a predicate, or "".
func (cl *Class) reservationProblem(a *agent) string {
	mounts, ok := cl.mountsOn(a, cl.volumes.mounts)
	var excess Charge // the rest was charged at admission
	for i, m := range mounts {
		excess.Disk += m.Size - cl.volumes.mounts[i]
	}
	switch {
	case !ok:
		return "has too few free mount disks that are large enough"
	case cl.Budget != nil && cl.Budget.Affords(cl.Budget.Reserved, excess) == 0:
		return "has only mount disks that exceed the quota of " + cl.Budget.Of
	case a.lacksUnreserved(cl.need):
		return "has too few resources without a static reservation"
	}
	return ""
}

// OrphanNote returns a suffix for the result of Exceeds if orphaned volumes take disk space that is missing, or "".
func (b *Budget) OrphanNote(used, need Charge) string {
	if b.OrphanedDisk == 0 || b.Affords(used, Charge{Amounts: Amounts{Disk: need.Disk}}) > 0 {
		return ""
	}
	return "; orphaned volumes count too, and have " + formatMiB(b.OrphanedDisk) +
		": see `perigee volume list --state orphaned`"
}

// binding is the reservation that a copy of a class stands on.
type binding struct {
	Demand
	origin *Class
}

// boundTo returns a copy of a class that needs only what a reservation on an agent, which may be nil, lacks. The rules
// about other tasks were checked when the reservation was placed, and have counted it ever since.
func (cl *Class) boundTo(a *agent, d Demand) *Class {
	if a != nil {
		cl.meets(a) // caches the result in the original
	}
	bound := *cl
	bound.binding, bound.need, bound.volumes, bound.repelled = &binding{d, cl}, d.Missing, new(volumeNeeds), false
	bound.isChoosy = cl.isChoosy || d.Role != ""
	bound.rules = slices.DeleteFunc(slices.Clone(cl.rules), func(r *rule) bool { return r.countsTasks })
	if !d.IsMet {
		bound.ports = 0 // its predecessor may still have them
	}
	return &bound
}

// origin returns the class itself, or the one that boundTo has copied.
func (cl *Class) origin() *Class {
	if cl.binding != nil {
		return cl.binding.origin
	}
	return cl
}

// reserve takes the need of a class, which may be bound, from an agent's offers for a task's reservation.
func (p *Placer) reserve(t Task, cl *Class, a *agent) bool {
	if !p.Reserver.Reserve(t, Place{Agent: a.id, Host: a.host, URL: a.url}) {
		return false
	}
	a.free, a.storage.setAside = a.free.Minus(cl.need), a.storage.setAside.Plus(cl.need)
	cl.volumes.choice.madeAt, p.WantsOffers = p.now, true
	return true
}

// explainBound returns why a filter keeps a bound class off the agent of its volumes.
func (cl *Class) explainBound(a *agent, f filter) string {
	a = a.in(cl.role)
	problem := cl.diagnose(f, a)
	switch {
	case problem != "":
	case f == byHeld && a.held != "":
		problem = "is " + a.held
	case f == byHeld, f == byDeactivated, f == byRegion, f == byActive:
		problem = "is " + cl.detail(f, 0)
	case f.isCapacity():
		problem = "lacks " + cl.need.Above(cl.usable(a, a.available())).String()
	case f == byPorts:
		problem = fmt.Sprintf("offers %d ports, and the task needs %d", cl.portsOn(a), cl.ports)
	case f == byOffer:
		problem = "Mesos has not offered yet"
	case f == byConstraint:
		problem = "does not qualify: it " + cl.constraintTexts()
	default:
		problem = "rejects it: " + cl.detail(f, cl.freeOn(a, f))
	}
	return fmt.Sprintf("its volume %s is on %s, which %s", cl.binding.Volume, a.host, problem)
}
