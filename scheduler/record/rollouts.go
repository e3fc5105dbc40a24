package record

// IsPaused reports whether a rollout, which may be nil, waits until a person resumes it.
func (r *Rollout) IsPaused() bool { return r.GetPause() != RolloutPause_ROLLOUT_PAUSE_UNSPECIFIED }

// IsPausedByFailure reports whether a rollout, which may be nil, has failed with update.on_failure set to pause.
func (r *Rollout) IsPausedByFailure() bool {
	return r.GetPause() == RolloutPause_ROLLOUT_PAUSE_BY_FAILURE
}

// FailurePausePrefix begins the reason of a pause after a failure.
const FailurePausePrefix = "it failed: "
