package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/disruption"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
)

// An instance with volumes cannot move, so a drain evicts it: it stays down until the machine is active again. Until
// then it restarts as usual. All instances of a machine are evicted together, after the tasks that can move. That keeps
// the outage short, and two machines never wait for each other.

// localInstance is an instance of a service with volumes on a machine.
type localInstance struct {
	job    *job
	volume *volume
}

func (i localInstance) slot() *slot { return i.job.slot(i.volume.rec.Instance) }

// shouldServe reports whether a job, which may be nil, wants a volume's instance to serve.
func (j *job) shouldServe(v *volume) bool {
	return j != nil && j.kind() == api.KindService && !j.rec.Paused && !j.rec.Removing && v.isNeeded() &&
		v.rec.Instance < j.rec.Instances
}

// instancesOn returns the instances on a machine that should serve and are not evicted, by job and number.
func (h *holds) instancesOn(host string) (all []localInstance) {
	for _, r := range h.placer.ReservationsOn(host) {
		j := h.jobByKey[r.At.Job]
		for _, v := range h.storage.byJob[r.At.Job].attached(r.At.Instance) {
			if v.resident == r && j.shouldServe(v) && (!v.rec.Evicted || h.isRunningOn(v)) {
				all = append(all, localInstance{j, v})
			}
		}
	}
	slices.SortFunc(all, func(a, b localInstance) int {
		return cmp.Or(cmp.Compare(a.job.rec.Key, b.job.rec.Key),
			cmp.Compare(a.volume.rec.Instance, b.volume.rec.Instance))
	})
	return all
}

func (s *state) isRunningOn(v *volume) bool { return s.userOf(v) != nil && !s.userOf(v).stopping() }

// losesNothing reports whether an eviction takes nothing from an instance. One that is slow to become ready still has
// something to lose, such as a recovery in progress.
func (h *holds) losesNothing(i localInstance) bool {
	if t := i.slot().serving(); t != nil {
		return !t.class.isStateful()
	}
	health := h.instanceHealth(i.slot())
	return health == instance.CrashLooping || health == instance.Unplaced
}

// DrainLimit returns how many instances of a service may be down while machines are. Unlike a restart, that may take
// hours, so the last instance stays unless the spec says otherwise.
func DrainLimit(spec *api.Spec, n int) int {
	if spec.Availability == nil {
		return min(n-spec.Keeps(n), n-1)
	}
	return n - spec.Keeps(n)
}

// outages caches the instances of jobs that are down, or about to be.
type outages map[*job]map[uint32]bool

// outagesOf returns those of a job. isLeaving reports whether the instances on a machine count although they serve.
func (h *holds) outagesOf(o outages, j *job, isLeaving func(host string) bool) map[uint32]bool {
	if o[j] == nil {
		o[j] = map[uint32]bool{}
		for instance := range j.rec.Instances {
			if !h.isAvailable(j, instance) || isLeaving(j.slot(instance).serving().rec.Host) {
				o[j][instance] = true
			}
		}
	}
	return o[j]
}

// maySpare reports whether a job can do without an instance, beside some that are down and the others on its machine.
// downElsewhere counts those that are down on other machines.
func (h *holds) maySpare(i localInstance, local []localInstance, down map[uint32]bool) (ok bool, downElsewhere int) {
	downElsewhere, others := len(down), -1
	for _, other := range local {
		if other.job != i.job {
			continue
		}
		if others++; down[other.volume.rec.Instance] {
			downElsewhere--
		}
	}
	budget := disruption.Budget{Limit: DrainLimit(i.job.target().class.spec, int(i.job.rec.Instances))}
	budget.Instances[disruption.Down] = downElsewhere + others
	stop := disruption.Stop{Purpose: disruption.Eviction, Instance: disruption.Available, IsBroken: h.losesNothing(i)}
	return budget.Allows(stop), downElsewhere
}

// evictInstances evicts the instances on a draining machine if their jobs can spare them, or if it is late. It reports
// whether none is left. Those on a decommissioned machine would never return, so they wait for the deadline.
func (h *holds) evictInstances(m *hostHold, late bool) bool {
	local, awaits, down := h.instancesOn(m.rec.Host), "", outages{}
	for _, i := range local {
		ok, _ := h.maySpare(i, local, h.outagesOf(down, i.job, func(string) bool { return false }))
		wouldNeverReturn := m.state.Kind() == hold.Decommission && !h.losesNothing(i)
		mustStay := !ok || wouldNeverReturn
		if mustStay && !late {
			awaits = cmp.Or(awaits, i.job.rec.Key)
		}
	}
	h.setAwaits(m, awaits)
	isEarly := m.state.Kind() == hold.Maintenance && h.now < m.state.Deadline-minDrainTime
	isMoving := slices.ContainsFunc(m.remaining, func(t *task) bool { return t.run != nil || !t.isPinned() })
	knowsAgents := h.mesos.subscribed && h.mesos.listed // otherwise a disconnected instance would seem available
	mustWait := awaits != "" || isEarly || isMoving || !knowsAgents
	if mustWait && !late {
		return len(local) == 0
	}
	for _, i := range local {
		if t := i.slot().serving(); !late && t != nil && h.awaitFreshList(t) {
			h.armHoldTimer(h.now + listPoll)
			return false
		}
	}
	for _, i := range local {
		h.evict(m, i)
		if t := h.userOf(i.volume); !late && h.isRunningOn(i.volume) && t.job == i.job {
			h.editTask(t).Infrastructure = true // not its own fault
			h.tasks.stop(t, "its machine is "+m.state.BarReason())
		}
	}
	return true
}

