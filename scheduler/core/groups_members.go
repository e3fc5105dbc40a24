package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// memberOf returns the record that holds a job until the group reaches it.
func memberOf(job *admit.Job) *record.GroupMember {
	root := job.Root()
	m := &record.GroupMember{Job: job.Key(), Spec: root.Canonical, Image: root.Image, Signatures: root.Signatures,
		Digest: api.Digest(root.Canonical), Defaults: uint32(root.Defaults)}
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
	job, err := admit.Restore(m.Spec, "", lookups)
	if err != nil {
		return nil, err
	}
	return job.WithDefaultsOf(api.DefaultsEdition(m.Defaults)), nil
}

// dropSpec frees what a member needs only until it begins.
func dropSpec(m *record.GroupMember) {
	m.Spec, m.Image, m.Signatures, m.CheckedTasks = nil, nil, nil, nil
	m.Variables = nil
}

// noteSuperseded records which members have got a later submission.
func (gs *groups) noteSuperseded(g *deployGroup) {
	for i, m := range g.rec.Members {
		if m.SupersededBy != "" {
			continue
		}
		if by := gs.checkIntent(m.Job, &m.BasedOn).SupersededBy; by != "" {
			gs.editGroup(g).Members[i].SupersededBy = by
		}
	}
}

// latestDeploy returns the group's last deploy of a member, or nil if it has none or that is no longer kept.
func (gs *groups) latestDeploy(g *deployGroup, m *record.GroupMember) *deploy {
	j := gs.jobByKey[m.Job]
	if j == nil || j.rec.Removing {
		return nil
	}
	d := j.deploy(cmp.Or(m.Rollback, m.Deploy))
	if d == nil {
		return nil
	}
	if isInherited := m.Inherited && d.rec.CreatedAt <= g.rec.CreatedAt; d.rec.Group != g.rec.Id && !isInherited {
		return nil // a new job has the name
	}
	return d
}

func (d *deploy) isMovingForward() bool {
	return d.rec.State == deployInProgress && d.rec.Kind != record.DeployKind_DEPLOY_KIND_ROLLBACK
}

// observeMembers returns the input of group.Next.
func (gs *groups) observeMembers(g *deployGroup) []group.Member {
	all := make([]group.Member, len(g.rec.Members))
	for i, rec := range g.rec.Members {
		m := &all[i]
		m.GroupMember = rec
		j := gs.jobByKey[rec.Job]
		if j == nil || j.rec.Removing {
			continue
		}
		m.Scaling = j.rec.SpecScaling()
		m.HasSpec = rec.SupersededBy != "" && gs.hasSpecOf(g, i, j)
		if back := j.deploy(rec.Back); back != nil {
			m.IsBack = back.runsLike(j.target())
			m.IsMixed = g.rec.State == deployRollingBack && j.isMixed()
			m.KeepsData = g.rec.State == deployRollingBack && gs.forbidsDowngrade(j.target().class, back.class)
		}
		if d := gs.latestDeploy(g, rec); d != nil {
			m.Latest = observeDeploy(j, d)
		}
	}
	return all
}

func observeDeploy(j *job, d *deploy) group.Deploy {
	out := group.Deploy{Number: d.rec.Number, State: d.rec.State, Reason: d.rec.Reason}
	out.AwaitsResume = j.awaitsResume(d.rec.Number)
	out.IsInterruptible = d.isMovingForward() && (out.AwaitsResume || j.beforeRollout() == nil)
	if d.rec.State == deployFailed && !d.rec.AwaitsBefore() {
		// With a stable deploy, it has had its chance to roll back: its policy or forbidsDowngrade has ruled that out.
		policy := d.class.spec.Update.OnFailure
		out.StaysFailed = j.rec.Stable != 0 || policy == api.FailureStops || policy == api.FailurePauses
	}
	return out
}

// hasSpecOf reports whether a job runs the spec of a member, and no other group is about to change that.
func (gs *groups) hasSpecOf(g *deployGroup, i int, j *job) bool {
	m, current := g.rec.Members[i], j.requested().rec
	restartsStable := current.IsRestart() && current.Digest == j.stableRecord().GetDigest()
	hasSucceeded := current.State == deploySucceeded || restartsStable
	if !hasSucceeded || gs.pendingMember(m.Job) != nil {
		return false
	}
	if m.Began {
		return current.Digest == m.Digest
	}
	admitted, err := g.job(i)
	return err == nil && gs.deploys.hasSpec(admitted)
}
