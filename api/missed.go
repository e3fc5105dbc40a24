package api

import "cmp"

// Schedule.Missed and Schedule.Deadline belong to no edition of the defaults. What they mean when they are left out
// depends on each other and on why a run is late, and changes no task.

// HasMissedPolicy reports whether a schedule says what happens to late runs.
func (s *Schedule) HasMissedPolicy() bool { return s.Missed != "" || s.Deadline != 0 }

// MissedAfterOutage returns the policy for the runs that were due while there was no leader or no Mesos master.
func (s *Schedule) MissedAfterOutage(kind Kind) Missed {
	switch {
	case s.HasMissedPolicy():
		return s.MissedAfterRestore()
	case kind == KindWorkflow: // each interval has its own data
		return MissedAll
	}
	return MissedOnce
}

// MissedAfterRestore returns the policy for the runs that were due between a backup and its restore, and may have run.
func (s *Schedule) MissedAfterRestore() Missed { return cmp.Or(s.Missed, MissedSkip) }

// MissedAfterPause returns the policy for the runs that were due while the job was paused.
func (s *Schedule) MissedAfterPause(kind Kind) Missed {
	if kind != KindWorkflow {
		return MissedSkip
	}
	return cmp.Or(s.Missed, MissedSkip)
}

// MaxDelay returns how late a run may start before it counts as missed.
func (s *Schedule) MaxDelay() Duration { return cmp.Or(s.Deadline, DefaultCronDeadline) }
