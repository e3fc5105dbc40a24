package sim

import (
	"fmt"
	"math"
	"slices"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// inventory is an agent's reservations according to the master. The checks read it without the driver's code.
type inventory struct {
	id       string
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
	return map[string]placement.Amounts{
		"cpus": {CPUs: n}, "mem": {Memory: n}, "disk": {Disk: n}, "gpus": {GPUs: n},
	}[r.Name]
}

func (inv *inventory) add(r *mesosapi.Resource) {
	id, root := labelOf(r, "volume"), r.Disk.GetSource().GetMount().GetRoot()
	if id == "" {
		return
	}
	sum := inv.reserved[id]
	sum.Mount += root
	if r.Disk.GetPersistence() != nil {
		sum.Size += amountsOf(r).Disk
	} else if root == "" {
		sum.Spare = sum.Spare.Plus(amountsOf(r))
	}
	inv.reserved[id] = sum
}

// takeInventory updates the inventories of all agents.
func (w *world) takeInventory() {
	listed := w.model.Operate(w.now, &operator.Call{Type: operator.Call_GET_AGENTS}).Master.GetGetAgents().GetAgents()
	for _, a := range w.agents {
		a.inventory = &inventory{id: w.model.AgentID(a.name), reserved: map[string]placement.Reservation{}}
	}
	for _, l := range listed {
		if inv := w.byHost[l.AgentInfo.Hostname].inventory; l.AgentInfo.ID.Value == inv.id {
			for _, r := range l.TotalResources {
				inv.add(&r)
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

// isRetired reports whether a job has given up an instance, and no task of that stands in for a stuck one.
func (c *checks) isRetired(j *record.Job, s slot) bool {
	standsIn := len(c.w.journal.live.slots[s]) > 0 && (c.isFailing(j) || c.lacksCapacity(j))
	return s.instance > 0 && !j.HasInstance(s.instance) && len(j.Timed) == 0 && !standsIn
}

// reservationMismatch checks that an unused volume keeps only its disk, and that an instance that runs its job's spec
// has reserved just what that needs. It has less only if its agent has missed an operation that the master had
// applied; the next start repairs that.
func (c *checks) reservationMismatch(v *record.Volume, all []*record.Volume) string {
	j, s := c.w.journal.job(v.Job), slot{v.Job, v.Instance}
	if j == nil || v.Abandoned || v.Orphaned != "" || c.isRetired(j, s) {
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
	need := needsOf(c.spec(j), nil)
	isExcused := covers(need, sum) && c.w.byHost[v.Host].hasMissedOperation
	if sum != need && !isExcused {
		return fmt.Sprintf("instance %d of %s has reserved %v, and needs %v", v.Instance, v.Job, sum, need)
	}
	return ""
}
