package record

import "iter"

// RollbackTarget returns the number of the deploy that a rollback of the job returns to, or 0 if there is none.
// requested is the deploy that the caller named, or 0; it is returned even if it is not kept. rollout is the job's, or
// nil, and deploys yields the job's deploys, more than once if necessary. tasks yields at least its live instances,
// and instances their records.
//
// undo is true if the rollback reverses the rollout, and so starts no deploy.
func (j *Job) RollbackTarget(
	requested uint32, rollout *Rollout, deploys iter.Seq[*Deploy], tasks iter.Seq[*Task], instances iter.Seq[*Instance],
) (to uint32, undo bool) {
	if rollout != nil && (requested == 0 || requested == rollout.Back) {
		return rollout.Back, true
	}
	if requested != 0 {
		return requested, false
	}
	if j.runsLaterDeploy(deploys, tasks, instances) {
		return j.Deploy, false
	}
	var current string
	isUndoneGroup := map[string]bool{}
	for d := range deploys {
		if d.Kind == DeployKind_DEPLOY_KIND_ROLLBACK && d.Group != "" {
			isUndoneGroup[d.Group] = true
		}
		if d.Number == j.Deploy {
			current = d.Digest
		}
	}
	for d := range deploys {
		failedWithGroup := isUndoneGroup[d.Group] && d.Kind != DeployKind_DEPLOY_KIND_ROLLBACK
		hasSucceeded := d.State == DeployState_DEPLOY_STATE_SUCCEEDED && !failedWithGroup
		if d.Number < j.Deploy && hasSucceeded && d.Digest != current {
			to = max(to, d.Number)
		}
	}
	return to, false
}

// runsLaterDeploy reports whether a rollback to the job's current deploy has left an instance on a later one.
func (j *Job) runsLaterDeploy(deploys iter.Seq[*Deploy], tasks iter.Seq[*Task], instances iter.Seq[*Instance]) bool {
	isLater := map[uint32]bool{}
	for d := range deploys {
		if d.TaskGeneration() > j.Deploy {
			isLater[d.Number] = true
		}
	}
	if len(isLater) == 0 {
		return false
	}
	for i := range instances {
		if i.HasNewerVolumes(j.Deploy) {
			return true
		}
	}
	for t := range tasks {
		if isLater[t.Deploy] && t.Run == "" && t.StopAt == 0 && !t.State.Terminal() {
			return true
		}
	}
	return false
}
