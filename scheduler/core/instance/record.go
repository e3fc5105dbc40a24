package instance

import "github.com/perigee-sched/perigee/scheduler/record"

// StateOf decodes a record, which may be nil.
func StateOf(rec *record.Instance) State {
	return State{
		Committed: Version(rec.GetGeneration()), Basis: Basis(rec.GetBasis()),
		Fallback: Version(rec.GetFallback()), Volumes: Version(rec.GetVolumes()), Writer: Version(rec.GetWriter()),
		Served: Version(rec.GetServed()), Exit: Exit(rec.GetExit()), LeftAt: rec.GetLeftAt(),
		RanIn: rec.GetRanIn(),
	}
}

// StoreIn sets the fields of a record that hold the state.
func (s State) StoreIn(rec *record.Instance) {
	rec.Generation, rec.Basis = uint32(s.Committed), record.InstanceBasis(s.Basis)
	rec.Fallback, rec.Volumes = uint32(s.Fallback), uint32(s.Volumes)
	rec.Served, rec.Exit, rec.LeftAt = uint32(s.Served), record.InstanceExit(s.Exit), s.LeftAt
	rec.Writer = uint32(s.Writer)
	rec.RanIn = s.RanIn
}
