package core

import (
	"bytes"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

// changesMirror reports whether agents would pull a unit's images from elsewhere than for its job's current deploy.
// That needs new tasks even for the same spec: the running ones may have layers that nobody verified.
func (s *state) changesMirror(u *admit.Unit) bool {
	j := s.jobByKey[u.Spec.Job]
	if j == nil {
		return false
	}
	current := j.requested().rec.Image
	return !bytes.Equal(current, u.Image) && !maps.Equal(admit.Mirrors(current), admit.Mirrors(u.Image))
}

// needsMirrorDeploy is like changesMirror, but a workflow also needs a deploy if one of its tasks does.
func (s *state) needsMirrorDeploy(job *admit.Job, u *admit.Unit) bool {
	return s.changesMirror(u) || u == job.Root() && slices.ContainsFunc(job.Units(), s.changesMirror)
}
