package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file performs the actions of package group.

// advanceGroups continues the groups for which something has changed, and reports whether there were any.
func (gs *groups) advanceGroups() bool {
	gs.wakeThrottled()
	dirty := gs.deployGroups.dirty
	gs.deployGroups.dirty = nil
	for _, g := range dirty {
		gs.trace.group(g.rec.Id)
		if !g.rec.State.Terminal() {
			gs.advanceGroup(g)
		}
	}
	return len(dirty) > 0
}

func (gs *groups) advanceGroup(g *deployGroup) {
	gs.noteSuperseded(g)
	for {
		members := gs.observeMembers(g)
		switch next := group.Next(g.rec, members); next.Kind {
		case group.Wait:
			return
		case group.End:
			if g.rec.State == deployInProgress && next.State == deployFailed {
				gs.recordFailedMember(g, next.Member)
			}
			gs.endGroup(g, next.State, next.Reason)
			return
		case group.RollBack:
			gs.editGroup(g).Members[next.Member].Reason = members[next.Member].Latest.Reason
			gs.recordFailedMember(g, next.Member)
			gs.beginRollback(g, next.Reason)
		default:
			if next.Kind == group.Begin && gs.rejectInterruption(g.rec.Actor, members[next.Member].Job) != nil {
				return // until recordBefore reports the end of the run
			}
			if !gs.takeMemberChange(g) {
				return
			}
			gs.changeMember(g, next)
		}
	}
}

// recordFailedMember records which job has failed a group, and the root cause of its deploy's failure.
func (gs *groups) recordFailedMember(g *deployGroup, member int) {
	rec := gs.editGroup(g)
	m := rec.Members[member]
	rec.FailedJob = m.Job
	if j := gs.jobByKey[m.Job]; j != nil {
		if d := j.deploy(m.Deploy); d != nil && d.rec.Failure != nil {
			rec.Cause = diagnose.OfDeploy(d.rec, "").Cause
		}
	}
}

// changeMember performs an action on one member.
func (gs *groups) changeMember(g *deployGroup, action group.Action) {
	m := gs.editGroup(g).Members[action.Member]
	j := gs.jobByKey[m.Job]
	m.Reason = cmp.Or(action.Reason, m.Reason)
	switch action.Kind {
	case group.Begin:
		if err := gs.beginMember(g, action.Member); err != nil {
			m.Reason = err.Detail
			gs.editGroup(g).FailedJob = m.Job
			gs.beginRollback(g, fmt.Sprintf("%s could not be deployed: %s", m.Job, err.Detail))
		}
	case group.Skip:
		m.Began = true
		m.Deploy = 0
		dropSpec(m)
	case group.Cancel:
		gs.rollouts.cancelDeploy(j.rollout, g.rec.Reason)
	case group.Redeploy:
		if obstacle := gs.redeployMember(g, m, j); obstacle != "" {
			gs.changeMember(g, group.Action{Kind: group.GiveUp, Member: action.Member, Reason: obstacle})
		}
	case group.RestoreScale:
		gs.restoreScale(j, m.InstancesBefore, m.ScaleBefore, g.rec.Actor)
		m.Changed = false
	case group.Remove:
		gs.jobs.removeJob(j, byPerigee)
		m.Removed = true
		m.Changed = false
	default:
		m.RollbackFailed = action.Kind == group.GiveUp
		m.Changed = false
	}
}

// beginMember deploys one job of a group.
func (gs *groups) beginMember(g *deployGroup, i int) *Error {
	m := gs.editGroup(g).Members[i]
	admitted, err := g.job(i)
	if err != nil {
		return &Error{Kind: Invalid, Detail: err.Error()}
	}
	op := PutJob{Job: admitted, Supersede: g.rec.Replace, Variables: m.Variables, Fleet: g.rec.Fleet,
		Notes: Notes{Author: g.rec.Author, Message: g.rec.Message, Links: g.rec.Links}}
	current, scales := gs.intentOf(m.Job), uint32(0)
	if j := gs.jobByKey[m.Job]; j != nil {
		op.Supersede = op.Supersede || j.rollout != nil && j.rollout.deploy.rec.IsRestart()
		op.keepsInstances = intent.Check(current, m.BasedOn).KeepsInstances && j.changesInstances(admitted)
		op.scaleSeen = m.ScaleBefore
		scales = j.rec.PermanentScales
		noteRollbackTarget(m, j)
	}
	result, putErr := gs.deploys.putJob(op, admit.BeginMember, g.rec.Actor)
	if putErr != nil {
		return putErr
	}
	j := gs.jobByKey[m.Job]
	if g.rec.Unchecked {
		gs.rollouts.uncheckRollout(j)
	}
	m.Began = true
	m.Changed = m.Changed || result.Changed
	m.Unchanged = m.Unchanged && !result.Changed
	dropSpec(m)
	if op.keepsInstances {
		m.Reason = j.describeKeptInstances()
	}
	if result.Created {
		gs.editJob(j).Intent = current
	} else if m.ScaleBefore != nil { // the group's own scale does not prevent its rollback
		m.ScaleBefore.PermanentScales += j.rec.PermanentScales - scales
	}
	if result.Began {
		m.Deploy = result.Deploy
		gs.editDeploy(j.requested()).Group = g.rec.Id
	} else if m.Deploy != result.Deploy { // the inherited one is no longer current
		m.Deploy = 0
	}
	gs.quotas.updateReservation(j) // the next member may need what this one frees
	return nil
}

