package instance

// Event is something that happens to an instance. The methods in this file are its transition table.
type Event interface{ apply(State) State }

// After returns the state that follows some events.
func (s State) After(events ...Event) State {
	for _, e := range events {
		s = e.apply(s)
	}
	return s
}

// Left means that the last task that had served was stopped, or has ended.
type Left struct {
	Version    Version
	HasVolumes bool
	Exit       Exit
	At         int64 // Unix ms
}

func (e Left) apply(State) State {
	s := Serving(e.Version, e.HasVolumes)
	s.Exit = e.Exit
	s.LeftAt = e.At
	return s
}

// Moved means that the instance has nothing left but a version: its other task made way, or it had none.
type Moved struct {
	To       Version
	IsStable bool
	// IsRollback means that a rollback's deploy has brought the version. No later deploy undoes that.
	IsRollback bool
}

func (e Moved) apply(s State) State {
	if s.Committed != e.To {
		s.Committed = e.To
		s.Basis = NoBasis
	}
	switch {
	case e.IsStable:
		s.Fallback = none
	case e.IsRollback:
		s.Fallback = e.To
	}
	return s
}

// Stays means that the instance restarts on a version, whichever the job wants.
type Stays struct {
	On    Version
	Basis Basis
}

func (e Stays) apply(s State) State {
	s.Committed = e.On
	s.Basis = e.Basis
	return s
}

// OpenedVolumes means that a task was launched with the instance's persistent volumes.
type OpenedVolumes struct {
	Version Version
	// Found is the last writer before the task, or none if that is unknown.
	Found Version
}

func (e OpenedVolumes) apply(s State) State {
	s = Moved{To: e.Version}.apply(s)
	s.Volumes = e.Version
	s.Writer = e.Found
	if e.Found == e.Version {
		s.Writer = none
	}
	return s
}

// WroteVolumes means that the task that has opened the volumes has ended, and that it may have started a process.
type WroteVolumes struct{}

func (WroteVolumes) apply(s State) State {
	s.Writer = none
	return s
}

// Ended means that a launched task has ended.
type Ended struct {
	Deploy     uint32 // the job's newest
	WasStopped bool
}

func (e Ended) apply(s State) State {
	s.RanIn = e.Deploy
	if s.Basis == Restarting && !e.WasStopped { // the restart has had its attempt
		s.Basis = NoBasis
	}
	return s
}

// ScaledAway means that the service no longer has the instance. If it returns, it has to become ready like a new one,
// but its volumes are the same.
type ScaledAway struct{}

func (ScaledAway) apply(s State) State {
	return State{Committed: s.Committed, Volumes: s.Volumes, Writer: s.Writer}
}

// Settled means that a deploy has succeeded or a rollback is complete. That ends all commitments up to its version.
type Settled struct{ Through Version }

func (e Settled) apply(s State) State {
	if s.Committed <= e.Through {
		s.Committed = none
		s.Basis = NoBasis
	}
	if s.Fallback <= e.Through {
		s.Fallback = none
	}
	if s.Volumes <= e.Through {
		s.Volumes = none
		s.Writer = none
	}
	return s
}
