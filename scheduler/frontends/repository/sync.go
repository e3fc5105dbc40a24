package repository

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file compares jobs and pools with the versions that their repository deployed. It compares specs, not deploy
// numbers: a bounce or a rotated secret is a new deploy of the same spec, and numbers restart when a job is removed.

// specID abbreviates the digest of a spec.
func specID(digest string) uint64 {
	id, _ := strconv.ParseUint(digest[:min(len(digest), 16)], 16, 64) // 0 without a digest
	return id
}

// addSpec records that the spec with a digest matches the job's file.
func addSpec(j *record.RepositoryJob, digest string) {
	if id := specID(digest); id != 0 && !slices.Contains(j.Specs, id) {
		j.Specs = append(j.Specs, id)
	}
}

// hasSpec reports whether a deploy, which may be nil, is known to match the job's file.
func hasSpec(j *record.RepositoryJob, d *record.Deploy) bool {
	return slices.Contains(j.Specs, specID(d.GetDigest()))
}

// isOwnDeploy reports whether the repository started a deploy for a single job.
func isOwnDeploy(j *record.RepositoryJob, d *record.Deploy) bool {
	return d != nil && d.Job == j.Job && d.Number == j.Deploy &&
		(len(j.Specs) == 0 || hasSpec(j, d))
}

// attempt is the repository's last attempt to deploy a job.
type attempt struct {
	deploy *record.Deploy       // nil if there was nothing to change, it has not begun, or it is no longer kept
	group  *record.GroupOutcome // nil if the job was deployed alone, or a successful group is no longer kept
	state  record.DeployState   // of the group, or else of the deploy
	// These say who has last submitted something for the job. Releases without intents have recorded neither.
	isNewest, hasRival bool
}

func lastAttempt(v *engine.View, repository string, j *record.RepositoryJob) attempt {
	actor := v.Job(j.Job).GetIntent().GetActor()
	a := attempt{group: j.Outcome, isNewest: actor == Actor(repository)}
	a.hasRival = actor != "" && !a.isNewest
	if j.Group == "" {
		if d := v.Deploy(j.Job, j.Deploy); isOwnDeploy(j, d) {
			a.deploy, a.state = d, d.State
		}
		return a
	}
	var inherited uint32
	if g := v.Group(j.Group); g != nil {
		a.group = g.OutcomeFor(j.Job)
		if m := g.Member(j.Job); m.GetInherited() && m.Began && a.isNewest {
			inherited = m.Deploy
		}
	}
	rolledBack := false
	v.Deploys(j.Job, func(d *record.Deploy) bool {
		switch {
		case d.Group == j.Group && d.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK:
			rolledBack = true
		case d.Group == j.Group, d.Number == inherited:
			a.deploy, a.state = d, d.State
		}
		return true
	})
	if a.group != nil {
		a.state = record.DeployState(a.group.State)
	} else if rolledBack {
		a.state = record.DeployState_DEPLOY_STATE_ROLLED_BACK
	}
	return a
}

// isOverruled reports whether a person has ended the attempt, or has changed the job since.
func (a attempt) isOverruled(j *record.RepositoryJob) bool {
	return a.hasRival || j.Overtaken || j.Removed || a.deploy.WasEndedByPerson() || a.group.GetEndedByPerson()
}

// isHeldBack reports whether a person's change of another job has kept a job from being deployed.
func (a attempt) isHeldBack(v *engine.View, j *record.RepositoryJob) bool {
	if j.HeldBack {
		return !j.Removed
	}
	isRemoved := v.Job(j.Job) == nil && !a.leftMissing(j)
	return j.Group != "" && a.state == record.DeployState_DEPLOY_STATE_SUPERSEDED && !a.isOverruled(j) && !isRemoved
}

// leftMissing reports whether it is due to the group, and not to a person, if the job does not exist.
func (a attempt) leftMissing(j *record.RepositoryJob) bool {
	return a.group.GetLeftMissing() && !j.Removed && !a.hasRival
}

// failureText describes the states of a deploy that will not succeed.
var failureText = map[record.DeployState]string{
	record.DeployState_DEPLOY_STATE_FAILED:       "failed",
	record.DeployState_DEPLOY_STATE_ROLLING_BACK: "is being rolled back",
	record.DeployState_DEPLOY_STATE_ROLLED_BACK:  "was rolled back",
	record.DeployState_DEPLOY_STATE_CANCELLED:    "was cancelled",
}

func describeFailure(d *record.Deploy) string {
	return strings.TrimSuffix(fmt.Sprintf("deploy %d %s: %s", d.Number, failureText[d.State], d.Reason), ": ")
}

// failureDetail describes how the attempt failed. It omits the reason of a group, which names jobs that the reader may
// not see.
func (a attempt) failureDetail(j *record.RepositoryJob) string {
	if failureText[a.deploy.GetState()] != "" {
		return describeFailure(a.deploy)
	}
	if a.group.GetEndedByPerson() {
		return fmt.Sprintf("deploy group %s was cancelled, so only a change of this job deploys it again", j.Group)
	}
	return fmt.Sprintf("deploy group %s %s", j.Group, failureText[a.state])
}

// matches reports whether a deploy has the spec of the job's file.
func (a attempt) matches(j *record.RepositoryJob, d *record.Deploy) bool {
	if a.deploy == nil && len(j.Specs) == 0 { // an earlier version recorded nothing to compare with
		return failureText[a.state] == ""
	}
	return d.Digest == a.deploy.GetDigest() || hasSpec(j, d)
}

