package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// This file derives the goals of volumes from their jobs. volumecensus.go finds out what Mesos has, and
// volumeoperations.go closes the gap.

// runWindow is how many pending runs of a job compete for its volumes by priority.
const runWindow = 1000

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
	set.pending, set.unsettled = nil, nil
	j := vs.jobByKey[set.key]
	defer vs.quotas.chargeVolumes(set)
	if vs.quarantined.jobs[set.key] != nil {
		return
	}
	vs.trace.job(j, Reconciling)
	vs.compare(set)
	for _, v := range set.all {
		v.goal = volumeGoal{}
		vs.endStrandedTask(v)
	}
	if j != nil {
		vs.setGoals(set, j)
	}
	for _, v := range set.all {
		vs.updateOrphaned(v, j)
		if !v.isSettled() {
			set.unsettled = append(set.unsettled, v)
		} else {
			v.shortSince = 0
			if v.isKnown && v.sentAt == 0 {
				vs.setProblem(v, "")
			}
		}
	}
	vs.charge(1 + len(set.all))
	switch {
	case len(set.pending)+len(set.unsettled) > 0:
		vs.isDue, vs.reviveAt = true, 0
		if !set.busy {
			set.busy, vs.busy = true, append(vs.busy, set)
		}
	case len(set.all) == 0 && (j == nil || !j.target().class.isStateful()):
		delete(vs.storage.byJob, set.key)
	}
}

// endStrandedTask gives up a task whose end Mesos may never report: its agent has another ID now, or it is unreachable
// and a user has abandoned its volume.
func (vs *volumes) endStrandedTask(v *volume) {
	switch t := vs.userOf(v); {
	case t == nil:
	case t.rec.Agent != v.rec.Agent, v.rec.State == volumeLost:
		vs.tasks.end(t, taskLost, "its agent has returned with a new ID"+t.markUnreported(), "")
	case v.rec.Abandoned && t.rec.State == taskUnreachable:
		vs.tasks.end(t, taskLost, "its volume was abandoned; it will be killed if it returns"+t.markUnreported(), "")
	}
}

// setGoals reserves enough for every spec that an instance runs, or may run next.
func (vs *volumes) setGoals(set *volumeSet, j *job) {
	target := j.target().class
	for instance := range uint32(max(j.statefulInstances(), len(j.slots), 1)) {
		tasks := vs.tasksOf(j, instance)
		if int(instance) < j.statefulInstances() {
			if home := set.attached(instance); len(home) > 0 && len(tasks) > 0 && j.rollout != nil {
				vs.addMissing(set, target, instance, placeOf(home[0])) // before the old task stops
			}
			set.require(target, instance, len(tasks) == 0 && j.rollout == nil)
			if r := j.rollout; r != nil && r.fallback() != nil {
				set.require(r.fallback().class, instance, false)
			}
		}
		isFree := !slices.ContainsFunc(tasks, func(t *task) bool { return t.launched() && t.class.isStateful() })
		for _, t := range tasks {
			set.require(t.class, instance, !t.launched())
			if isFree && t.class.isStateful() && t.rec.NotBefore <= vs.now && !j.rec.Paused {
				set.pending, isFree = append(set.pending, t), false
			}
		}
	}
	vs.charge(len(j.slots) / slotsPerUnit)
}

// tasksOf returns the live tasks of an instance. For runs, these are the one that has the volumes, and the next one.
func (vs *volumes) tasksOf(j *job, instance uint32) (tasks []*task) {
	if j.kind() == api.KindService {
		if int(instance) < len(j.slots) {
			return j.slots[instance].live
		}
		return nil
	}
	for _, v := range vs.storage.byJob[j.rec.Key].all {
		if t := vs.userOf(v); t != nil {
			tasks = append(tasks, t)
		}
	}
	var next *task
	for r, n := j.runs.first, 0; r != nil && n < runWindow; r = r.next {
		if t := r.task; t != nil && !t.launched() && t.class.isStateful() && t.rec.NotBefore <= vs.now {
			if n++; next == nil || t.rec.Priority > next.rec.Priority {
				next = t
			}
		}
	}
	if next != nil {
		tasks = append(tasks, next)
	}
	return tasks
}

// require raises the goals of an instance's volumes to the needs of a class.
func (set *volumeSet) require(cl *class, instance uint32, growNow bool) {
	for _, spec := range cl.volumes {
		if v := set.named(instance, spec.Name); v != nil {
			g := v.goalFor(cl, spec)
			v.goal.forTask, v.goal.room = v.goal.forTask.Max(g.forTask), max(v.goal.room, g.room)
			if growNow {
				v.goal.size, v.goal.forLaunch = max(v.goal.size, g.room), v.goal.forLaunch.Max(g.forTask)
			}
		}
	}
}

func (v *volume) goalFor(cl *class, spec api.Volume) volumeGoal {
	g := volumeGoal{room: placement.SizeOf(spec)}
	if v.set.holder(cl, v.rec.Instance) == v {
		g.forTask = cl.placing.Reserves()
	}
	return g
}

// updateOrphaned records why no instance needs a volume. One that does not exist yet is not created any more.
func (vs *volumes) updateOrphaned(v *volume, j *job) {
	reason := ""
	switch {
	case v.rec.IsLeaving(), v.goal.room > 0:
	case v.rec.State == volumeCreating && v.isKnown && v.sentAt == 0:
		vs.release(v)
	case v.rec.Abandoned:
		return // it has its reason
	case j == nil || j.rec.Removing:
		reason = "the job was removed"
	case int(v.rec.Instance) >= j.statefulInstances():
		reason = fmt.Sprintf("the job has no instance %d", v.rec.Instance)
	default:
		reason = unusedName(v)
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
	case v.rec.State == volumeLost:
		return v.reserved.Spare == placement.Amounts{}
	}
	return v.reserved.Spare == v.spareFor(v.goal) && (v.rec.Mount != "" || v.goal.size <= v.reserved.Size)
}

func (vs *volumes) setProblem(v *volume, problem string) {
	if v.rec.Problem != problem {
		vs.editVolume(v).Problem = problem
		if problem != "" {
			vs.emitVolume(v, "volume.stuck", problem)
		}
	}
}

// recordVolumeUse records what an update of a task shows about its volumes.
func (s *state) recordVolumeUse(t *task, u *Update) {
	ran := u.State == MesosRunning || u.State == MesosFinished || u.Report != nil && u.Report.Exited
	// The master also reports tasks as running while their agent is disconnected, but not once they were unreachable.
	isReachable := u.Source == SourceExecutor || u.State == MesosRunning && t.rec.State == taskUnreachable
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if isReachable && v.rec.Agent == t.rec.Agent && v.rec.UnreachableAt != 0 {
			s.editVolume(v).UnreachableAt = 0 // the next list of agents may take minutes
		}
		switch {
		case v.rec.Task != t.rec.Id:
		case v.isLostIn(u):
			if !v.rec.Wiped {
				s.editVolume(v).Wiped = true
				s.emitVolume(v, "volume.lost", v.rec.Trouble())
			}
		case ran && (!v.rec.Used || v.rec.Wiped):
			rec := s.editVolume(v)
			rec.Used, rec.Wiped = true, false
		}
	}
}
