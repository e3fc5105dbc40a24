package migrate

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// beginMissingRollout gives a service's deploy in progress the rollout that its release did not keep.
func (s *snapshot) beginMissingRollout(j *job) {
	d := j.target()
	isInProgress := d.rec.State == record.DeployState_DEPLOY_STATE_IN_PROGRESS
	if j.rollout != nil || !isInProgress || d.spec.Kind != api.KindService {
		return
	}
	j.rollout = &record.Rollout{
		Job: j.rec.Key, Deploy: d.rec.Number, Phase: record.RolloutPhase_ROLLOUT_PHASE_MOVING,
		InstancesBefore: j.rec.Instances, StopsFirst: j.inheritsStopFirst(d),
		StepAt: s.now, ProgressAt: s.now, PulseAt: s.now,
	}
	if stable := j.stable(); stable != nil && stable != d {
		j.rollout.Back = stable.rec.Number
	}
	j.rec = proto.CloneOf(j.rec)
	if j.isBlueGreen(d) {
		j.rec.Withheld = d.rec.Number
	}
	s.store(Write{record.RolloutKey(j.rec.Key), j.rollout}, Write{record.JobKey(j.rec.Key), j.rec})
}

// upgradeWaits drops the texts that Record has turned into waits.
func (s *snapshot) upgradeWaits(j *job) {
	if j.rec.WaitText != "" || j.rec.DependencyText != "" {
		j.rec = proto.CloneOf(j.rec)
		j.rec.WaitText, j.rec.DependencyText = "", ""
		s.store(Write{record.JobKey(j.rec.Key), j.rec})
	}
}

// dropForeignFailures drops the failures that say nothing about the version that a rollout moves to. A return kept
// those of its deploy, and a change in place counted instances that it does not affect.
func (s *snapshot) dropForeignFailures(j *job) {
	if j.rollout == nil {
		return
	}
	r := proto.CloneOf(j.rollout)
	if r.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING {
		r.Failures, r.SidecarFailures, r.Skipped, r.LostAgents = nil, nil, nil, 0
	} else if j.target().rec.IsInPlace() {
		r.Failures = nil
	}
	if !proto.Equal(r, j.rollout) {
		j.rollout = r
		s.store(Write{record.RolloutKey(j.rec.Key), r})
	}
}

// unsettleReturn lets instances remember the version of a blue-green deploy that had succeeded, and still has the
// traffic while it is undone.
func (s *snapshot) unsettleReturn(j *job) {
	if !j.isRollingBack() || j.rec.ServingOnly == 0 || j.rec.SettledThrough < j.rec.ServingOnly {
		return
	}
	j.rec = proto.CloneOf(j.rec)
	j.rec.SettledThrough = j.rec.ServingOnly - 1
	s.store(Write{record.JobKey(j.rec.Key), j.rec})
}

// isBlueGreen reports whether the job's rollout, which is that of d, starts a whole set beside the old one.
func (j *job) isBlueGreen(d *deploy) bool {
	return steps.PolicyOf(d.spec, d.rec, j.rollout).IsBlueGreen(j.rollout)
}

// inheritsStopFirst reports whether a deploy that would start first replaces a version that allows no overlap.
func (j *job) inheritsStopFirst(d *deploy) bool {
	if d.spec.Update.StopFirst || j.rec.Paused {
		return false
	}
	running := []*deploy{j.stable()}
	for _, t := range j.tasks {
		if old := j.deploy(t.Deploy); !t.State.Terminal() && !slices.Contains(running, old) {
			running = append(running, old)
		}
	}
	return slices.ContainsFunc(running, func(old *deploy) bool {
		return old != nil && old.version() != d.version() && steps.ForbidsOverlap(j.policiesOf(old), d.spec)
	})
}

// policiesOf returns the spec whose policies apply to a deploy's tasks: that of the last successful change in place.
func (j *job) policiesOf(d *deploy) *api.Spec {
	for _, later := range slices.Backward(j.deploys) {
		if later.spec != nil && later.version() == d.version() && later.hasSucceeded() {
			return later.spec
		}
	}
	return d.spec
}

// recordOrigins gives bounces and deploys of secrets their origins. The releases without those also recorded no
// rejected secrets, so it derives them from the deploys that have failed since the stable one.
func (s *snapshot) recordOrigins(j *job) {
	var writes []Write
	rejected := rotation.Rejections(j.rec.RejectedSecrets)
	for _, d := range j.deploys {
		if d.rec.Origin != 0 || !d.rec.IsRestart() || d.rec.Of == 0 {
			continue
		}
		d.rec = proto.CloneOf(d.rec)
		d.rec.Origin = d.rec.Of
		writes = append(writes, Write{record.KeyOf(d.rec), d.rec})
		hasFailed := d.rec.Number > j.rec.Stable && d.rec.State.Terminal() &&
			d.rec.State != record.DeployState_DEPLOY_STATE_SUPERSEDED
		if hasFailed && d.rec.Kind == record.DeployKind_DEPLOY_KIND_SECRET {
			rejected = rejected.Reject(d.rec, cmp.Or(j.stable(), j.target()).rec, d.rec.WasEndedByPerson())
		}
	}
	if !rejected.Equal(j.rec.RejectedSecrets) {
		j.rec = proto.CloneOf(j.rec)
		j.rec.RejectedSecrets = rejected
		writes = append(writes, Write{record.JobKey(j.rec.Key), j.rec})
	}
	s.store(writes...)
}

// completeMembers completes the members of a group that a release without intents has written.
func (s *snapshot) completeMembers(g *record.Group) {
	lacksIntent := func(m *record.GroupMember) bool { return m.BasedOn == 0 }
	if !slices.ContainsFunc(g.Members, lacksIntent) {
		return
	}
	g = proto.CloneOf(g)
	for _, m := range g.Members {
		if !lacksIntent(m) {
			continue
		}
		j := s.job(m.Job)
		m.BasedOn = cmp.Or(j.rec.IntentRevision(), uint64(g.CreatedAt))
		m.Unchanged = m.Began && !m.Changed
		if g.State.Terminal() {
			completeEndedMember(g, m, j)
		} else {
			completeActiveMember(g, m, j)
		}
	}
	s.store(Write{record.GroupKey(g.Id), g})
}

// completeEndedMember records that the rollback of those releases removed each job that had nothing to return to.
func completeEndedMember(g *record.Group, m *record.GroupMember, j *job) {
	isMissing := j.rec == nil || j.rec.Removing
	isLeftMissing := isMissing && m.Back == 0 && g.State != record.DeployState_DEPLOY_STATE_SUCCEEDED
	m.Created = m.Deploy == 1 || isLeftMissing
	m.Removed = m.Removed || isLeftMissing && m.Deploy != 0
}

func completeActiveMember(g *record.Group, m *record.GroupMember, j *job) {
	m.Digest = api.Digest(m.Spec)
	m.Created = m.Deploy == 1 || j.rec == nil && !m.Began
	if j.rec == nil {
		return
	}
	if j.rec.Removing {
		m.SupersededBy = "a " + intent.Removal
		return
	}
	if d := j.deploy(cmp.Or(m.Rollback, m.Deploy)); d != nil && d.rec.Group == g.Id {
		m.Back = cmp.Or(m.Back, d.rec.From)
	}
	for _, d := range j.deploys {
		if d.rec.CreatedAt > g.CreatedAt && d.rec.Group != g.Id && !d.rec.IsRestart() {
			m.SupersededBy = "a deploy by " + d.rec.Author
		}
	}
}
