package core

// absentCount caches absentInstances for a step.
type absentCount struct {
	step uint64
	n    int
}

// absentInstances counts the instances that seem to serve, but whose agents the master has no contact with. Mesos takes
// minutes to report their tasks as unreachable.
func (s *state) absentInstances(j *job) int {
	if !s.placer.HasAbsentAgents() {
		return 0
	}
	if j.absent.step != s.step {
		j.absent = absentCount{step: s.step}
		s.placer.Visits += len(j.slots)
		for _, slot := range j.slots {
			if t := slot.serving(); t != nil && s.placer.IsAbsent(t.rec.Agent) {
				j.absent.n++
			}
		}
	}
	return j.absent.n
}

const (
	// listFreshFor is how long a list of agents is good enough to stop the member of a quorum, in ms.
	listFreshFor = 3_000
	// listPoll is how often a stop that waits for such a list is checked, in ms.
	listPoll = 250
)

// listing follows the driver's lists of agents. The times are in Unix ms.
type listing struct {
	startedAt  int64 // the last ListingAgents; 0 for a caller that sends none
	wantedAt   int64 // the last ListAgents; 0 once a later list has come
	freshUntil int64
}

// finish records the arrival of a list. One that was asked for counts however long it took.
func (l *listing) finish(now int64) {
	l.freshUntil = l.startedAt + listFreshFor
	if l.wantedAt != 0 && l.startedAt >= l.wantedAt {
		l.wantedAt, l.freshUntil = 0, now+listFreshFor
	}
}

// awaitFreshList reports whether the stop of a task has to wait for a new list of agents, and requests one. Only that
// shows that the machine of another instance with volumes has just failed.
func (s *state) awaitFreshList(t *task) bool {
	l := &s.listing
	if !t.class.isStateful() || !t.rec.Ready || t.job.rec.Instances < 2 || l.startedAt == 0 || s.now < l.freshUntil {
		return false
	}
	if l.wantedAt == 0 && s.mesos.subscribed { // each subscription begins with a list
		l.wantedAt = s.now
		s.call(ListAgents{})
	}
	return true
}
