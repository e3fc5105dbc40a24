package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxKeptVolumes limits the volumes of a job, including orphaned ones.
const maxKeptVolumes = 2 * api.MaxJobVolumes

// Reserve implements placement.Reserver.
func (vs *volumes) Reserve(queued placement.Task, at placement.Place) bool {
	t := queued.(*task)
	cl, instance, set := t.class, t.rec.Instance, vs.storage.byJob[t.rec.Job]
	if vs.room <= 0 {
		vs.offers.checkDue(vs.now + sharedPassInterval)
		return false
	}
	isNew, before := set.anchor(cl, instance) == nil, len(vs.storage.operations[at.Agent])
	vs.addMissing(set, cl, instance, at)
	for _, spec := range cl.volumes {
		v := set.named(instance, spec.Name)
		vs.provide(v, v.goalFor(cl))
	}
	if isNew { // the rest of this pass has to see it
		vs.updateResident(set.holder(cl, instance), cl)
		vs.placer.Repin(t)
	}
	for _, v := range set.attached(instance) {
		if v.resident != nil && v.resident.IsBare && !cl.job.isOneOff() { // nor may production overlook it any more
			vs.setResident(v, cl)
		}
	}
	if len(vs.storage.operations[at.Agent]) == before {
		return false
	}
	vs.room--
	vs.storage.touch(set.key)
	return true
}

// missing returns the volumes of a class that an instance lacks.
func (set *volumeSet) missing(cl *class, instance uint32) []api.Volume {
	return slices.DeleteFunc(slices.Clone(cl.volumes), func(spec api.Volume) bool {
		return set.named(instance, spec.Name) != nil
	})
}

// addMissing records the intent to create the volumes of a class that an instance lacks.
func (vs *volumes) addMissing(set *volumeSet, cl *class, instance uint32, at placement.Place) {
	missing := set.missing(cl, instance)
	if len(missing) == 0 {
		return
	}
	mounts, _ := vs.placer.ChooseMounts(cl.placing, at.Agent, mountSizes(missing))
	createdAt := vs.now // orders the volumes after a restore, so it must grow even if an earlier leader's clock was ahead
	if n := len(set.all); n > 0 {
		createdAt = max(createdAt, set.all[n-1].rec.CreatedAt+1)
	}
	for _, spec := range missing {
		rec := &record.Volume{Id: vs.newID(), Job: set.key, Instance: instance, Name: spec.Name, State: volumeCreating,
			Size: placement.SizeOf(spec), Agent: at.Agent, Host: at.Host, AgentUrl: at.URL, CreatedAt: createdAt,
			Role: cl.placing.Role()}
		if spec.Disk == api.DiskMount {
			rec.Mount, rec.Size, mounts = mounts[0].Root, mounts[0].Size, mounts[1:]
		}
		vs.createVolume(rec).isKnown = true
	}
	vs.quotas.chargeVolumes(set)
}

func mountSizes(specs []api.Volume) (sizes []int64) {
	for _, spec := range specs {
		if spec.Disk == api.DiskMount {
			sizes = append(sizes, placement.SizeOf(spec))
		}
	}
	return sizes
}

// creationObstacle returns why some new volumes cannot be created beside anchor, which may be nil, or "".
func (vs *volumes) creationObstacle(set *volumeSet, cl *class, specs []api.Volume, anchor *volume) string {
	switch {
	case len(specs) == 0:
		return ""
	case len(set.all)+len(specs) > maxKeptVolumes:
		return fmt.Sprintf("gets no new volume, since a job keeps at most %d: remove orphaned ones", maxKeptVolumes)
	case len(vs.cluster.Restores) > 0 && vs.areAgentsRecovering():
		return "gets no new volume until all agents have returned to the new Mesos master, since one may have a " +
			"volume that the restored backup lacks"
	}
	var charged placement.Charge // in advance
	for _, spec := range specs {
		charged.Disk += placement.SizeOf(spec)
	}
	need, b := charged, *cl.placing.Budget
	if sizes := mountSizes(specs); anchor != nil {
		mounts, ok := vs.placer.ChooseMounts(cl.placing, anchor.rec.Agent, sizes)
		if !ok {
			return "needs a free mount disk on " + anchor.rec.Host + ", which has its other volumes"
		}
		for i, m := range mounts {
			need.Disk += m.Size - sizes[i]
		}
	}
	b.PromisedDisk = max(b.PromisedDisk-charged.Disk, 0)
	if reason := b.Exceeds(b.Reserved.Minus(charged), need); reason != "" {
		return "gets no new volume, since " + reason + b.OrphanNote(b.Reserved.Minus(charged), need)
	}
	return ""
}

// attachVolumes gives a task its volumes, and returns them, starting with the holder. On the resources of another
// one, the task would keep a surplus from being released.
func (s *state) attachVolumes(t *task) (all []api.AttachedVolume) {
	if !t.class.isStateful() {
		return nil
	}
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if rec := v.rec; t.class.hasVolume(rec.Name) {
			offered, _ := s.placer.Offered(rec)
			s.markPresent(v, offered.Size)
			if !t.job.isOneOff() {
				s.settle(v)
			}
			a := api.AttachedVolume{
				ID: rec.Id, Name: rec.Name, Mount: rec.Mount, Used: rec.Used, Size: placement.BytesOf(offered.Size),
			}
			if rec.Id == t.job.rec.Volume {
				a.OneOff = t.job.oneOff()
			}
			s.announceOpening(t, v, &a)
			s.editVolume(v).Task = t.rec.Id
			all = append(all, a)
		}
	}
	return all
}
