package mesos

import (
	"slices"
	"strconv"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// The labels of a reservation. Agents store them, so they must not change.
const (
	labelCluster  = "perigee.cluster"
	labelVolume   = "perigee.volume"
	labelJob      = "perigee.job"
	labelInstance = "perigee.instance"
	labelName     = "perigee.name"
	labelCreated  = "perigee.created"
)

func encodeLabel(l placement.VolumeLabel) *mesos.Labels {
	return &mesos.Labels{Labels: []mesos.Label{
		{Key: labelCluster, Value: &l.Cluster},
		{Key: labelVolume, Value: &l.ID},
		{Key: labelJob, Value: &l.Job},
		{Key: labelInstance, Value: new(strconv.FormatUint(uint64(l.Instance), 10))},
		{Key: labelName, Value: &l.Name},
		{Key: labelCreated, Value: new(strconv.FormatInt(l.CreatedAt, 10))},
	}}
}

// decodeLabel returns the label of a reserved resource. A malformed one belongs to no cluster.
func decodeLabel(r *mesos.Resource) placement.VolumeLabel {
	l := placement.VolumeLabel{ID: volumeOf(r), Job: labelOf(r, labelJob), Name: labelOf(r, labelName)}
	instance, badInstance := strconv.ParseUint(labelOf(r, labelInstance), 10, 32)
	createdAt, badTime := strconv.ParseInt(labelOf(r, labelCreated), 10, 64)
	_, _, _, badJob := api.ParseJobKey(l.Job)
	if badInstance == nil && badTime == nil && badJob == nil && api.IsVolumeName(l.Name) && api.IsVolumeName("v"+l.ID) {
		l.Cluster, l.Instance, l.CreatedAt = labelOf(r, labelCluster), uint32(instance), createdAt
	}
	return l
}

// labelOf returns a label of a resource's reservation, in either format, or "".
func labelOf(r *mesos.Resource, key string) string {
	info := r.Reservation
	if n := len(r.Reservations); n > 0 {
		info = &r.Reservations[n-1]
	}
	for _, l := range info.GetLabels().GetLabels() {
		if l.Key == key {
			return l.GetValue()
		}
	}
	return ""
}

// volumeOf returns the ID of the volume that a resource is reserved for, or "".
func volumeOf(r *mesos.Resource) string { return labelOf(r, labelVolume) }

// mountOf returns the root of a mount disk, "" for other resources.
func mountOf(r *mesos.Resource) string { return r.Disk.GetSource().GetMount().GetRoot() }

func isVolume(r *mesos.Resource) bool { return r.Disk.GetPersistence() != nil }

// storageOf returns what the resources of an offer or an agent have for volumes, or nil. isFree selects the resources
// that any task may use.
func (o *FrameworkOptions) storageOf(resources []mesos.Resource, isFree func(*mesos.Resource) bool) *placement.Storage {
	var s placement.Storage
	for i := range resources {
		switch r := &resources[i]; {
		case r.ProviderID != nil, r.Revocable != nil:
		case volumeOf(r) != "":
			s.Reserved = o.addReserved(s.Reserved, resources[i:i+1])
		case reservedFor(r) != "*":
			s.Unreservable = s.Unreservable.Plus(sumResources(resources[i:i+1], isFree))
		case mountOf(r) != "":
			s.Mounts = append(s.Mounts, placement.Mount{Root: mountOf(r), Size: toMillis(r.Scalar.GetValue())})
		}
	}
	if s.Reserved == nil && s.Mounts == nil && s.Unreservable == (placement.Amounts{}) {
		return nil
	}
	return new(s)
}

// addReserved adds one resource to the reservation with its label.
func (o *FrameworkOptions) addReserved(
	all []placement.LabeledReservation, one []mesos.Resource,
) []placement.LabeledReservation {
	r := &one[0]
	label := decodeLabel(r)
	i := slices.IndexFunc(all, func(other placement.LabeledReservation) bool { return other.Label == label })
	if i < 0 {
		i, all = len(all), append(all, placement.LabeledReservation{Label: label})
	}
	if !o.isFor(r, o.Role) {
		all[i].Role = reservedFor(r)
	}
	all[i].Spare = all[i].Spare.Plus(sumResources(one, func(*mesos.Resource) bool { return true }))
	if r.Disk.GetPersistence().GetID() == label.ID {
		all[i].Size = toMillis(r.Scalar.GetValue())
	}
	if root := mountOf(r); root != "" {
		all[i].Mount = root
	}
	return all
}

// sizeOf returns the part of an agent that a role, given by name, may use. The reservations of all volumes count, since
// placement subtracts them.
func (o *FrameworkOptions) sizeOf(a *master.Response_GetAgents_Agent, name string) placement.RoleSize {
	isInRole := func(r *mesos.Resource) bool { return o.mayUse(r) && (o.isFor(r, name) || volumeOf(r) != "") }
	size := placement.RoleSize{
		Role:       o.roleOf(name),
		Total:      sumResources(a.TotalResources, isInRole),
		TotalPorts: portsOf(a.TotalResources, isInRole),
		Storage:    o.storageOf(a.TotalResources, isInRole),
	}
	if size.Storage == nil {
		return size
	}
	for _, r := range size.Storage.Reserved {
		if r.Mount == "" {
			size.Total.Disk += r.Size
		}
	}
	size.Storage.CannotGrow = !slices.ContainsFunc(a.Capabilities, func(c mesos.AgentInfo_Capability) bool {
		return c.Type == mesos.AgentInfo_Capability_RESIZE_VOLUME
	})
	return size
}
