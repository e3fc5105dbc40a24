package record

import (
	"slices"
	"sort"
)

// The instances of a service have the positions 0 to Instances-1, in which deploys count. These are also their numbers,
// except in a per-agent service that agents have left.

// InstanceAt returns the number of the instance at a position.
func (j *Job) InstanceAt(position int) uint32 {
	if len(j.Vacant) == 0 {
		return uint32(position)
	}
	return j.skipVacant(position)
}

// skipVacant is separate so that InstanceAt is inlined.
func (j *Job) skipVacant(position int) uint32 {
	return uint32(position + sort.Search(len(j.Vacant), func(i int) bool { return int(j.Vacant[i])-i > position }))
}

// PositionOf returns the position of an instance, and false if the service has none with that number.
func (j *Job) PositionOf(instance uint32) (int, bool) {
	gaps, vacant := slices.BinarySearch(j.Vacant, instance)
	position := int(instance) - gaps
	return position, !vacant && position < int(j.Instances)
}

// HasInstance reports whether the service has an instance with a number.
func (j *Job) HasInstance(instance uint32) bool {
	_, ok := j.PositionOf(instance)
	return ok
}

// IsWithheld reports whether a task is in the set of a blue-green deploy that is not in the endpoints.
func (j *Job) IsWithheld(t *Task) bool {
	return t.Deploy == j.Withheld || (j.ServingOnly != 0 && j.ServingOnly != t.Deploy)
}

// GetsTraffic reports whether the ServerSet and the load balancer should have a task once it is ready. They switch to
// the new set of a blue-green deploy before the endpoints do.
func (j *Job) GetsTraffic(t *Task) bool {
	if j.Switching != 0 && j.Switching == j.Withheld {
		return t.Deploy == j.Switching
	}
	return !j.IsWithheld(t)
}

// HasNewerVolumes reports whether the instance stays on a later generation than gen, which has opened its volumes.
func (i *Instance) HasNewerVolumes(gen uint32) bool {
	return i.GetVolumes() > gen && i.Generation != gen
}

// IsInPlace reports whether the deploy keeps the tasks of an earlier one.
func (d *Deploy) IsInPlace() bool { return d.Kind == DeployKind_DEPLOY_KIND_IN_PLACE }
