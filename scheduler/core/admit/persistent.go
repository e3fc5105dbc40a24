package admit

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// VolumeState is a persistent volume that exists, and belongs to an instance.
type VolumeState struct {
	*record.Volume
	GrowthLimit int64 // the largest size that its agent's root disk allows; 0 if unknown
	OldAgent    bool  // its agent cannot resize volumes
}

func allowedPersistence(c *checker, u *Unit) []api.ProblemField {
	each := len(u.Spec.PersistentVolumes())
	switch {
	case each == 0:
	case u.Workflow != "":
		return problem("volumes", nil, "the tasks of a workflow cannot share or keep a volume: "+
			"deploy a batch job with the volume, and name it in run")
	case each*c.reservingInstances(u) > api.MaxJobVolumes:
		return problem("instances", c.instancesOf(u), "a job may have %d persistent volumes, which is %d instances",
			api.MaxJobVolumes, api.MaxJobVolumes/each)
	}
	return nil
}

// keepsData rejects a spec whose tasks would find an empty directory where their data was. Pausing the job confirms
// that this is intended.
func keepsData(c *checker, u *Unit) (fields []api.ProblemField) {
	state, exists := c.cluster.Job(u.Spec.Job)
	if !exists || state.Paused || !state.Spec.IsStateful() {
		return nil
	}
	existing := c.cluster.Volumes(u.Spec.Job)
	const advice = "If you mean that, pause the job first"
	for _, old := range state.Spec.PersistentVolumes() {
		i := slices.IndexFunc(u.Spec.Volumes, func(v api.Volume) bool { return v.Name == old.Name })
		switch {
		case !slices.ContainsFunc(existing, func(v VolumeState) bool { return v.Name == old.Name }):
		case i < 0:
			fields = append(fields, problem("volumes", nil, "lacks the persistent volume %s, so tasks would not find "+
				"their data at %s. %s; the volume is kept", old.Name, old.Path, advice)...)
		case u.Spec.Volumes[i].Path != old.Path:
			fields = append(fields, problem(strict.Index("volumes", i)+".path", u.Spec.Volumes[i].Path,
				"was %s, so tasks would not find their data there. %s; the data is then at the new path",
				old.Path, advice)...)
		}
	}
	return fields
}

// possibleVolumes rejects the sizes and disks that no volume can have. It checks only what the spec changes, since a
// rollback leaves volumes larger than their spec.
func possibleVolumes(c *checker, u *Unit) (fields []api.ProblemField) {
	if !u.Spec.IsStateful() {
		return nil
	}
	existing, current := c.cluster.Volumes(u.Spec.Job), c.current(u)
	for i, spec := range u.Spec.Volumes {
		if !spec.IsPersistent() {
			continue
		}
		var old api.Volume
		if current != nil {
			if k := slices.IndexFunc(current.Volumes, func(v api.Volume) bool { return v.Name == spec.Name }); k >= 0 {
				old = current.Volumes[k]
			}
		}
		if old.Size == spec.Size && old.Disk == spec.Disk {
			continue
		}
		if field, reason := c.checkPersistent(spec, old, existing, c.reservingInstances(u)); reason != "" {
			fields = append(fields, problem(strict.Index("volumes", i)+"."+field, nil, "%s", reason)...)
		}
	}
	return fields
}

// checkPersistent returns the field of a volume's spec that is impossible, and why. old is zero for a new volume.
func (c *checker) checkPersistent(spec, old api.Volume, existing []VolumeState, instances int) (field, reason string) {
	size, found := placement.SizeOf(spec), 0
	for _, v := range existing {
		if v.Name != spec.Name {
			continue
		}
		which, has := fmt.Sprintf("volume %s of instance %d", v.Id, v.Instance), placement.BytesOf(v.Size)
		switch found++; {
		case (v.Mount != "") != (spec.Disk == api.DiskMount):
			return "disk", which + " cannot move to another disk: add a volume with another name, and copy the data"
		case size < v.Size && v.Mount == "" && (old.Size == 0 || spec.Size < old.Size):
			return "size", fmt.Sprintf("%s has %s, and cannot shrink to %s: keep the size, or add a volume with "+
				"another name and copy the data", which, has, spec.Size)
		case size <= v.Size, int(v.Instance) >= instances:
		case v.Mount != "":
			return "size", fmt.Sprintf("%s is a mount disk of %s, and cannot grow to %s", which, has, spec.Size)
		case v.OldAgent:
			return "size", fmt.Sprintf("%s cannot grow: upgrade the agent on %s to Mesos 1.6 or later", which, v.Host)
		case v.GrowthLimit != 0 && size > v.GrowthLimit:
			return "size", fmt.Sprintf("%s cannot grow to %s: the disk of %s can hold only %s",
				which, spec.Size, v.Host, placement.BytesOf(v.GrowthLimit))
		}
	}
	switch largest, known := c.cluster.LargestVolume(spec.Disk); {
	case !known, size <= largest, found >= instances:
		return "", ""
	case largest == 0:
		return "disk", fmt.Sprintf("no agent has a %s disk without a static reservation: ask an operator",
			cmp.Or(spec.Disk, api.DiskRoot))
	default:
		return "size", fmt.Sprintf("%s is larger than any %s disk: the largest has %s",
			spec.Size, cmp.Or(spec.Disk, api.DiskRoot), placement.BytesOf(largest))
	}
}
