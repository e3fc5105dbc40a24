package record

// AwaitsBefore reports whether no instance may run d, because its update.before has not succeeded. d may be nil.
func (d *Deploy) AwaitsBefore() bool {
	return d.GetBefore() != nil && d.Before.State != RunState_RUN_STATE_SUCCEEDED
}

// IsBefore reports whether a rollout, which may be nil, has yet to get past update.before.
func (r *Rollout) IsBefore() bool { return r.GetPhase() == RolloutPhase_ROLLOUT_PHASE_BEFORE }

// RequestedDeploy returns the deploy that a new spec is compared with: the one that runs its update.before, or else the
// current one. rollout is the job's, or nil.
func (j *Job) RequestedDeploy(rollout *Rollout) uint32 {
	if rollout.IsBefore() {
		return rollout.Deploy
	}
	return j.GetDeploy()
}