// noteRollbackTarget records what a job runs before its group changes it.
func noteRollbackTarget(m *record.GroupMember, j *job) {
	if m.Inherited {
		return
	}
	m.Back = j.rec.Stable
	if m.Back == 0 && !j.target().rec.AwaitsBefore() { // it may serve, although no deploy has succeeded
		m.Back = j.rec.Deploy
	}
	m.InstancesBefore = j.rec.Instances
	m.ScaleBefore = j.snapshotScale()
}

// beginRollback starts to roll back the members that were deployed, the last one first.
func (gs *groups) beginRollback(g *deployGroup, reason string) {
	rec := gs.editGroup(g)
	rec.State, rec.Reason = deployRollingBack, reason
	gs.emitGroup(g, "deploy_group.rolling_back", reason)
	gs.deployGroups.dirty = append(gs.deployGroups.dirty, g)
}

// redeployMember restores the spec that a job ran before the group, or returns why it cannot.
func (gs *groups) redeployMember(g *deployGroup, m *record.GroupMember, j *job) (obstacle string) {
	if r := j.rollout; r != nil && r.rec.Phase == phaseKeeping && r.rec.Back == m.Back {
		gs.rollouts.beginRollback(r, deployRolledBack, g.rec.Reason)
		return ""
	}
	to := j.deploy(m.Back)
	if to == nil {
		return fmt.Sprintf("is left unchanged: deploy %d is no longer kept", m.Back)
	}
	if err := to.class.unit.ScheduleErr; err != nil {
		return "its rollback failed: " + err.Error()
	}
	if warnings := gs.dataWarnings(j.target(), to); len(warnings) > 0 && !j.rec.Paused {
		return "is left unchanged: after a rollback, " + warnings[0]
	}
	gs.deploys.redeploy(j, to, record.DeployKind_DEPLOY_KIND_ROLLBACK,
		Notes{Author: g.rec.Author, Message: "deploy group " + g.rec.Id + " is rolled back"}, g.rec.Actor,
		&record.Rollout{PromotedFully: true}) // like the reversal of a deploy, it has no bake, gate or promotion
	gs.restoreScale(j, m.InstancesBefore, m.ScaleBefore, g.rec.Actor)
	m.Rollback = j.rec.Deploy
	gs.editDeploy(j.target()).Group = g.rec.Id
	if r := j.rollout; r != nil {
		rec := gs.editRollout(r)
		rec.InstancesChanged, rec.ScaleBefore = false, nil
		r.policy = steps.PolicyOf(r.deploy.class.spec, r.deploy.rec, rec) // which depends on the deploy's group
	}
	return ""
}

func (gs *groups) endGroup(g *deployGroup, state record.DeployState, reason string) {
	rec := gs.editGroup(g)
	rec.State, rec.Reason, rec.EndedAt, g.jobs = state, reason, gs.now, nil
	for _, m := range rec.Members {
		dropSpec(m)
		if j := gs.jobByKey[m.Job]; j != nil {
			gs.touch(j) // new versions of its secrets were waiting for the group
		}
	}
	gs.emitGroup(g, "deploy_group."+record.StateName(state), reason)
	all := &gs.deployGroups
	all.active = slices.DeleteFunc(all.active, func(other *deployGroup) bool { return other == g })
	all.ended = append(all.ended, g)
	if len(all.ended) > maxFinishedGroups {
		isExpendable := func(other *deployGroup) bool { return group.UnresolvedFailure(other.rec, gs.now) == "" }
		// Only the older half is searched, since clients have yet to read the outcomes of the newest groups.
		i := max(slices.IndexFunc(all.ended[:maxFinishedGroups/2], isExpendable), 0)
		old := all.ended[i]
		gs.keepOutcome(old.rec)
		gs.editGroup(old)
		old.gone = true
		delete(all.byID, old.rec.Id)
		all.ended = slices.Delete(all.ended, i, i+1)
	}
}
