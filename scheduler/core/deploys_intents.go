package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file records what people submit for a job, and applies package intent to delayed writes.

func (s *state) intentOf(key string) *record.Intent {
	var rec *record.Job
	if j := s.jobByKey[key]; j != nil {
		rec = j.rec
	}
	return intent.Of(key, rec, s.deployGroups.records)
}

// nextIntent returns the intent that a submission gives a job, which need not exist.
func (s *state) nextIntent(key, kind, by string) *record.Intent {
	next := intent.Submit(s.intentOf(key), kind, by, s.now)
	next.Actor = s.actor
	return next
}

// setIntent records an intent, and lets the job's groups notice it.
func (s *state) setIntent(key string, next *record.Intent) {
	if j := s.jobByKey[key]; j != nil {
		s.editJob(j).Intent = next
	}
	s.touchGroupsOf(key)
	s.resolveGroupsOf(key, next.At)
}

// resolveGroupsOf ends the need for attention of a job's groups that had failed before a submission.
func (s *state) resolveGroupsOf(job string, submittedAt int64) {
	for _, g := range s.deployGroups.ended {
		if group.UnresolvedFailure(g.rec, s.now) != "" && submittedAt >= g.rec.EndedAt && g.rec.Member(job) != nil {
			s.editGroup(g).Resolved = true
		}
	}
}

// checkIntent judges a write. Without basedOn, it is not delayed, and so is the newest intent.
func (s *state) checkIntent(key string, basedOn *uint64) intent.Verdict {
	if basedOn == nil {
		return intent.Verdict{}
	}
	return intent.Check(s.intentOf(key), *basedOn)
}

// checkSpecIntent is checkIntent for the deploy of a spec.
func (s *state) checkSpecIntent(admitted *admit.Job, basedOn *uint64) intent.Verdict {
	if basedOn == nil {
		return intent.Verdict{}
	}
	return intent.CheckSpec(s.intentOf(admitted.Key()), *basedOn, api.Digest(admitted.Root().Canonical))
}

func supersededError(key string, v intent.Verdict) *Error {
	return &Error{Kind: Superseded,
		Detail: fmt.Sprintf("%s has a newer change, %s, so nothing was changed", key, v.SupersededBy)}
}

// rejectSuperseded returns an error if a delayed spec would undo a later submission, or stop a later group.
func (ds *deploys) rejectSuperseded(admitted *admit.Job, v intent.Verdict) *Error {
	if v.SupersededBy == "" {
		return nil
	}
	if ds.hasSpec(admitted) && len(ds.groupsChanging(admitted.Key())) == 0 {
		return nil
	}
	return supersededError(admitted.Key(), v)
}

// hasSpec reports whether deploying a spec would change nothing.
func (ds *deploys) hasSpec(admitted *admit.Job) bool {
	j, root := ds.jobByKey[admitted.Key()], admitted.Root()
	if j == nil || j.rec.Removing || j.isMixed() || j.changesInstances(admitted) {
		return false
	}
	return equalExceptInstances(j.requested().class.unit, root) && !ds.needsMirrorDeploy(admitted, root)
}

// changesInstances reports whether a spec has another number of instances than the job has for good.
func (j *job) changesInstances(admitted *admit.Job) bool {
	n := admitted.Spec().Instances
	return n != nil && *n != j.permanentInstances()
}

// permanentInstances returns the number of instances without a temporary scale.
func (j *job) permanentInstances() int {
	if timed := j.rec.TimedScale(); timed != nil {
		return int(timed.Instances)
	}
	return int(j.rec.Instances)
}

