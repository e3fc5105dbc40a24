package engine

import "github.com/perigee-sched/perigee/scheduler/record"

// Shared returns the parameters that a run of this view refers to, nil if it has all of them itself.
func (v *View) Shared(r *record.Run) *record.SharedParameters {
	if r.GetShared() == "" {
		return nil
	}
	shared, _ := v.records.Get(r.SharedKey()).(*record.SharedParameters)
	return shared
}

// Resolve returns a run of this view with all of its parameters. Run does that itself; lists of runs do not, since most
// of their readers scan many runs and need no parameters.
func (v *View) Resolve(r *record.Run) *record.Run { return r.Resolve(v.Shared(r)) }
