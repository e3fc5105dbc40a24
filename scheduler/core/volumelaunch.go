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

// homesPerAction is how many homes a search counts in the time of one launch.
const homesPerAction = 250

// start creates the volumes that a pending task lacks, or launches it once they are offered.
func (vs *volumes) start(set *volumeSet, t *task) {
	cl, instance := t.class, t.rec.Instance
	home, ok := vs.homeOf(set, t)
	if !ok {
		return
	}
	if added := vs.addMissing(set, cl, instance, home); len(added) > 0 || len(set.attached(instance)) == 0 {
		set.require(cl, instance, true)
		for _, v := range added {
			vs.adjust(v)
		}
		return
	}
	vs.storage.demand = vs.storage.demand || vs.placer.IsConnected(home.Agent)
	for _, v := range set.attached(instance) {
		if v.sentAt == vs.now {
			return // an operation has used its part of the offers
		}
		if offered, _ := vs.placer.Offered(v.rec.Agent, v.rec.Id); offered.Size > 0 {
			vs.markPresent(v, offered.Size)
		}
	}
	if vs.launchObstacle(cl, instance) != "" {
		return
	}
	for _, spec := range cl.volumes {
		vs.editVolume(set.named(instance, spec.Name)).Task = t.rec.Id
	}
	vs.room--
	agent := set.holder(cl, instance).rec.Agent
	vs.placer.PlaceAtHome(t, agent, func(_ placement.Task, at placement.Place) {
		accept := vs.acceptOn(agent)
		accept.Launches = append(accept.Launches, vs.offers.launch(t, at))
	})
}

func placeOf(v *volume) placement.Place {
	return placement.Place{Agent: v.rec.Agent, Host: v.rec.Host, URL: v.rec.AgentUrl}
}

// homeOf returns the agent of an instance's volumes, or chooses one. The choice is permanent, so it first gives all
// agents some time to make an offer.
func (vs *volumes) homeOf(set *volumeSet, t *task) (home placement.Place, ok bool) {
	if attached := set.attached(t.rec.Instance); len(attached) > 0 {
		return placeOf(attached[0]), true
	}
	vs.storage.demand = true
	if vs.now < t.class.searchAt {
		return home, false
	}
	if set.homedIn != vs.step {
		vs.placer.Visits += vs.placer.Size()
		if vs.now < vs.since(t.rec.CreatedAt, set.homedAt)+capacityWait && vs.placer.ExpectsOffers(t.Class()) {
			t.class.searchAt, vs.dueAt = vs.now+busyReviveInterval, min(vs.dueAt, vs.now+busyReviveInterval)
			return home, false
		}
	}
	avoid := ""
	for _, v := range set.all {
		if v.rec.Instance == t.rec.Instance {
			avoid = v.rec.Agent
		}
	}
	vs.room -= len(set.all) / homesPerAction
	t.class.searchAt = vs.now + volumeRetry // until addMissing succeeds
	return vs.placer.ChooseHome(t.Class(), avoid)
}

// addMissing records the intent to create the volumes of a class that an instance lacks: all of them, or none.
func (vs *volumes) addMissing(set *volumeSet, cl *class, instance uint32, home placement.Place) (added []*volume) {
	missing := slices.DeleteFunc(slices.Clone(cl.volumes), func(spec api.Volume) bool {
		return set.named(instance, spec.Name) != nil
	})
	delete(set.refusals, instance)
	if len(missing) == 0 || !vs.hasCensus() || !vs.placer.IsConnected(home.Agent) {
		return nil
	}
	mounts, refusal := vs.chooseDisks(set, cl, missing, home)
	if refusal != "" {
		set.refusals[instance] = refusal
		return nil
	}
	createdAt := vs.now // orders the volumes after a restore, so it must grow even if an earlier leader's clock was ahead
	if n := len(set.all); n > 0 {
		createdAt = max(createdAt, set.all[n-1].rec.CreatedAt+1)
	}
	for _, spec := range missing {
		rec := &record.Volume{Id: vs.newID(), Job: set.key, Instance: instance, Name: spec.Name, State: volumeCreating,
			Size: placement.SizeOf(spec), Agent: home.Agent, Host: home.Host, AgentUrl: home.URL, CreatedAt: createdAt}
		if spec.Disk == api.DiskMount {
			rec.Mount, rec.Size, mounts = mounts[0].Root, mounts[0].Size, mounts[1:]
		}
		v := vs.createVolume(rec)
		v.isKnown, added = true, append(added, v)
	}
	set.homedAt, set.homedIn, cl.searchAt = vs.now, vs.step, 0
	vs.quotas.chargeVolumes(set)
	return added
}

// chooseDisks returns the mount disks for some new volumes, or why they cannot be created.
func (vs *volumes) chooseDisks(
	set *volumeSet, cl *class, specs []api.Volume, home placement.Place,
) (mounts []placement.Mount, refusal string) {
	var sizes []int64
	var charged placement.Amounts // in advance
	for _, spec := range specs {
		charged.Disk += placement.SizeOf(spec)
		if spec.Disk == api.DiskMount {
			sizes = append(sizes, placement.SizeOf(spec))
		}
	}
	mounts, ok := vs.placer.ChooseMounts(cl.placing, home.Agent, sizes)
	switch {
	case !ok:
		return nil, "needs a free mount disk on " + home.Host + ", which has its other volumes"
	case len(set.all)+len(specs) > maxKeptVolumes:
		return nil, fmt.Sprintf("gets no new volume, since a job keeps at most %d: remove orphaned ones", maxKeptVolumes)
	case len(vs.cluster.Restores) > 0 && len(vs.mesos.recovered) > 0:
		return nil, "gets no new volume until all agents have returned to the new Mesos master, since one may have a " +
			"volume that the restored backup lacks"
	}
	need, b := charged, cl.placing.Budget
	for i, m := range mounts {
		need.Disk += m.Size - sizes[i]
	}
	if reason := b.Exceeds(b.Reserved.Minus(charged), need); reason != "" {
		return nil, "gets no new volume, since " + reason + "; orphaned volumes count too"
	}
	return mounts, ""
}

// attachedVolumes returns the volumes for the launch of a task, starting with the holder. On the resources of another
// one, the task would keep a surplus from being released.
func (s *state) attachedVolumes(t *task) (all []api.AttachedVolume) {
	if !t.class.isStateful() {
		return nil
	}
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if rec := v.rec; t.class.hasVolume(rec.Name) {
			all = append(all, api.AttachedVolume{ID: rec.Id, Name: rec.Name, Mount: rec.Mount, Used: rec.Used})
		}
	}
	return all
}
