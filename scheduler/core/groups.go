package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxFinishedGroups is how many finished groups are kept.
const maxFinishedGroups = 100

func (g *deployGroups) load(rec *record.Group) {
	if g.byID == nil {
		g.byID = map[string]*deployGroup{}
	}
	group := &deployGroup{entry: entryOf(rec)}
	g.byID[rec.Id] = group
	if rec.State.Terminal() {
		g.ended = append(g.ended, group)
		slices.SortFunc(g.ended, func(a, b *deployGroup) int {
			return cmp.Or(cmp.Compare(a.rec.EndedAt, b.rec.EndedAt), cmp.Compare(a.rec.Id, b.rec.Id))
		})
		return
	}
	group.jobs = make([]*admit.Job, len(rec.Members))
	for i, m := range rec.Members {
		if !m.Began {
			group.jobs[i], _ = group.job(i) // parsed here and not in a step; beginMember reports an error
		}
	}
	g.dirty = append(g.dirty, group)
	slices.SortFunc(g.dirty, func(a, b *deployGroup) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
}

// putGroup starts a group, unless one of its specs cannot be deployed.
func (gs *groups) putGroup(op PutGroup, actor string) (Result, *Error) {
	if _, rejection := admit.CheckGroup(gs.deploys.admission, op.Jobs, admit.Request{
		Caller: gs.caller, Supersede: op.Supersede, Pools: op.DeployPools.Records(gs.deploys.admission.Pool),
	}); rejection != nil {
		return Result{}, ErrorOf(rejection)
	}
	op.Jobs, _ = admit.DeployOrder(gs.deploys.admission, op.Jobs)
	author := cmp.Or(op.Author, actor)
	rec := &record.Group{Id: gs.newID(), State: deployInProgress, Author: author, Message: op.Message,
		Links: op.Links, CreatedAt: gs.now, Replace: op.Supersede, Actor: actor}
	result, stays, units := Result{Group: rec.Id, Changed: true, Created: true}, gs.deploys.newStayCheck(), 0
	for _, job := range op.Jobs {
		result.Warnings = append(result.Warnings, stays.plannedWarnings(job)...)
		result.Warnings = append(result.Warnings, gs.timedScaleWarnings(job)...)
		if j := gs.jobByKey[job.Key()]; j != nil {
			result.Warnings = append(result.Warnings, steps.HealthSkipWarnings(j.rec, job.Root().Full)...)
			result.Warnings = append(result.Warnings, j.downgradeWarnings(job.Root())...)
		}
		units += 1 + len(job.Tasks())
		rec.Members = append(rec.Members, memberOf(job))
	}
	g := &deployGroup{entry: entryOf(rec), jobs: op.Jobs}
	if gs.deployGroups.byID == nil {
		gs.deployGroups.byID = map[string]*deployGroup{}
	}
	gs.deployGroups.byID[rec.Id] = g
	gs.editGroup(g)
	gs.emitGroup(g, "deploy_group.started", "")
	gs.charge(units * unitsPerCheck)
	if units >= largeGroup {
		gs.throttle(g)
	} else {
		gs.deployGroups.dirty = append(gs.deployGroups.dirty, g)
	}
	return result, nil
}

// memberOf returns the record that holds a job until the group reaches it.
func memberOf(job *admit.Job) *record.GroupMember {
	root := job.Root()
	m := &record.GroupMember{Job: job.Key(), Spec: root.Canonical, Image: root.Image, Signatures: root.Signatures}
	for _, u := range job.Units()[1:] {
		if u.Size() == 0 {
			continue
		}
		if m.CheckedTasks == nil {
			m.CheckedTasks = map[string]*record.CheckedTask{}
		}
		m.CheckedTasks[u.Task] = &record.CheckedTask{Image: u.Image, Signatures: u.Signatures}
	}
	return m
}

// job returns the job of a member that has not begun. After a failover, it is the inverse of memberOf.
func (g *deployGroup) job(i int) (*admit.Job, error) {
	if g.jobs[i] != nil {
		return g.jobs[i], nil
	}
	m := g.rec.Members[i]
	lookups := admit.Lookups{"": {Image: m.Image, Signatures: m.Signatures}}
	for task, checked := range m.CheckedTasks {
		lookups[task] = admit.Lookup{Image: checked.Image, Signatures: checked.Signatures}
	}
	return admit.Restore(m.Spec, "", lookups)
}

// cancelGroup rolls back a group in progress.
func (gs *groups) cancelGroup(op CancelGroup, actor string) (Result, *Error) {
	g := gs.deployGroups.byID[op.ID]
	switch {
	case g == nil:
		return Result{}, &Error{
			Kind: NotFound, Detail: fmt.Sprintf("there is no deploy group %s, or it is no longer kept", op.ID),
		}
	case g.rec.State == deployRollingBack:
		return Result{Group: op.ID}, nil
	case g.rec.State.Terminal():
		return Result{}, conflict("deploy group %s has already ended: %s", op.ID, record.StateName(g.rec.State))
	}
	reason := "cancelled by " + actor
	if op.Reason != "" {
		reason += ": " + op.Reason
	}
	for _, m := range g.rec.Members {
		if j := gs.jobByKey[m.Job]; m.Began && j != nil {
			if r := j.inProgress(); r != nil && r.deploy.rec.Number == m.Deploy && r.rec.Phase != phaseRollingBack {
				gs.rollouts.cancelDeploy(r, reason)
			}
		}
	}
	if g.rec.State == deployInProgress {
		gs.beginRollback(g, reason)
	}
	return Result{Group: op.ID, Changed: true}, nil
}

// advanceGroups continues the groups in which a deploy ended, and reports whether there
// were any.
func (gs *groups) advanceGroups() bool {
	gs.wakeThrottled()
	dirty := gs.deployGroups.dirty
	gs.deployGroups.dirty = nil
	for _, g := range dirty {
		gs.trace.group(g.rec.Id)
		switch g.rec.State {
		case deployInProgress:
			gs.advanceGroup(g)
		case deployRollingBack:
			gs.advanceRollback(g)
		default: // it has ended
		}
	}
	return len(dirty) > 0
}

// advanceGroup deploys the next member once the one before has succeeded.
func (gs *groups) advanceGroup(g *deployGroup) {
	paused := ""
	for i := range g.rec.Members {
		m := g.rec.Members[i]
		if !m.Began {
			if !gs.takeMemberChange(g) {
				return
			}
			if err := gs.beginMember(g, i); err != nil {
				gs.editGroup(g).Members[i].Reason = err.Detail
				gs.beginRollback(g, fmt.Sprintf("%s could not be deployed: %s", m.Job, err.Detail))
				return
			}
			m = g.rec.Members[i]
		}
		if !m.Changed || m.Deploy == 0 {
			continue
		}
		state, reason := gs.memberState(g, m.Job, m.Deploy)
		switch {
		case state == deploySucceeded:
		case gs.jobByKey[m.Job].awaitsResume(m.Deploy):
			paused += fmt.Sprintf("; deploy %d of %s is %s", m.Deploy, m.Job, steps.AwaitsResume)
		case !state.Terminal():
			return // touchGroup reports its end
		default:
			gs.editGroup(g).Members[i].Reason = reason
			gs.beginRollback(g, fmt.Sprintf("deploy %d of %s %s: %s", m.Deploy, m.Job, describeOutcome(state), reason))
			return
		}
	}
	if gs.checkScalings(g) {
		gs.endGroup(g, deploySucceeded, strings.TrimPrefix(paused+gs.damageNotes(g), "; "))
	}
}

// damageNotes returns a message suffix with the instances that members without a deploy have not waited for.
func (gs *groups) damageNotes(g *deployGroup) (notes string) {
	for _, m := range g.rec.Members {
		if j := gs.jobByKey[m.Job]; m.Deploy == 0 && j != nil && j.rec.Scaling.GetReason() != "" {
			notes += "; " + m.Job + ": " + j.rec.Scaling.Reason
		}
	}
	return notes
}

// checkScalings reports whether the members that needed no deploy run their instances, and fails the group if one
// cannot. They come last, and roll nothing back, since a later member may be what repairs them.
func (gs *groups) checkScalings(g *deployGroup) (haveSucceeded bool) {
	haveSucceeded = true
	for _, m := range g.rec.Members {
		j := gs.jobByKey[m.Job]
		if m.Deploy != 0 || j == nil || j.rec.Scaling == nil || j.rec.Scaling.State == deploySucceeded {
			continue
		}
		if scaling := j.rec.Scaling; scaling.State.Terminal() {
			gs.endGroup(g, deployFailed,
				fmt.Sprintf("%s is not ready: %s; no job is rolled back", m.Job, scaling.Reason))
			return false
		}
		haveSucceeded = false
	}
	return haveSucceeded
}

// describeOutcome returns a verb phrase for a deploy's final state, such as "was rolled back".
func describeOutcome(state record.DeployState) string {
	switch state {
	case deployFailed:
		return "failed"
	case deployRolledBack:
		return "was rolled back"
	default:
		return "was " + record.StateName(state)
	}
}

// memberState returns the state and reason of a member's deploy, which may no longer
// exist.
func (gs *groups) memberState(g *deployGroup, job string, number uint32) (record.DeployState, string) {
	j := gs.jobByKey[job]
	if j == nil || j.rec.Removing {
		return deployCancelled, "the job is removed"
	}
	d := j.deploy(number)
	switch {
	case d == nil:
		return deploySucceeded, "" // no longer kept: a later one has succeeded
	case d.rec.Group != g.rec.Id:
		return deployCancelled, reasonJobRecreated
	}
	return d.rec.State, d.rec.Reason
}

// reasonJobRecreated is the reason why a group ignores a job that has a member's name.
const reasonJobRecreated = "the job was removed, and a new one has its name"

// beginMember deploys one job of a group.
func (gs *groups) beginMember(g *deployGroup, i int) *Error {
	m := g.rec.Members[i]
	job, err := g.job(i)
	if err != nil {
		return &Error{Kind: Invalid, Detail: err.Error()}
	}
	before := gs.jobByKey[m.Job]
	stable, instances, running := uint32(0), uint32(0), uint32(0)
	var scale *record.ScaleSnapshot
	if before != nil {
		scale = before.snapshotScale()
		stable, instances, running = before.rec.Stable, before.rec.Instances, before.requested().rec.Number
	}
	result, putErr := gs.deploys.putJob(PutJob{Job: job, Supersede: g.rec.Replace,
		Notes: Notes{Author: g.rec.Author, Message: g.rec.Message, Links: g.rec.Links}}, admit.BeginMember, g.rec.Actor)
	if putErr != nil {
		return putErr
	}
	m = gs.editGroup(g).Members[i]
	m.Began, m.Changed, m.Spec, m.Image, m.Signatures, m.CheckedTasks, m.Back, m.InstancesBefore = true, result.Changed,
		nil, nil, nil, nil, stable, instances
	if scale != nil {
		scale.PermanentScales = before.rec.PermanentScales // the group's own scale does not prevent its rollback
		m.ScaleBefore = scale
	}
	if j := gs.jobByKey[m.Job]; result.Changed && (before == nil || result.Deploy != running) {
		m.Deploy = result.Deploy
		gs.editDeploy(j.requested()).Group = g.rec.Id
		gs.touchGroup(j.requested()) // it may have ended already
	}
	return nil
}

// beginRollback starts to roll back the members that were deployed, the last one first.
func (gs *groups) beginRollback(g *deployGroup, reason string) {
	rec := gs.editGroup(g)
	rec.State, rec.Reason = deployRollingBack, reason
	gs.emitGroup(g, "deploy_group.rolling_back", reason)
	gs.deployGroups.dirty = append(gs.deployGroups.dirty, g)
}

// advanceRollback continues to roll back members, one after the other.
func (gs *groups) advanceRollback(g *deployGroup) {
	for i := len(g.rec.Members) - 1; i >= 0; i-- {
		m := g.rec.Members[i]
		if !m.Began || !m.Changed {
			continue
		}
		if m.Rollback != 0 {
			switch state, reason := gs.memberState(g, m.Job, m.Rollback); {
			case !state.Terminal():
				return
			case state != deploySucceeded && state != deploySuperseded:
				gs.editGroup(g).Members[i].Reason = "its rollback failed: " + reason
			}
			continue
		}
		if m.Deploy != 0 {
			if j := gs.jobByKey[m.Job]; j.awaitsResume(m.Deploy) {
				gs.rollouts.cancelDeploy(j.rollout, g.rec.Reason)
			}
			if state, _ := gs.memberState(g, m.Job, m.Deploy); !state.Terminal() {
				return // the deploy rolls itself back
			}
		}
		if !gs.takeMemberChange(g) || gs.rollBackMember(g, i) {
			return
		}
	}
	gs.endRollback(g)
}

// rollBackMember rolls back one job. It returns true if that takes a deploy, which must end first.
func (gs *groups) rollBackMember(g *deployGroup, i int) (wait bool) {
	m := g.rec.Members[i]
	j := gs.jobByKey[m.Job]
	state := deploySucceeded
	if m.Deploy != 0 {
		state, _ = gs.memberState(g, m.Job, m.Deploy)
	}
	rec := gs.editGroup(g).Members[i]
	rec.Changed = false // this member is done, unless a rollback follows
	switch {
	case j == nil || j.rec.Removing:
	case m.Deploy != 0 && j.deploy(m.Deploy) != nil && j.deploy(m.Deploy).rec.Group != g.rec.Id:
		rec.Reason = reasonJobRecreated
	case state != deploySucceeded:
		if state != deployRolledBack && state != deployCancelled && rec.Reason == "" {
			rec.Reason = describeOutcome(state)
		}
		if m.Back == 0 && m.Deploy == 1 {
			gs.removeMember(j)
		}
	case m.Deploy != 0 && j.requested().rec.Number != m.Deploy:
		rec.Reason = fmt.Sprintf("is left unchanged: deploy %d came later", j.requested().rec.Number)
	case m.Deploy == 0:
		gs.restoreScale(j, m.InstancesBefore, m.ScaleBefore, g.rec.Actor)
	case m.Back == 0:
		gs.removeMember(j)
	default:
		return gs.redeployMember(g, rec, j)
	}
	return false
}

// removeMember removes a job that the group created.
func (gs *groups) removeMember(j *job) {
	if _, err := gs.jobs.removeJob(j, "perigee"); err != nil {
		panic(err) // removing a job always succeeds
	}
}

// redeployMember restores the spec that a job ran before the group, and reports whether the group must wait for that.
func (gs *groups) redeployMember(g *deployGroup, rec *record.GroupMember, j *job) (wait bool) {
	if r := j.rollout; r != nil && r.rec.Phase == phaseKeeping && r.rec.Back == rec.Back {
		gs.rollouts.beginRollback(r, deployRolledBack, g.rec.Reason)
		rec.Changed = true
		return true // touchGroup reports its end
	}
	to := j.deploy(rec.Back)
	if to == nil {
		rec.Reason = fmt.Sprintf("is left unchanged: deploy %d is no longer kept", rec.Back)
		return false
	}
	if err := to.class.unit.ScheduleErr; err != nil {
		rec.Reason = "its rollback failed: " + err.Error()
		return false
	}
	if warnings := gs.dataWarnings(j.target(), to); len(warnings) > 0 && !j.rec.Paused {
		rec.Reason = "is left unchanged: after a rollback, " + warnings[0]
		return false
	}
	gs.deploys.redeploy(j, to, record.DeployKind_DEPLOY_KIND_ROLLBACK,
		Notes{Author: g.rec.Author, Message: "deploy group " + g.rec.Id + " is rolled back"}, g.rec.Actor,
		&record.Rollout{})
	gs.restoreScale(j, rec.InstancesBefore, rec.ScaleBefore, g.rec.Actor)
	if j.rollout != nil {
		r := gs.editRollout(j.rollout)
		r.InstancesChanged, r.ScaleBefore = false, nil
	}
	rec.Changed, rec.Rollback = true, j.rec.Deploy
	gs.editDeploy(j.target()).Group = g.rec.Id
	gs.touchGroup(j.target())
	return true
}

// runsGroupDeploy reports whether a member still runs the deploy that succeeded in the group.
func (gs *groups) runsGroupDeploy(g *deployGroup, m *record.GroupMember) bool {
	j := gs.jobByKey[m.Job]
	if j == nil || j.rec.Removing || j.rec.Deploy != m.Deploy {
		return false
	}
	d := j.target().rec
	return d.Group == g.rec.Id && d.State == deploySucceeded
}

// endRollback ends a group that was rolling back. The group fails if a member could not be rolled back.
func (gs *groups) endRollback(g *deployGroup) {
	for _, m := range g.rec.Members {
		if m.Reason != "" && m.Began && (m.Rollback != 0 || m.Deploy == 0 || gs.runsGroupDeploy(g, m)) {
			gs.endGroup(g, deployFailed, g.rec.Reason+"; "+m.Job+" "+m.Reason)
			return
		}
	}
	gs.endGroup(g, deployRolledBack, g.rec.Reason)
}

func (gs *groups) endGroup(g *deployGroup, state record.DeployState, reason string) {
	rec := gs.editGroup(g)
	rec.State, rec.Reason, rec.EndedAt, g.jobs = state, reason, gs.now, nil
	for _, m := range rec.Members {
		m.Spec, m.Image, m.Signatures, m.CheckedTasks = nil, nil, nil, nil
		if j := gs.jobByKey[m.Job]; j != nil {
			gs.touch(j) // new versions of its secrets were waiting for the group
		}
	}
	gs.emitGroup(g, "deploy_group."+record.StateName(state), reason)
	all := &gs.deployGroups
	all.ended = append(all.ended, g)
	if len(all.ended) > maxFinishedGroups {
		old := all.ended[0]
		gs.editGroup(old)
		old.gone = true
		delete(all.byID, old.rec.Id)
		all.ended = all.ended[1:]
	}
}
