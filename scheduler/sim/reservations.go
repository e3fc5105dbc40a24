package sim

import (
	"fmt"
	"math"
	"slices"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// inventory is an agent's resources according to the master. The checks read it without the driver's code.
type inventory struct {
	id       string
	free     placement.Amounts // neither reserved nor used
	mounts   []string          // unreserved
	reserved map[string]placement.Reservation
}

func labelOf(r *mesosapi.Resource, key string) string {
	for _, reservation := range r.Reservations {
		for _, l := range reservation.Labels.GetLabels() {
			if l.Key == "perigee."+key {
				return l.GetValue()
			}
		}
	}
	return ""
}

func amountsOf(r *mesosapi.Resource) placement.Amounts {
	n := int64(math.Round(r.Scalar.GetValue() * 1000))
	return map[string]placement.Amounts{"cpus": {CPUs: n}, "mem": {Memory: n}, "disk": {Disk: n}}[r.Name]
}

func (inv *inventory) add(r *mesosapi.Resource) {
	id, root := labelOf(r, "volume"), r.Disk.GetSource().GetMount().GetRoot()
	switch sum := inv.reserved[id]; {
	case id == "" && root == "":
		inv.free = inv.free.Plus(amountsOf(r))
	case id == "":
		inv.mounts = append(inv.mounts, root)
	default:
		sum.Mount += root
		if r.Disk.GetPersistence() != nil {
			sum.Size += amountsOf(r).Disk
		} else if root == "" {
			sum.Spare = sum.Spare.Plus(amountsOf(r))
		}
		inv.reserved[id] = sum
	}
}

// takeInventory updates the inventories of all agents.
func (w *world) takeInventory() {
	listed := w.model.Operate(w.now, &operator.Call{Type: operator.Call_GET_AGENTS}).Master.GetGetAgents().GetAgents()
	for _, a := range w.agents {
		a.inventory = &inventory{id: w.model.AgentID(a.name), reserved: map[string]placement.Reservation{}}
		for _, l := range listed {
			if l.AgentInfo.ID.Value != a.inventory.id {
				continue
			}
			for _, r := range l.TotalResources {
				a.inventory.add(&r)
			}
			for _, r := range l.AllocatedResources {
				if r.Reservations == nil {
					a.inventory.free = a.inventory.free.Minus(amountsOf(&r))
				}
			}
		}
	}
}

// volumeMismatch describes a difference between the records of volumes, the master's reservations, the agents' disks
// and the jobs' needs, or returns "".
func (c *checks) volumeMismatch() (diff string) {
	c.w.takeInventory()
	type place struct{ volume, agent string }
	actual := map[place]placement.Reservation{}
	for _, a := range c.w.agents {
		if !a.up || a.inventory.id == "" || !c.w.masterUp {
			return "agent " + a.name + " is not registered"
		}
		for id, r := range a.inventory.reserved {
			actual[place{id, a.inventory.id}] = r
		}
	}
	all, existing := c.w.journal.volumes(), 0
	for _, v := range all {
		r, exists := actual[place{v.Id, v.Agent}], c.volumes.onDisk[v.Id] != nil
		delete(actual, place{v.Id, v.Agent})
		recorded := placement.Reservation{Spare: placement.ReservedWith(v)}
		if exists {
			recorded.Size, recorded.Mount, existing = v.Size, v.Mount, existing+1
		} else if v.State == volumeCreating {
			recorded.Mount = r.Mount
		}
		if r != recorded || exists != (v.State == volumeReady) || v.IsLeaving() || v.UnreachableAt != 0 {
			return fmt.Sprintf("Mesos has %+v of volume %v, which exists: %v", r, v, exists)
		}
		if diff := c.reservationMismatch(v, all); diff != "" {
			return diff
		}
	}
	for p, r := range actual {
		diff = max(diff, fmt.Sprintf("no leak: %+v is reserved for %s on %s without a record", r, p.volume, p.agent))
	}
	if diff == "" && existing != len(c.volumes.onDisk) {
		return fmt.Sprintf("%d volumes exist, and %d of them have records", len(c.volumes.onDisk), existing)
	}
	return diff
}

func volumesOf(s slot, all []*record.Volume) []*record.Volume {
	return slices.DeleteFunc(slices.Clone(all), func(v *record.Volume) bool {
		return slot{v.Job, v.Instance} != s || !v.IsAttached()
	})
}

func reservedNeeds(spec *api.Spec) placement.Amounts { return placement.NeedsOf(spec).Plus(overhead) }

// reservationMismatch checks that an unused volume keeps only its disk, and that an instance that runs its job's spec
// has exactly the reservation for that.
func (c *checks) reservationMismatch(v *record.Volume, all []*record.Volume) string {
	j, s := c.w.journal.job(v.Job), slot{v.Job, v.Instance}
	if j == nil || v.Abandoned || v.Orphaned != "" || v.Instance >= max(j.Instances, 1) && len(j.Timed) == 0 {
		if v.Orphaned == "" || v.State == volumeCreating || placement.ReservedWith(v) != (placement.Amounts{}) {
			return fmt.Sprintf("no instance needs volume %v", v)
		}
		return ""
	}
	tasks := c.w.journal.live.slots[s]
	if len(tasks) != 1 || tasks[0].State != taskRunning || tasks[0].Deploy != j.Deploy {
		return ""
	}
	var sum placement.Amounts
	for _, each := range volumesOf(s, all) {
		sum = sum.Plus(placement.ReservedWith(each))
	}
	if need := reservedNeeds(c.spec(j).Spec); sum != need {
		return fmt.Sprintf("instance %d of %s has reserved %v, and needs %v", v.Instance, v.Job, sum, need)
	}
	return ""
}

// fitsWithVolumes reports whether a pending task certainly fits on the agent of its volumes, or on any agent if it has
// none yet.
func (c *checks) fitsWithVolumes(t *record.Task, spec *api.Spec) bool {
	all := c.w.journal.volumes()
	own := volumesOf(slotOf(t), all)
	if !slices.ContainsFunc(own, func(v *record.Volume) bool { return v.State != volumeCreating }) {
		own = nil
	}
	if len(spec.Constraints) > 0 || own == nil && len(spec.Limits)+len(spec.Spread) > 0 || c.waitsForOtherRun(t) {
		return false
	}
	return slices.ContainsFunc(c.w.agents, func(a *agent) bool {
		mounts := slices.DeleteFunc(slices.Clone(a.inventory.mounts), func(root string) bool {
			return slices.ContainsFunc(all, func(v *record.Volume) bool {
				return v.Host == "host-"+a.name && v.Mount == root
			})
		})
		need, ok := reservedNeeds(spec), !c.w.inactive[a] && a.freePorts() >= len(spec.Ports)
		for _, v := range own {
			ok = ok && v.Agent == a.inventory.id && v.State != volumeLost
		}
		for _, wanted := range spec.PersistentVolumes() {
			var r placement.Reservation
			if i := slices.IndexFunc(own, func(v *record.Volume) bool { return v.Name == wanted.Name }); i >= 0 {
				r = a.inventory.reserved[own[i].Id]
			}
			if need = need.Minus(r.Spare); wanted.Disk == api.DiskMount {
				ok = ok && (r.Mount != "" || len(mounts) > 0)
			} else {
				need.Disk += max(placement.SizeOf(wanted)-r.Size, 0)
			}
		}
		return ok && need.Above(a.inventory.free) == placement.Amounts{}
	})
}

// waitsForOtherRun reports whether a task's job has a run that is launched, or ahead of it.
func (c *checks) waitsForOtherRun(t *record.Task) bool {
	for name, tasks := range c.w.journal.live.runs {
		if name.job == t.Job && (name.run < t.Run || tasks[0].State != taskPending) {
			return true
		}
	}
	return false
}
