package steps

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// DefaultsAfter returns the edition of defaults for the next spec of a job. requested is the number of its newest
// deploy. deploy finds a deploy, and specOf returns its spec with its defaults; both may return nil.
//
// The job gets the current defaults with a change that it has to roll out anyway. A spec that it already runs, or a
// change in place, keeps its edition. So a default never replaces a task, and no service meets a new one first when a
// task crashes, with no deploy that could fail and roll back.
func DefaultsAfter(
	j *record.Job, requested uint32, next *api.Spec,
	deploy func(number uint32) *record.Deploy, specOf func(*record.Deploy) *api.Spec,
) api.DefaultsEdition {
	needsRollout := func(c api.SpecChange) bool { return c.Restart || next.Kind != api.KindService }
	// The first two differ while update.before runs, and the last after a failure.
	for _, number := range slices.Compact([]uint32{requested, j.Deploy, j.Stable}) {
		d := deploy(number)
		if d == nil || d.Edition() == api.CurrentDefaults {
			continue
		}
		if old := specOf(d); old != nil && !slices.ContainsFunc(api.DiffOf(d.Edition(), *old, *next), needsRollout) {
			return d.Edition()
		}
	}
	return api.CurrentDefaults
}
