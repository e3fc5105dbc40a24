package core

import "slices"

// protectedDeploys returns the numbers of the deploys that no amount of failures and restarts may displace.
func (s *state) protectedDeploys(j *job) map[uint32]bool {
	protected, specs := map[uint32]bool{}, map[string]bool{}
	hasSubmission, fleetDeploys, precedesFleet := false, 0, false
	for _, d := range slices.Backward(j.deploys) {
		isFinal := j.rollout == nil || j.rollout.deploy != d // a success can be reversed while the old set is kept
		if d.rec.State == deploySucceeded && isFinal && !specs[d.rec.Digest] && len(specs) < specsKept {
			specs[d.rec.Digest] = true
			protected[d.rec.Number] = true
		}
		if precedesFleet && d.rec.State == deploySucceeded { // the fleet's rollback returns to it
			protected[d.rec.Number], precedesFleet = true, false
		}
		if d.rec.Fleet != "" && specs[d.rec.Digest] && fleetDeploys < specsKept {
			protected[d.rec.Number], precedesFleet = true, true
			fleetDeploys++
		}
		if !hasSubmission && !d.rec.IsRestart() { // a repository needs to know how it has ended
			hasSubmission = true
			protected[d.rec.Number] = true
		}
		if j.rejections().Names(d.rec) && d.rec.Digest == j.target().rec.Digest {
			protected[d.rec.Number] = true
		}
	}
	if d := s.rotationOf(j).BeforeRotation(); d != nil {
		protected[d.Number] = true
	}
	for _, g := range s.groupsChanging(j.rec.Key) {
		protected[g.rec.Member(j.rec.Key).Back] = true
	}
	return protected
}
