package neighbor

import (
	"math"
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler/calls"
)

// usable returns the offered resources of a name, reserved ones first. It omits volumes, mount disks and dynamic
// reservations, which belong to whoever made them.
func usable(offered []mesos.Resource, name string) []mesos.Resource {
	out := slices.DeleteFunc(slices.Clone(offered), func(r mesos.Resource) bool {
		isDynamic := slices.ContainsFunc(r.Reservations, func(x mesos.Resource_ReservationInfo) bool {
			return x.GetType() == mesos.Resource_ReservationInfo_DYNAMIC
		})
		return r.Name != name || r.Disk != nil || isDynamic
	})
	slices.SortStableFunc(out, func(a, b mesos.Resource) int { return len(b.Reservations) - len(a.Reservations) })
	return out
}

// take returns the parts of the offered resources that add up to size, and whether they suffice.
func take(offered []mesos.Resource, size Size) (taken []mesos.Resource, ok bool) {
	for name, missing := range map[string]float64{"cpus": size.CPUs, "mem": size.Memory, "disk": size.Disk} {
		for _, r := range usable(offered, name) {
			if amount := min(missing, r.Scalar.Value); amount > 0 {
				r.Scalar = &mesos.Value_Scalar{Value: amount}
				taken = append(taken, r)
				missing = math.Round((missing-amount)*1000) / 1000 // Mesos counts in thousandths
			}
		}
		if missing > 0 {
			return nil, false
		}
	}
	return taken, true
}

// planVolume returns the operations that create a volume, or nil if the offer has no room for it.
func planVolume(o *mesos.Offer, id string, size float64) (operations []mesos.Offer_Operation) {
	disks := usable(o.Resources, "disk")
	i := slices.IndexFunc(disks, func(r mesos.Resource) bool { return r.Scalar.Value >= size })
	if i < 0 {
		return nil
	}
	disk := disks[i]
	disk.Scalar = &mesos.Value_Scalar{Value: size}
	if len(disk.Reservations) == 0 {
		disk.Reservations = []mesos.Resource_ReservationInfo{
			{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: o.AllocationInfo.Role, Principal: new(Name)},
		}
		operations = append(operations, calls.OpReserve(disk))
	}
	disk.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{ID: id, Principal: new(Name)},
		Volume:      &mesos.Volume{ContainerPath: id, Mode: mesos.RW.Enum()},
	}
	return append(operations, calls.OpCreate(disk))
}

func hasVolume(agents []operator.Response_GetAgents_Agent, host, id string) bool {
	isVolume := func(r mesos.Resource) bool { return r.Disk.GetPersistence().GetID() == id }
	return slices.ContainsFunc(agents, func(a operator.Response_GetAgents_Agent) bool {
		return a.AgentInfo.Hostname == host && slices.ContainsFunc(a.TotalResources, isVolume)
	})
}
