package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// defaultsFor returns the edition of defaults that a deploy of a unit would have: none later than the one
// that it was submitted with, which may have been before an upgrade. j is nil for a new job.
func (j *job) defaultsFor(u *admit.Unit) api.DefaultsEdition {
	if j == nil {
		return u.Defaults
	}
	deploy := func(number uint32) *record.Deploy {
		if d := j.deploy(number); d != nil {
			return d.rec
		}
		return nil
	}
	specOf := func(d *record.Deploy) *api.Spec { return j.deploy(d.Number).class.unit.Full }
	next := u.Spec.WithImageHealth(u.ImageConfig)
	return min(u.Defaults, steps.DefaultsAfter(j.rec, j.requested().rec.Number, &next, deploy, specOf))
}

// runsLike reports whether two deploys have the same spec, and the same defaults for it.
func (d *deploy) runsLike(other *deploy) bool {
	if d.rec.Digest != other.rec.Digest {
		return false
	}
	return d.rec.Defaults == other.rec.Defaults ||
		len(api.DefaultChanges(*d.class.unit.Spec, d.rec.Edition(), other.rec.Edition())) == 0
}
