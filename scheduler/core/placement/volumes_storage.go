package placement

import "github.com/perigee-sched/perigee/api"

// Storage is what an offer or an agent has for persistent volumes. It is nil if there is nothing to tell.
type Storage struct {
	// Reserved has the reservations with a VolumeLabel. They count in Agent.Total, but not in Offer.Free.
	Reserved []LabeledReservation
	// Mounts are the unreserved mount disks.
	Mounts []Mount
	// Unreservable is the part of Offer.Free or Agent.Total that an operator has reserved already.
	Unreservable Amounts
	// CannotGrow marks an agent that lacks the capability to resize volumes.
	CannotGrow bool
}

// Mount is a disk that Mesos allocates only as a whole.
type Mount struct {
	Root string
	Size int64 // in the unit of Amounts
}

// VolumeLabel is on each reservation. It has enough to rebuild the volume's record.
type VolumeLabel struct {
	Cluster, ID, Job, Name string
	Instance               uint32
	CreatedAt              int64 // Unix ms
}

// Reservation is the sum of the resources with one VolumeLabel.
type Reservation struct {
	Size  int64   // of the volume, 0 if it does not exist
	Mount string  // root of a mount disk, whether or not the volume exists on it
	Spare Amounts // everything else: for the task, and for the volume to grow
}

// LabeledReservation is a reservation with its label.
type LabeledReservation struct {
	Label VolumeLabel
	Role  string // "" for the scheduler's own
	Reservation
}

// SizeOf returns the size of a persistent volume in the unit of Amounts, rounded up to whole MiB.
func SizeOf(v api.Volume) int64 { return int64((v.Size+api.MiB-1)/api.MiB) * 1000 }

// BytesOf converts memory or disk space from the unit of Amounts.
func BytesOf(n int64) api.Bytes { return api.Bytes(n/1000)*api.MiB + api.Bytes(n%1000)*api.MiB/1000 }

// setAside returns the part of an agent's total that only tasks with volumes can use.
func (s *Storage) setAside() (sum Amounts) {
	if s == nil {
		return sum
	}
	for _, r := range s.Reserved {
		if sum = sum.Plus(r.Spare); r.Mount == "" {
			sum.Disk += r.Size
		}
	}
	return sum
}

// agentStorage is the state of an agent's reservations.
type agentStorage struct {
	listed   *Storage
	setAside Amounts // see Storage.setAside
	used     Amounts // by launched tasks with volumes
}

// idle returns the reserved resources that no task uses.
func (s *agentStorage) idle() Amounts { return s.setAside.Above(s.used) }

// storages yields those of the agent's offers, or else that in the master's list.
func (a *agent) storages(yield func(*Storage) bool) {
	if len(a.offers) == 0 && a.storage.listed != nil {
		yield(a.storage.listed)
	}
	for i := range a.offers {
		if s := a.offers[i].Storage; s != nil && !yield(s) {
			return
		}
	}
}

// reservable returns the unreserved resources in an agent's offers.
func (a *agent) reservable() Amounts {
	free := a.free
	for s := range a.storages {
		free = free.Above(s.Unreservable)
	}
	return free
}

// lacksUnreserved reports whether an agent has a need only with what an operator has reserved: in its offers, or even
// when it is empty, so that no preemption would help.
func (a *agent) lacksUnreserved(need Amounts) bool {
	listed := a.storage.listed
	isTooSmall := listed != nil && a.total.covers(need) && !a.total.Above(listed.Unreservable).covers(need)
	return isTooSmall || a.free.covers(need) && !a.reservable().covers(need)
}

// IsDeactivated reports whether an operator has deactivated a connected agent in Mesos.
func (p *Placer) IsDeactivated(agent string) bool {
	a := p.agents[agent]
	return a != nil && a.mesosBarred == BarredDeactivated
}

// LargestVolume returns the size of the largest volume that an idle agent could hold. known is false if the master has
// listed no resources.
func (p *Placer) LargestVolume(disk api.DiskType) (size int64, known bool) {
	for _, a := range p.all {
		known = known || a.total != Amounts{}
		switch s := a.storage.listed; {
		case disk != api.DiskMount && s == nil:
			size = max(size, a.total.Disk)
		case disk != api.DiskMount:
			size = max(size, a.total.Disk-s.Unreservable.Disk)
		case s != nil:
			for _, m := range s.Mounts {
				size = max(size, m.Size)
			}
			for _, r := range s.Reserved {
				if r.Mount != "" {
					size = max(size, r.Size)
				}
			}
		}
	}
	return size, known
}

// GrowthLimit returns the size that a volume on an agent's root disk could reach beside the other reservations there.
// known is false if the master has not listed the volume.
func (p *Placer) GrowthLimit(agent, id string) (size int64, canGrow, known bool) {
	a := p.agents[agent]
	if a == nil || a.storage.listed == nil {
		return 0, false, false
	}
	s := a.storage.listed
	for _, r := range s.Reserved {
		if r.Label.ID == id {
			free := a.total.Disk - s.Unreservable.Disk - a.storage.setAside.Disk
			return r.Size + r.Spare.Disk + free, !s.CannotGrow, true
		}
	}
	return 0, false, false
}

// unused returns the resources of an agent that Perigee's tasks and volumes do not use.
func (a *agent) unused() Amounts { return a.total.Plus(a.apart).Above(a.used.Plus(a.storage.idle())) }
