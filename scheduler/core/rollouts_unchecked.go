package core

// uncheckRollout lets the remaining stops of a job's rollout, if it has one, go without a preflight.
func (ro *rollouts) uncheckRollout(j *job) (changed bool) {
	if j == nil { // a delayed write may have found it removed
		return false
	}
	r := j.inProgress()
	if r == nil || r.rec.Unchecked {
		return false
	}
	ro.editRollout(r).Unchecked = true
	ro.touch(j)
	return true
}