// submitJob executes a user's PutJob.
func (ds *deploys) submitJob(op PutJob, by string) (Result, *Error) {
	key := op.Job.Key()
	verdict := ds.checkSpecIntent(op.Job, op.BasedOn)
	if err := ds.rejectSuperseded(op.Job, verdict); err != nil {
		return Result{}, err
	}
	if err := ds.rejectInterruption(ds.actor, key); err != nil {
		return Result{}, err
	}
	op.keepsInstances = verdict.KeepsInstances && ds.jobByKey[key] != nil && ds.jobByKey[key].changesInstances(op.Job)
	if verdict.KeepsTemporaryScale {
		op.scaleSeen = ds.jobByKey[key].snapshotScale()
		op.scaleSeen.TimedScales-- // the write has not seen the last one
	}
	if op.RedeployOf != 0 {
		if err := ds.checkRedeploy(key, op.RedeployOf); err != nil {
			return Result{}, err
		}
		if err := ds.jobByKey[key].rejectRolledBackImages(op.Job.Spec()); err != nil {
			return Result{}, err
		}
		op.keepsInstances = op.Job.Spec().Instances != nil
	}
	next := ds.nextIntent(key, intent.Deploy, by)
	result, err := ds.putJob(op, admit.Deploy, ds.actor)
	if err != nil {
		return Result{}, err
	}
	j := ds.jobByKey[key]
	if op.keepsInstances && op.RedeployOf == 0 {
		result.Warnings = append(result.Warnings, key+" "+j.describeKeptInstances())
	}
	isRepetition := verdict.SupersededBy != "" || !op.Supersede && ds.isDeployingNewest(j)
	if result.Changed || !isRepetition && op.RedeployOf == 0 {
		result.Warnings = append(result.Warnings, ds.groupWarnings(key)...)
		ds.setIntent(key, next)
	}
	return result, nil
}

// isDeployingNewest reports whether a job is moving to a new spec that no group is about to replace.
func (s *state) isDeployingNewest(j *job) bool {
	r := j.activeRollout()
	if r == nil || r.deploy != j.requested() || r.deploy.rec.IsRestart() {
		return false
	}
	pending := s.pendingMember(j.rec.Key)
	return pending == nil || pending.Digest == r.deploy.rec.Digest
}

func (j *job) describeKeptInstances() string {
	return fmt.Sprintf("keeps instances: %d, since it was scaled in the meantime", j.permanentInstances())
}

// submitRollback executes a user's RollBack.
func (ds *deploys) submitRollback(j *job, op RollBack, by string) (Result, *Error) {
	key, r := j.rec.Key, j.inProgress()
	if verdict := ds.checkIntent(key, op.BasedOn); verdict.SupersededBy != "" {
		return Result{}, supersededError(key, verdict)
	}
	decision := j.decideRollback(op.To)
	if decision.ChangesNothing() {
		return ds.skipRollback(j, op, decision)
	}
	result, err := ds.rollBack(j, op, decision, ds.actor)
	if err != nil {
		return Result{}, err
	}
	if op.Unchecked {
		ds.rollouts.uncheckRollout(j)
	}
	next := ds.nextIntent(key, intent.Rollback, by)
	if reversesDeploy := r != nil && !result.Began; reversesDeploy {
		if g := ds.groupDeploying(r.deploy); g != nil { // it fails the group, like a cancel
			ds.editGroup(g).Member(key).BasedOn = next.Revision
		}
	} else {
		result.Warnings = append(result.Warnings, ds.groupWarnings(key)...)
	}
	ds.setIntent(key, next)
	return result, nil
}

// recordEndedBy records that a person is cancelling or reversing a deploy, so that no delayed write repeats it.
func (s *state) recordEndedBy(d *deploy, actor string) {
	s.editDeploy(d).EndedBy = actor
	if d.rec.IsRestart() {
		return
	}
	if g := s.groupDeploying(d); g != nil && !d.rec.State.Terminal() {
		s.recordGroupEndedBy(g, actor)
	}
	s.recordCancel(d.rec.Job, d.rec.Digest, actor)
	for _, g := range s.deployGroups.activeWith(d.rec.Job) {
		m := g.rec.Member(d.rec.Job)
		wouldRepeat := g.rec.State == deployInProgress && !m.Began && m.Digest == d.rec.Digest
		if wouldRepeat && m.SupersededBy == "" {
			s.editGroup(g).Member(d.rec.Job).SupersededBy = "a cancel by " + actor
			s.touchGroupsOf(d.rec.Job)
		}
	}
}

// recordGroupEndedBy is recordEndedBy for all changes of a group.
func (s *state) recordGroupEndedBy(g *deployGroup, actor string) {
	s.editGroup(g).EndedBy = actor
	for _, m := range g.rec.Members {
		if !m.Unchanged && m.SupersededBy == "" {
			s.recordCancel(m.Job, m.Digest, actor)
		}
	}
}

func (s *state) recordCancel(key, digest, actor string) {
	if j := s.jobByKey[key]; j != nil {
		s.editJob(j).Intent = intent.Cancel(s.intentOf(key), digest, actor)
	}
}
