package record

import "iter"

// RollbackTarget returns the number of the deploy that a rollback of the job returns to, or 0 if there is none.
// requested is the deploy that the caller named, or 0; it is returned even if it is not kept. rollout is the job's, or
// nil, and deploys yields the job's deploys, more than once if necessary.
//
// undo is true if the rollback reverses the rollout, and so starts no deploy.
func (j *Job) RollbackTarget(requested uint32, rollout *Rollout, deploys iter.Seq[*Deploy]) (to uint32, undo bool) {
	if rollout != nil && (requested == 0 || requested == rollout.Back) {
		return rollout.Back, true
	}
	if requested != 0 {
		return requested, false
	}
	var current string
	for d := range deploys {
		if d.Number == j.Deploy {
			current = d.Digest
		}
	}
	for d := range deploys {
		if d.Number < j.Deploy && d.State == DeployState_DEPLOY_STATE_SUCCEEDED && d.Digest != current {
			to = max(to, d.Number)
		}
	}
	return to, false
}
