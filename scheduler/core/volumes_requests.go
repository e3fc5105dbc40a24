package core

import (
	"errors"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/disruption"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// AbandonVolume gives up a volume, with the others of its instance. Their data stays, and the instance starts with
// empty ones, if possible on another agent.
type AbandonVolume struct{ ID string }

func (AbandonVolume) cost() int                       { return 1 }
func (op AbandonVolume) subject(rq *requests) subject { return rq.volumeSubject(op.ID) }

func (op AbandonVolume) apply(rq *requests) (Result, *Error) {
	return rq.volumes.abandonInstance(op, rq.actor)
}

// ReattachVolume undoes AbandonVolume. The volumes that the instance has got in their place are abandoned. It
// also ends the wait for a choice, with Host if that is among several machines.
type ReattachVolume struct{ ID, Host string }

func (ReattachVolume) cost() int                       { return 1 }
func (op ReattachVolume) subject(rq *requests) subject { return rq.volumeSubject(op.ID) }

func (op ReattachVolume) apply(rq *requests) (Result, *Error) {
	return rq.volumes.reattach(op.ID, op.Host)
}

// RemoveVolume destroys a volume with its data. Forget only deletes the record of one whose agent is unreachable.
type RemoveVolume struct {
	ID     string
	Forget bool
	Force  bool // erase its disk without verifying that it has the volume's data
}

func (RemoveVolume) cost() int                       { return 1 }
func (op RemoveVolume) subject(rq *requests) subject { return rq.volumeSubject(op.ID) }

func (op RemoveVolume) apply(rq *requests) (Result, *Error) {
	if op.Force {
		rq.note("force", true)
	}
	return rq.volumes.remove(op)
}

func noSuchVolume(id string) *Error {
	return &Error{Kind: NotFound, Detail: fmt.Sprintf("there is no volume %s", id)}
}

func (vs *volumes) abandonInstance(op AbandonVolume, actor string) (Result, *Error) {
	v := vs.storage.byID[op.ID]
	if v == nil {
		return Result{}, noSuchVolume(op.ID)
	}
	if allow.Abandon(v.rec) != nil {
		return Result{Job: v.rec.Job}, nil
	}
	all := v.set.attached(v.rec.Instance)
	if !v.isNeeded() && v.refusal == "" && vs.jobByKey[v.rec.Job].hasStatefulInstance(v.rec.Instance) {
		all = []*volume{v} // the instance runs without it
	}
	for _, each := range all {
		vs.abandon(each, "abandoned by "+truncateAudit(actor))
	}
	vs.skipBackoff(v, v.describe("was abandoned"))
	return Result{Job: v.rec.Job, Changed: true, Count: len(all)}, nil
}

// skipBackoff replaces the task of a volume's instance if it waits after failures on other volumes.
func (vs *volumes) skipBackoff(v *volume, reason string) {
	if j := vs.jobByKey[v.rec.Job]; j != nil && int(v.rec.Instance) < len(j.slots) {
		if t := j.slots[v.rec.Instance].newest(); t != nil && t.rec.NotBefore > vs.now {
			vs.tasks.stop(t, reason)
		}
	}
}

func (vs *volumes) reattach(id, host string) (Result, *Error) {
	v := vs.storage.byID[id]
	if v == nil {
		return Result{}, noSuchVolume(id)
	}
	switch {
	case len(v.rec.Copies) > 0 && !v.rec.IsLeaving():
		return vs.chooseMachine(v, host)
	case host != "" && host != v.rec.Host && host != v.address().ip():
		return Result{}, conflict("volume %s is on %s, and has no copy on %s to choose", id, v.rec.Host, host)
	}
	if err := allow.Reattach(v.rec); errors.Is(err, allow.ErrNoEffect) {
		return Result{Job: v.rec.Job}, nil
	} else if err != nil {
		return Result{}, conflictOf(err)
	}
	if v.rec.IsAttached() {
		return vs.choose(v), nil
	}
	j, instance := vs.jobByKey[v.rec.Job], v.rec.Instance
	all := v.withSiblings()
	for _, each := range all {
		if err := allow.Return(each.rec); err != nil {
			return Result{}, conflictOf(err)
		}
	}
	if obstacle := vs.reattachObstacle(j, all); obstacle != "" {
		return Result{}, conflict("instance %d cannot return to volume %s: %s. If you mean that, pause the job first",
			instance, id, obstacle)
	}
	if slices.ContainsFunc(all, j.wantsVolume) {
		if rule := vs.returnObstacle(j.target().class, v); rule != "" {
			return Result{}, conflict("instance %d cannot return to volume %s: %s; change the rule or move the other "+
				"tasks first", instance, id, rule)
		}
	}
	for _, each := range all {
		vs.editVolume(each).ChosenIn = vs.cluster.Incarnation
	}
	vs.giveBack(v, all)
	return Result{Job: v.rec.Job, Changed: true, Count: len(all)}, nil
}

// withSiblings returns an abandoned volume, and the others that its instance has used with it.
func (v *volume) withSiblings() []*volume {
	return slices.DeleteFunc(slices.Clone(v.set.all), func(other *volume) bool {
		isSibling := other.rec.Name != v.rec.Name && v.rec.BelongsWith(other.rec)
		return other != v && !isSibling
	})
}

// wantsVolume reports whether the spec of a job, which may be nil, has the instance and the name of a volume.
func (j *job) wantsVolume(v *volume) bool {
	return j.hasStatefulInstance(v.rec.Instance) && j.target().class.hasVolume(v.rec.Name)
}

// giveBack attaches all of v.withSiblings to their instance, and abandons the volumes in their place.
func (vs *volumes) giveBack(v *volume, all []*volume) {
	j, instance := vs.jobByKey[v.rec.Job], v.rec.Instance
	for _, each := range all {
		pins := j == nil || j.target().class.hasVolume(each.rec.Name)
		for _, rival := range v.set.attached(instance) {
			if rival.rec.Name == each.rec.Name || pins && rival.rec.Agent != each.rec.Agent {
				vs.abandon(rival, "its instance has volume "+v.rec.Id+" again")
			}
		}
		rec := vs.editVolume(each)
		rec.Abandoned, rec.AbandonedAt, rec.RemoveFailure = false, 0, ""
		rec.HalfDone = false
		rec.Orphaned = "it was reattached, and its instance has yet to use it"
		if j.wantsVolume(each) { // otherwise the rules are checked once it is
			rec.Orphaned = ""
		}
		v.set.byInstance[instance] = insertByAge(v.set.attached(instance), each)
		vs.emitVolume(each, "volume.reattached", "is used again")
	}
	vs.updateResidents(v.set) // the next request has to see it
	vs.skipBackoff(v, v.describe("was reattached"))
}

// reattachObstacle returns why the instance of a job, which may be nil, should not restart on some old volumes, or "".
func (vs *volumes) reattachObstacle(j *job, all []*volume) string {
	rec := all[0].rec
	if !j.hasStatefulInstance(rec.Instance) || j.rec.Paused {
		return ""
	}
	cl := j.target().class
	missing := slices.DeleteFunc(slices.Clone(cl.volumes), func(spec api.Volume) bool {
		return slices.ContainsFunc(all, func(v *volume) bool { return v.rec.Name == spec.Name })
	})
	switch {
	case len(missing) == len(cl.volumes): // it uses none of them
		return ""
	case len(missing) > 0:
		return "it has no volume " + missing[0].Name + " of that time, so its data would not match"
	case j.kind() != api.KindService || j.slot(rec.Instance).serving() == nil:
		return ""
	}
	t := j.slot(rec.Instance).serving()
	d := placement.Demand{Instance: rec.Instance, Agent: rec.Agent, Volume: rec.Name, IsMet: true, Reattaches: true,
		Role: rec.Role, Missing: cl.placing.TaskNeed().Above(all[0].reserved.Spare),
		Wait: vs.agentObstacle(all[0])}
	if t.rec.Agent == rec.Agent {
		d.Missing = d.Missing.Above(t.Class().TaskNeed())
	}
	if vs.placer.IsDraining(rec.Host) {
		d.Wait = vs.describeDrained(all[0])
	}
	if !vs.mayEvict(j, rec.Instance) {
		return disruption.Refusal
	}
	return vs.placer.StopObstacle(placement.Stop{
		Task: t.rec, Class: t.Class(), Next: cl.placing, Priority: t.rec.Priority, Demand: d})
}

// abandon takes a volume from its instance, and stops its task.
func (vs *volumes) abandon(v *volume, reason string) {
	rec := vs.editVolume(v)
	rec.Abandoned, rec.AbandonedAt, rec.Orphaned = true, vs.now, reason
	v.detach()
	vs.emitVolume(v, "volume.abandoned", "is kept, but will not be used again: "+reason)
	if t := vs.userOf(v); t != nil && !t.stopping() && !t.job.isOneOff() {
		vs.tasks.stopWithoutBlame(t, "its volume "+rec.Name+" was abandoned")
	}
}

func (vs *volumes) remove(op RemoveVolume) (Result, *Error) {
	v := vs.storage.byID[op.ID]
	if v == nil {
		return Result{}, noSuchVolume(op.ID)
	}
	rec, allows := v.rec, allow.Volume{Volume: v.rec, Need: vs.needOf(v), IsBorrowed: v.borrower != nil}
	if t := vs.userOf(v); t != nil {
		allows.User = t.rec
	}
	verdict := allows.Remove(op.Force)
	if op.Forget {
		verdict = allows.Forget()
	}
	switch {
	case errors.Is(verdict, allow.ErrNoEffect):
		return Result{Job: rec.Job}, nil
	case verdict != nil:
		return Result{}, conflictOf(verdict)
	case op.Forget:
		vs.dropVolume(v)
		vs.emitVolume(v, "volume.removed", "is forgotten, and its data was not erased")
	default:
		rec = vs.editVolume(v)
		rec.State, rec.Forced, rec.RemoveFailure = volumeRemoving, op.Force, ""
		v.drops, v.retryAt = 0, 0
		v.detach()
		if v.isKnown && v.sentAt == 0 && v.reserved.Size == 0 {
			vs.markAbsent(v, false)
		}
	}
	return Result{Job: rec.Job, Changed: true}, nil
}

func (vs *volumes) needOf(v *volume) allow.Need {
	switch j := vs.jobByKey[v.rec.Job]; {
	case vs.isNeeded(v, j):
		return allow.NeededByInstance
	case j.rollbackNeeds(v):
		return allow.NeededByRollback
	case vs.groupRollbackNeeds(v, j):
		return allow.NeededByGroupRollback
	}
	return allow.Unneeded
}

// isNeeded reports whether a job that is not paused would replace a volume with an empty one. It reads the specs, since
// an earlier request of this step may have changed them.
func (vs *volumes) isNeeded(v *volume, j *job) bool {
	if !v.rec.IsAttached() || !j.hasStatefulInstance(v.rec.Instance) || j.rec.Paused {
		return false
	}
	return v.goal.room > 0 || j.target().class.hasVolume(v.rec.Name)
}

// rollbackNeeds reports whether an unfinished deploy has removed the instance of a volume, which its rollback would
// bring back. j may be nil.
func (j *job) rollbackNeeds(v *volume) bool {
	if j == nil || j.rec.Paused || !v.rec.IsAttached() {
		return false
	}
	r := j.inProgress()
	if r == nil || r.fallback() == nil {
		return false
	}
	return allow.RollbackRestores(r.rec, v.rec) && r.fallback().class.hasVolume(v.rec.Name)
}

// groupRollbackNeeds is like rollbackNeeds, for an unfinished deploy group that has already changed the job.
func (vs *volumes) groupRollbackNeeds(v *volume, j *job) bool {
	if j == nil || j.rec.Paused || !v.rec.IsAttached() {
		return false
	}
	back := vs.groupFallback(j)
	if back == nil || !back.class.hasVolume(v.rec.Name) {
		return false
	}
	return v.rec.Instance < vs.undoableMember(j.rec.Key).InstancesBefore
}

// removalWarnings says what remains of a job that is removed.
func (s *storage) removalWarnings(job string) []string {
	if set := s.byJob[job]; set == nil || len(set.all) == 0 {
		return nil
	}
	return []string{"its persistent volumes are kept, and count toward the team's quota: see " +
		"`perigee volume list " + job + "`"}
}

// dataWarnings names the existing volumes that leave their paths between two deploys, either of which may be nil.
func (s *state) dataWarnings(from, to *deploy) (warnings []string) {
	if from == nil || to == nil || s.storage.byJob[from.rec.Job] == nil {
		return nil
	}
	for _, old := range from.class.volumes {
		stays := func(v api.Volume) bool { return v.Name == old.Name && v.Path == old.Path }
		exists := func(v *volume) bool { return v.rec.Name == old.Name && v.rec.IsAttached() }
		if !slices.ContainsFunc(to.class.volumes, stays) &&
			slices.ContainsFunc(s.storage.byJob[from.rec.Job].all, exists) {
			warnings = append(warnings, "tasks will no longer find the data of volume "+old.Name+" at "+old.Path)
		}
	}
	return warnings
}

func (rq *requests) volumeSubject(id string) (s subject) {
	if v := rq.storage.byID[id]; v != nil {
		s = rq.jobSubject(v.rec.Job)
		s.object, s.fields = id, rq.volumeFields
	}
	return s
}

// volumeFields returns the fields of a volume for the audit log, nil if it does not exist.
func (s *state) volumeFields(id string) []auditField {
	v := s.storage.byID[id]
	if v == nil {
		return nil
	}
	rec, state := v.rec, string(v.rec.Status())
	if rec.Abandoned && !rec.IsLeaving() {
		state = "abandoned"
	}
	if rec.AwaitsChoice() {
		state += ", awaits a choice"
	}
	if unknown := rec.Openings.GetUnknown(); unknown != nil {
		state += fmt.Sprintf(", opened by the unknown deploy %d", unknown.Deploy)
	}
	// One field, since the log has only those that change, and must outlast the record.
	return []auditField{{"volume", fmt.Sprintf("%s of instance %d, %s on %s: %s",
		rec.Name, rec.Instance, placement.BytesOf(rec.Size), rec.Host, state)}}
}

// The methods below implement admit.Cluster.

func (a *admission) Volumes(job string) (all []admit.VolumeState) {
	if set := a.storage.byJob[job]; set != nil {
		a.charge(len(set.all))
		for _, v := range set.all {
			if v.rec.IsAttached() && v.rec.State != volumeCreating {
				limit, canGrow, known := a.placer.GrowthLimit(v.rec.Agent, v.rec.Id)
				all = append(all, admit.VolumeState{Volume: v.rec, GrowthLimit: limit, OldAgent: known && !canGrow})
			}
		}
	}
	return all
}

func (a *admission) LargestVolume(disk api.DiskType) (size int64, known bool) {
	size, known = a.placer.LargestVolume(disk)
	return size, known && !a.areAgentsRecovering()
}

func (a *admission) VolumeGrowth(spec *api.Spec, instances int) int64 {
	set := a.storage.byJob[spec.Job]
	growth := set.diskWith(spec.PersistentVolumes(), instances)
	if set != nil {
		growth -= set.charged
	}
	return growth
}
