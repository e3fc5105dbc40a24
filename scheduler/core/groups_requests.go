package core

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// putGroup starts a group, unless one of its specs cannot be deployed.
func (gs *groups) putGroup(op PutGroup, actor string) (Result, *Error) {
	if err := gs.checkGroup(op); err != nil {
		return Result{}, err
	}
	op.Jobs, _ = admit.DeployOrder(gs.deploys.admission, op.Jobs)
	rec := &record.Group{State: deployInProgress, Author: cmp.Or(op.Author, actor), Message: op.Message,
		Links: op.Links, CreatedAt: gs.now, Replace: op.Supersede, Unchecked: op.Unchecked, Actor: actor,
		Fleet: op.Fleet}
	for _, job := range op.Jobs {
		m := memberOf(job)
		m.Variables = op.Variables[m.Job]
		rec.Members = append(rec.Members, m)
	}
	if g := gs.findRepeated(rec); g != nil {
		return Result{Group: g.rec.Id}, nil
	}
	rec.Id = gs.newID()
	result, stays, units := Result{Group: rec.Id, Changed: true, Created: true}, gs.deploys.newStayCheck(), 0
	result.Warnings = gs.replaceGroups(rec)
	for i, job := range op.Jobs {
		result.Warnings = append(result.Warnings, stays.plannedWarnings(job)...)
		result.Warnings = append(result.Warnings, gs.timedScaleWarnings(job, op.basedOn(job))...)
		if j := gs.jobByKey[job.Key()]; j != nil {
			result.Warnings = append(result.Warnings, steps.HealthSkipWarnings(j.rec, job.Root().Full)...)
			result.Warnings = append(result.Warnings, j.downgradeWarnings(job.Root())...)
			result.Warnings = append(result.Warnings, gs.scheduleWarnings(j, job.Root().Full)...)
		}
		units += 1 + len(job.Tasks())
		gs.submitMember(rec.Members[i], job, op.basedOn(job), rec.Author)
	}
	gs.startGroup(&deployGroup{entry: entryOf(rec), jobs: op.Jobs}, units)
	return result, nil
}

func (op PutGroup) basedOn(job *admit.Job) *uint64 {
	if revision, ok := op.BasedOn[job.Key()]; ok {
		return &revision
	}
	return nil
}

func (gs *groups) checkGroup(op PutGroup) *Error {
	for _, key := range sortedKeys(op.BasedOn) {
		if !slices.ContainsFunc(op.Jobs, func(job *admit.Job) bool { return job.Key() == key }) {
			return ErrorOf(admit.InvalidGroup([]api.ProblemField{
				{Location: "based_on", Value: clip(key, maxQuotedKey), Message: "names a job that is not in specs"}}))
		}
	}
	for _, job := range op.Jobs {
		if err := gs.deploys.rejectSuperseded(job, gs.checkSpecIntent(job, op.basedOn(job))); err != nil {
			return err
		}
		if err := gs.rejectInterruption(gs.actor, job.Key()); err != nil {
			return err
		}
	}
	_, rejection := admit.CheckGroup(gs.deploys.admission, op.Jobs, admit.Request{
		Caller: gs.caller, Supersede: op.Supersede, Pools: op.DeployPools.Records(gs.deploys.admission.Pool),
	})
	return ErrorOf(rejection)
}

// maxQuotedKey is how many bytes of an unknown job's name an error repeats.
const maxQuotedKey = 200

// findRepeated returns the group that is already doing what a new one would, or nil. If a build's retry superseded
// its first attempt, a failure could no longer be rolled back.
func (gs *groups) findRepeated(next *record.Group) *deployGroup {
	isSame := func(old, m *record.GroupMember) bool {
		verdict := gs.checkIntent(old.Job, &old.BasedOn)
		isNewest := old.SupersededBy == "" && verdict.SupersededBy == "" && !verdict.KeepsInstances
		return old.Job == m.Job && old.Digest == m.Digest && isNewest
	}
	for _, g := range gs.deployGroups.active {
		goesOn := g.rec.State == deployInProgress && g.rec.EndedBy == ""
		if goesOn && !next.Replace && slices.EqualFunc(g.rec.Members, next.Members, isSame) {
			return g
		}
	}
	return nil
}

// replaceGroups ends the groups whose jobs a new one takes over, with the undoing of their changes. Unless it is told
// to replace others, it must have all jobs that they change.
func (gs *groups) replaceGroups(next *record.Group) (warnings []string) {
	isShared := func(m *record.GroupMember) bool { return !m.Unchanged && next.Member(m.Job) != nil }
	isLeftOut := func(m *record.GroupMember) bool { return !m.Unchanged && next.Member(m.Job) == nil }
	for _, g := range slices.Clone(gs.deployGroups.active) {
		if !slices.ContainsFunc(g.rec.Members, isShared) {
			continue
		}
		if slices.ContainsFunc(g.rec.Members, isLeftOut) {
			warnings = append(warnings, supersedesWarning(g))
			if !next.Replace {
				continue
			}
		}
		gs.noteSuperseded(g)
		for _, old := range g.rec.Members {
			if m := next.Member(old.Job); m != nil && old.Changed && old.SupersededBy == "" {
				inherit(m, old)
			}
		}
		gs.endGroup(g, deploySuperseded, fmt.Sprintf("superseded by deploy group %s of %s", next.Id, next.Author))
	}
	return warnings
}

