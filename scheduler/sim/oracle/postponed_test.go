package oracle

import "time"

// maxPostponement is how long after a failover the cluster may wait for status updates.
const maxPostponement = 5 * time.Second

func (s *scenario) mayPostpone() bool {
	return s.now.Sub(time.UnixMilli(s.cluster.electedAt)) < maxPostponement
}

func (s *scenario) areIntervalsPostponed(j *job) bool {
	due := j.endingWithin(j.decided, s.now)
	if !s.mayPostpone() || len(due) == 0 || len(j.unfinished()) == 0 ||
		s.cluster.View().Job(jobPrefix+j.name).DecidedThrough >= last(due).end.Unix() {
		return false
	}
	j.postponedFor += time.Second
	s.postponed = true
	return true
}
