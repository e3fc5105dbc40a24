package core

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// This file derives the goals of volumes from their jobs. volumes_census.go finds out what Mesos has. Placement
// reserves what is missing (volumes_launch.go), and volumes_operations.go releases the rest.

// reconcileDirty reconciles the touched sets of volumes within the step's budget, and reports whether there were any.
func (vs *volumes) reconcileDirty() (worked bool) {
	for st := &vs.storage; len(st.dirty) > 0; worked = true {
		if vs.reconciledIn == vs.step && vs.overBudget() {
			vs.stepAt(vs.now + minPause)
			break
		}
		set := st.dirty[0]
		st.dirty, vs.reconciledIn = st.dirty[1:], vs.step
		vs.reconcile(set)
		set.dirty = false
	}
	return worked
}

func (vs *volumes) reconcile(set *volumeSet) {
	set.hasQueued, set.unsettled, set.refused = false, nil, nil
	j := vs.jobByKey[set.key]
	defer vs.quotas.chargeVolumes(set)
	if vs.quarantined.jobs[set.key] != nil {
		return
	}
	vs.trace.job(j, Reconciling)
	vs.compare(set)
	for _, v := range set.all {
		v.goal, v.awaited, v.refusal = volumeGoal{}, volumeGoal{}, ""
		if v.borrower != nil {
			v.goal.forTask = v.goalFor(vs.jobByKey[v.borrower.key].target().class).forTask
			v.awaited = v.goal
			vs.touchBorrower(v)
		}
		if !v.isKnown { // its agent may return with other disks
			v.verifiedUntil = 0
		}
		vs.endStrandedTask(v)
	}
	if j != nil {
		vs.setGoals(set, j)
	}
	for _, v := range set.all {
		vs.updateOrphaned(v, j)
		vs.requestRestoreCheck(v)
		vs.updateRivals(v)
		if !v.isSettled() {
			set.unsettled = append(set.unsettled, v)
			continue
		}
		v.shortSince = 0
		if v.isKnown && v.sentAt == 0 {
			vs.setProblem(v, "")
		}
	}
	vs.updateResidents(set)
	vs.updateEvictions(set, j)
	if j != nil {
		vs.repinTasks(set, j)
	}
	vs.charge(1 + len(set.all))
	switch {
	case set.isBusy():
		vs.isDue, vs.reviveAt = true, 0
		if !set.busy {
			set.busy, vs.busy = true, append(vs.busy, set)
		}
	case len(set.all) == 0 && (j == nil || !slices.ContainsFunc(j.deploys, (*deploy).isStateful)):
		delete(vs.storage.byJob, set.key)
	}
}

// endStrandedTask gives up a task whose end Mesos may never report: its agent has another ID now, or it is unreachable
// and a user has given up its volume.
func (vs *volumes) endStrandedTask(v *volume) {
	switch t := vs.userOf(v); {
	case t == nil:
	case t.rec.Agent != v.rec.Agent, v.rec.State == volumeLost:
		vs.tasks.end(t, taskLost, "its agent has returned with a new ID"+t.markUnreported(), "")
	case !v.rec.IsAttached() && t.rec.State == taskUnreachable:
		vs.tasks.end(t, taskLost, "its volume was abandoned; it will be killed if it returns"+t.markUnreported(), "")
	case v.rec.Abandoned && !t.stopping() && !t.job.isOneOff(): // a restore has kept that, but not the stop
		vs.tasks.stopWithoutBlame(t, "its volume "+v.rec.Name+" was abandoned")
	}
}

func (set *volumeSet) isBusy() bool { return set.hasQueued || len(set.unsettled)+len(set.refused) > 0 }

func (d *deploy) isStateful() bool { return d.class.isStateful() }

// setGoals keeps enough for every spec that an instance runs, or may run next.
func (vs *volumes) setGoals(set *volumeSet, j *job) {
	for _, v := range set.all {
		vs.tryReturn(j, v)
		if !v.rec.IsAttached() || v.refusal != "" {
			continue
		}
		for cl, use := range vs.classesOf(j, v) {
			g := v.goalFor(cl)
			if use == usePending {
				v.awaited = v.awaited.max(g)
			}
			if use != useLaunched && vs.keepsOnlyDisk(cl, v) {
				g = volumeGoal{room: min(g.room, v.rec.Size)}
			}
			v.goal = v.goal.max(g)
		}
	}
}

// keepsOnlyDisk reports whether a volume's reservation holds nothing else for a class that has no launched task.
func (vs *volumes) keepsOnlyDisk(cl *class, v *volume) bool {
	return cl.job.isIdle() || vs.placer.MustYield(cl.placing, v.rec.Agent)
}

// isIdle reports whether the reservations of a job keep only their disks. Those in production always keep everything.
func (j *job) isIdle() bool {
	return !j.target().class.placing.Production && (j.rec.Paused || j.live == 0 && j.kind() != api.KindService)
}

// classUse is how an instance uses a class.
type classUse uint8

const (
	useLaunched classUse = iota
	usePending
	useNext     // it is the job's current spec, or the one that the volumes stay on
	useFallback // a rollback would restore it
)

