package steps

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// DefaultsAfter returns the edition of defaults for a job's next spec, given the spec and the edition of its deploy.
//
// The job gets the current defaults with a change that it has to roll out anyway. Any other deploy keeps the edition.
// So a default never replaces a task, and no service meets a new one first when a task crashes, with no deploy that
// could fail and roll back.
func DefaultsAfter(deployed *api.Spec, edition api.DefaultsEdition, next *api.Spec) api.DefaultsEdition {
	if edition == api.CurrentDefaults {
		return edition
	}
	needsRollout := func(c api.SpecChange) bool { return c.Restart || next.Kind != api.KindService }
	if slices.ContainsFunc(api.DiffOf(edition, *deployed, *next), needsRollout) {
		return api.CurrentDefaults
	}
	return edition
}
