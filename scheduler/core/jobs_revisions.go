package core

import (
	"hash/fnv"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxRemovedJobs is how many removed jobs keep their last revision.
const maxRemovedJobs = 256

func hashOfJob(key string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(key)) // it cannot fail
	return h.Sum64()
}

// keepRevision remembers the revision of a removed job, so that an old If-Match does not match its successor.
func (s *state) keepRevision(j *job) {
	if j.rec.Workflow != "" || j.isOneOff() {
		return
	}
	rec, hash := s.editCluster(), hashOfJob(j.rec.Key)
	others := slices.DeleteFunc(rec.RemovedJobs, func(r *record.RemovedJob) bool { return r.KeyHash == hash })
	others = others[max(len(others)+1-maxRemovedJobs, 0):]
	rec.RemovedJobs = append(others, &record.RemovedJob{KeyHash: hash, Revision: j.rec.Revision})
}

// lastRevision returns the revision that keepRevision has for a name, or 0.
func (s *state) lastRevision(key string) uint64 {
	hash := hashOfJob(key)
	for _, r := range s.cluster.RemovedJobs {
		if r.KeyHash == hash {
			return r.Revision
		}
	}
	return 0
}
