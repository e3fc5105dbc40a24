package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// defaultsFor returns the edition of defaults that a deploy of a unit would have. j is nil for a new job.
func (j *job) defaultsFor(u *admit.Unit) api.DefaultsEdition {
	if j == nil {
		return api.CurrentDefaults
	}
	// The two differ while update.before runs.
	for _, d := range []*deploy{j.requested(), j.target()} {
		deployed := d.class.unit
		next := u.WithDefaultsOf(deployed.Defaults)
		if edition := steps.DefaultsAfter(deployed.Full, deployed.Defaults, next.Full); edition != api.CurrentDefaults {
			return edition
		}
	}
	return api.CurrentDefaults
}