// precedes reports whether somebody else started a deploy after the attempt.
func (a attempt) precedes(j *record.RepositoryJob, d *record.Deploy) bool {
	switch {
	case j.Group != "" && d.Group == j.Group, a.isNewest && d.IsRestart():
		return false
	case a.deploy != nil:
		return d.Number > a.deploy.Number
	}
	return d.CreatedAt > a.group.GetCreatedAt()
}

// specDeploy returns the deploy that gave a job its spec, or nil if the job is removed. It skips bounces and secret
// rotations.
func specDeploy(v *engine.View, job *record.Job) *record.Deploy {
	if job == nil || job.Removing {
		return nil
	}
	d := v.Deploy(job.Key, job.Deploy)
	for d.IsRestart() {
		origin := v.Deploy(job.Key, d.Of)
		if origin.GetState() != record.DeployState_DEPLOY_STATE_SUCCEEDED {
			break
		}
		d = origin
	}
	return d
}

// syncState returns the sync state of a job, and how it differs. The state is "" for a job that neither side has any
// more.
func (a attempt) syncState(v *engine.View, j *record.RepositoryJob) (api.SyncState, string) {
	job := v.Job(j.Job)
	current, failed, rollout := specDeploy(v, job), failureText[a.state] != "", v.Rollout(j.Job)
	switch {
	case j.Gone && current == nil:
		return "", ""
	case j.Gone:
		return api.SyncOrphaned, "no longer in the repository: `perigee job remove " + j.Job + "` removes it"
	case rollout != nil && rollout.Deploy == a.deploy.GetNumber() && rollout.IsPausedByFailure():
		return api.SyncFailed, fmt.Sprintf("deploy %d is paused: %s", rollout.Deploy, rollout.PauseReason)
	case a.state == record.DeployState_DEPLOY_STATE_IN_PROGRESS:
		return api.SyncDeploying, ""
	case a.isHeldBack(v, j) && !hasSpec(j, current):
		return api.SyncModified, "not deployed, since another job of its file was changed outside of the repository"
	case current == nil && failed && a.leftMissing(j):
		return api.SyncFailed, a.failureDetail(j)
	case current == nil:
		return api.SyncRemoved, "removed by hand"
	}
	matches := a.matches(j, current)
	instances, scaling := job.Instances, job.SpecScaling()
	if timed := job.TimedScale(); timed != nil { // it ends by itself, and a commit would not end it
		instances, scaling = timed.Instances, nil
	}
	scaled := j.Instances != nil && *j.Instances != instances
	if scaling.GetDeploy() != 0 {
		scaling = nil // it only repeats the outcome of a deploy, which may have another spec
	}
	switch {
	case matches && failureText[current.State] != "": // there was nothing to roll back to
		return api.SyncFailed, describeFailure(current)
	case matches && !scaled && scaling.GetState() == record.DeployState_DEPLOY_STATE_IN_PROGRESS:
		return api.SyncDeploying, ""
	case matches && !scaled && scaling.GetState() == record.DeployState_DEPLOY_STATE_FAILED:
		return api.SyncFailed, scaling.Reason
	case matches && !scaled:
		return api.SyncSynced, ""
	case failed && !a.precedes(j, current):
		return api.SyncFailed, a.failureDetail(j)
	case matches:
		return api.SyncModified, fmt.Sprintf("scaled by hand to %d, and its file has instances: %d",
			instances, *j.Instances)
	case a.deploy.WasEndedByPerson() && !a.precedes(j, current): // after its group had succeeded
		return api.SyncRolledBack, describeFailure(a.deploy)
	case j.Overtaken:
		return api.SyncModified, fmt.Sprintf("changed outside of the repository while commit %.8s waited, "+
			"so it stays on deploy %d by %s", j.Commit, current.Number, current.Author)
	case current.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK:
		return api.SyncRolledBack, fmt.Sprintf("rolled back to deploy %d by %s", current.Of, current.Author)
	}
	return api.SyncModified, fmt.Sprintf("changed outside of the repository: deploy %d by %s",
		current.Number, current.Author)
}

func (a attempt) retryFacts(v *engine.View, j *record.RepositoryJob) retryFacts {
	sync, _ := a.syncState(v, j)
	isRemoved := v.Job(j.Job) == nil && !a.leftMissing(j)
	return retryFacts{
		sync:          sync,
		state:         a.state,
		isOverruled:   a.isOverruled(j),
		isHeldBack:    a.isHeldBack(v, j),
		inActiveGroup: a.group != nil && !a.state.Terminal() && !isRemoved,
		isForgotten:   j.Group != "" && a.group == nil,
	}
}

// poolSync is like attempt.syncState for a pool. live is nil if it does not exist.
func poolSync(p *record.RepositoryPool, live *record.Pool) (api.SyncState, string) {
	switch {
	case p.Gone && live == nil:
		return "", ""
	case p.Gone:
		return api.SyncOrphaned, "no longer in the repository: `perigee pool remove " + p.Name + "` removes it"
	case live == nil:
		return api.SyncRemoved, "removed by hand"
	case live.Slots != p.Slots || !slices.Equal(live.Stages, p.Stages):
		return api.SyncModified, fmt.Sprintf("set to %s by %s",
			config.Pool{Slots: int(live.Slots), Stages: live.Stages}.Describe(), live.By)
	}
	return api.SyncSynced, ""
}