// classesOf yields the classes that a volume's instance uses, in the order of classUse.
func (vs *volumes) classesOf(j *job, v *volume) iter.Seq2[*class, classUse] {
	return func(yield func(*class, classUse) bool) {
		more, user, instance := true, vs.userOf(v), int(v.rec.Instance)
		add := func(cl *class, use classUse) { more = more && (!cl.isStateful() || yield(cl, use)) }
		if user != nil && user.job == j {
			add(user.class, useLaunched)
		}
		if instance < len(j.slots) {
			for _, t := range j.slots[instance].live {
				if !t.launched() {
					add(t.class, usePending)
				}
			}
		}
		if !j.hasStatefulInstance(uint32(instance)) {
			return
		}
		for i := 0; j.kind() != api.KindService && i < len(j.deploys); i++ {
			if cl := j.deploys[i].class; cl.tasks > cl.placing.Running() {
				add(cl, usePending)
			}
		}
		add(j.target().class, useNext)
		if instance < len(j.slots) && j.slots[instance].record().HasNewerVolumes(j.target().class.generation) {
			add(cmp.Or(j.classOf(j.slots[instance].state().Volumes), j.target().class), useNext)
		}
		if r := j.rollout; r != nil && r.fallback() != nil {
			add(r.fallback().class, useFallback)
		}
	}
}

// goalFor returns what a class needs from the volume.
func (v *volume) goalFor(cl *class) (g volumeGoal) {
	for _, spec := range cl.volumes {
		if spec.Name == v.rec.Name {
			g.room = placement.SizeOf(spec)
		}
	}
	set, instance := v.set, v.rec.Instance
	if cl.job.isOneOff() {
		set, instance = v.borrower, 0
	}
	if set.holder(cl, instance) == v {
		g.forTask = cl.placing.TaskNeed()
	}
	return g
}

// updateOrphaned records why no instance needs a volume. One that does not exist yet is not created any more.
func (vs *volumes) updateOrphaned(v *volume, j *job) {
	reason := ""
	switch {
	case !v.mayExist() && v.awaited.room == 0:
		vs.release(v)
	case v.rec.IsLeaving(), v.goal.room > 0:
	case v.refusal != "":
		reason = v.refusal
	case v.rec.Abandoned:
		return // it has its reason
	case j == nil || j.rec.Removing:
		reason = "the job was removed"
	case !j.hasStatefulInstance(v.rec.Instance):
		reason = fmt.Sprintf("the job has no instance %d", v.rec.Instance)
	default:
		reason = "the job has no volume named " + v.rec.Name
	}
	if was := v.rec.Orphaned; was != reason {
		vs.editVolume(v).Orphaned = reason
		if was == "" {
			vs.emitVolume(v, "volume.orphaned", "is kept, but not used: "+reason)
		}
	}
}

// release gives up a volume that Mesos has not created.
func (vs *volumes) release(v *volume) {
	vs.editVolume(v).State, v.goal = volumeReleasing, volumeGoal{}
	v.detach()
	if v.reserved == (placement.Reservation{}) {
		vs.dropVolume(v)
	}
}

// isSettled reports whether there is nothing to send for a volume at present.
func (v *volume) isSettled() bool {
	switch {
	case v.gone, !v.isKnown, v.sentAt != 0:
		return true
	case v.rec.IsLeaving(), v.rec.State == volumeCreating:
		return false
	}
	return v.surplus().Plus(v.missingFor(v.awaited)) == placement.Amounts{}
}

func (vs *volumes) setProblem(v *volume, problem string) {
	if v.rec.Problem != problem {
		vs.editVolume(v).Problem = problem
		if problem != "" {
			vs.emitVolume(v, "volume.stuck", problem)
		}
	}
}

// chargeVolumes updates the disk space reserved for the volumes that a job has, or is about to get.
func (q *quotas) chargeVolumes(set *volumeSet) {
	var specs []api.Volume
	j := q.jobByKey[set.key]
	if j != nil && !j.isOneOff() {
		specs = j.target().class.volumes
	}
	team, stage, _ := api.JobKey(set.key).Split()
	disk := set.diskWith(specs, j.statefulInstances())
	promised, orphaned := disk-set.diskWith(nil, 0), int64(0)
	for _, v := range set.all {
		if !v.isNeeded() && !v.rec.IsLeaving() {
			orphaned += v.rec.Size
		}
	}
	b := q.budget(BudgetKey{team, q.isProductionStage(stage)})
	b.Reserved.Disk += disk - set.charged
	b.PromisedDisk += promised - set.promised
	b.OrphanedDisk += orphaned - set.orphaned
	set.charged, set.promised, set.orphaned = disk, promised, orphaned
}

// updateStorage charges the volumes of a job that has changed, and schedules their reconciliation.
func (q *quotas) updateStorage(j *job) {
	if q.storage.byJob[j.rec.Key] != nil || !j.gone && j.target().class.isStateful() {
		q.chargeVolumes(q.storage.touch(j.rec.Key))
	}
}
