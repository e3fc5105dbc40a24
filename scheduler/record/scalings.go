package record

// IsOpen reports whether a scaling, which may be nil, has yet to succeed. A failed one still can.
func (s *Scaling) IsOpen() bool {
	return s.GetState() == DeployState_DEPLOY_STATE_IN_PROGRESS || s.GetState() == DeployState_DEPLOY_STATE_FAILED
}

// Scalings yields the scalings that a job keeps, in no order.
func (j *Job) Scalings(yield func(*Scaling) bool) {
	for _, s := range append([]*Scaling{j.Scaling, j.Scale}, j.PastScalings...) {
		if s != nil && !yield(s) {
			return
		}
	}
}

// LastScaling returns the newer of the job's scaling and scale, or nil if a deploy has removed both.
func (j *Job) LastScaling() *Scaling {
	if j.Scaling == nil || j.Scale.GetNumber() > j.Scaling.Number {
		return j.Scale
	}
	return j.Scaling
}

// SpecScaling returns the scaling of the job's last spec, or the scale that has taken its place. It may be nil.
func (j *Job) SpecScaling() *Scaling {
	if j.GetScaling().GetState() == DeployState_DEPLOY_STATE_SUPERSEDED {
		return j.LastScaling()
	}
	return j.GetScaling()
}
