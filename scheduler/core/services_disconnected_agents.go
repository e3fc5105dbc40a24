package core

// absentCount caches absentInstances for a step.
type absentCount struct {
	step uint64
	n    int
}

// absentInstances counts the instances that seem to serve, but whose agents the master has no contact with. Mesos takes
// minutes to report their tasks as unreachable.
func (s *state) absentInstances(j *job) int {
	if len(s.absent) == 0 {
		return 0
	}
	if j.absent.step != s.step {
		j.absent = absentCount{step: s.step}
		s.placer.Visits += len(j.slots)
		for _, slot := range j.slots {
			if t := slot.serving(); t != nil && !s.serves(t) {
				j.absent.n++
			}
		}
	}
	return j.absent.n
}

// touchDisconnected reconciles the services that may be waiting for a stopping task on an agent that is now absent.
func (ts *tasks) touchDisconnected() {
	for _, t := range ts.stopping {
		if t.run == nil && ts.isDisconnected(t) {
			ts.touch(t.job)
		}
	}
}