func (h *holds) evict(m *hostHold, i localInstance) {
	list := m.state.Batch()
	if m.state.Kind() == hold.Decommission || h.losesNothing(i) {
		list = "" // it will not recover
	}
	for _, v := range i.volume.set.attached(i.volume.rec.Instance) {
		rec := h.editVolume(v)
		rec.Evicted, rec.DrainList = true, list
	}
}

// evictKilled evicts an instance that a user kills while its machine is draining.
func (h *holds) evictKilled(t *task) {
	v := h.storage.byJob[t.rec.Job].holder(t.class, t.rec.Instance)
	if v != nil && t.run == nil && h.placer.IsDraining(v.rec.Host) && (t.launched() || !h.isRunningOn(v)) {
		h.evict(h.byHost[v.rec.Host], localInstance{t.job, v})
	}
}

// admitDrain returns the job that a machine of a batch has to wait for before its drain, and so its deadline, begins.
// If there is none, it adds the machine's instances to down.
func (h *holds) admitDrain(m *hostHold, down outages) (awaits string) {
	local := h.instancesOn(m.rec.Host)
	for _, i := range local {
		ok, elsewhere := h.maySpare(i, local, h.outagesOf(down, i.job, h.placer.IsDraining))
		if !ok && elsewhere > 0 && h.awaitsAny(i.job, down[i.job]) {
			return i.job.rec.Key
		}
	}
	for _, i := range local {
		down[i.job][i.volume.rec.Instance] = true
	}
	return ""
}

// awaits reports whether a batch waits for an instance of a job, which may be nil, to serve again. Outside production
// it does not wait for a broken one, or any team could stop the reboot of a fleet.
func (h *holds) awaits(j *job, number uint32) bool {
	if j == nil || h.isProduction(j) {
		return true
	}
	isDrained := func(v *volume) bool { return h.placer.IsDraining(v.rec.Host) }
	t := j.slot(number).newest()
	if t == nil || slices.ContainsFunc(h.storage.byJob[j.rec.Key].attached(number), isDrained) {
		return true
	}
	health, _ := h.healthOf(t)
	if health == instance.Unplaced { // its machine may only just have returned
		return h.now < h.since(t.rec.CreatedAt, h.endedAt)+instance.RecoveryTime
	}
	return health != instance.CrashLooping && !h.staysUnready(t)
}

// staysUnready reports whether a task's readiness check fails long after its start. Nothing ends such a task.
func (h *holds) staysUnready(t *task) bool {
	return t.rec.GetReadyCheck() != "" && !t.rec.Ready && h.now >= t.rec.RunningAt+api.DefaultUpdateDeadline.Millis()
}

func (h *holds) awaitsAny(j *job, instances map[uint32]bool) bool {
	for instance := range instances {
		if h.awaits(j, instance) {
			return true
		}
	}
	return false
}

// recoveringJobs returns, by the ID of a batch, one job for each machine that has left it with an instance still
// evicted.
func (h *holds) recoveringJobs() map[string][]string {
	byList, seen := map[string][]string{}, map[string]bool{}
	for _, job := range sortedKeys(h.storage.byJob) {
		for _, v := range h.storage.byJob[job].all {
			rec, m := v.rec, h.byHost[v.rec.Host]
			hasLeftBatch := rec.DrainList != "" && (m == nil || !slices.Contains(m.state.Batches, rec.DrainList))
			if hasLeftBatch && !seen[rec.Host] && h.awaits(h.jobByKey[job], rec.Instance) {
				seen[rec.Host], byList[rec.DrainList] = true, append(byList[rec.DrainList], job)
			}
		}
	}
	return byList
}

// updateEvictions ends the evictions of instances that serve again, or no longer should. j may be nil.
func (vs *volumes) updateEvictions(set *volumeSet, j *job) {
	for _, v := range set.all {
		if v.rec.Evicted &&
			(!j.shouldServe(v) || j.slot(v.rec.Instance).serving() != nil && !vs.placer.IsDraining(v.rec.Host)) {
			rec := vs.editVolume(v)
			rec.Evicted, rec.DrainList = false, ""
		}
	}
	if vs.placer.HasDrains() {
		vs.armHoldTimer(vs.now + volumeRetry)
	}
}