func supersedesWarning(g *deployGroup) string {
	return fmt.Sprintf("this takes precedence over deploy group %s, which may leave its other jobs as they are now: "+
		"`perigee deploy-group show %[1]s` lists them", g.rec.Id)
}

// inherit makes a member's rollback undo the change of a replaced group too.
func inherit(m, old *record.GroupMember) {
	m.Inherited = true
	m.Changed = true
	m.Created = old.Created
	m.Deploy = cmp.Or(old.Rollback, old.Deploy)
	m.Back = old.Back
	m.InstancesBefore = old.InstancesBefore
	m.ScaleBefore = proto.CloneOf(old.ScaleBefore)
}

// submitMember makes a new group the intent of a job, and notes what the group finds there.
func (gs *groups) submitMember(m *record.GroupMember, admitted *admit.Job, basedOn *uint64, by string) {
	j := gs.jobByKey[m.Job]
	m.Created = m.Created || j == nil
	isSettled := j != nil && (j.inProgress() == nil || j.rollout.deploy.rec.IsRestart())
	m.Unchanged = isSettled && !m.Inherited && gs.deploys.hasSpec(admitted)
	if j != nil {
		noteScale(m, j)
	}
	next := gs.nextIntent(m.Job, intent.Group, by)
	m.BasedOn = next.Revision
	verdict := gs.checkIntent(m.Job, basedOn)
	if verdict.KeepsTemporaryScale && m.ScaleBefore.GetTimedScales() > 0 {
		m.ScaleBefore.TimedScales-- // the group has not seen the last one
	}
	if verdict.KeepsInstances { // the scale is newer than the group
		next = intent.Scale(next)
	}
	gs.setIntent(m.Job, next)
}

// noteScale records a job's scale when its group is submitted. An inherited member keeps the scale from before the
// replaced group, except for what a person has asked for since.
func noteScale(m *record.GroupMember, j *job) {
	before, now := m.ScaleBefore, j.snapshotScale()
	switch {
	case !m.Inherited, m.Created, now.PermanentScales != before.GetPermanentScales():
		m.InstancesBefore = j.rec.Instances
		m.ScaleBefore = now
	case before != nil && j.hasTimedScaleSince(before):
		now.DeclaredInstances = before.DeclaredInstances
		now.TimedScale.Instances = m.InstancesBefore
		if before.TimedScale != nil {
			now.TimedScale.Instances = before.TimedScale.Instances
		}
		m.InstancesBefore = j.rec.Instances
		m.ScaleBefore = now
	}
}

func (gs *groups) startGroup(g *deployGroup, units int) {
	all := &gs.deployGroups
	if all.byID == nil {
		all.byID = map[string]*deployGroup{}
	}
	all.byID[g.rec.Id] = g
	all.active = append(all.active, g)
	gs.editGroup(g)
	gs.emitGroup(g, "deploy_group.started", "")
	gs.charge(units * unitsPerCheck)
	if units >= largeGroup {
		gs.throttle(g)
	} else {
		all.dirty = append(all.dirty, g)
	}
}

// cancelGroup rolls back a group in progress.
func (gs *groups) cancelGroup(op CancelGroup, actor string) (Result, *Error) {
	g := gs.deployGroups.byID[op.ID]
	if g == nil {
		return Result{}, &Error{
			Kind: NotFound, Detail: fmt.Sprintf("there is no deploy group %s, or it is no longer kept", op.ID),
		}
	}
	if err := allow.CancelGroup(g.rec); errors.Is(err, allow.ErrNoEffect) {
		gs.recordGroupEndedBy(g, cmp.Or(g.rec.EndedBy, actor)) // so that no commit retries it
		return Result{Group: op.ID}, nil
	} else if err != nil {
		return Result{}, conflictOf(err)
	}
	reason := "cancelled by " + actor
	if op.Reason != "" {
		reason += ": " + op.Reason
	}
	gs.noteSuperseded(g)
	gs.recordGroupEndedBy(g, actor)
	gs.editGroup(g).State = deployRollingBack
	for _, m := range g.rec.Members {
		if d := gs.latestDeploy(g, m); d != nil && d.isMovingForward() && m.SupersededBy == "" {
			gs.recordEndedBy(d, actor)
			gs.rollouts.cancelDeploy(d.class.job.rollout, reason)
		}
	}
	gs.beginRollback(g, reason)
	return Result{Group: op.ID, Changed: true}, nil
}
