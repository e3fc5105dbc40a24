package migrate

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// markRetiredExecutors records the protocol of the live tasks whose executors are older than a514cb21. Executors did
// not report a version, so only a missing capability shows that.
func (s *snapshot) markRetiredExecutors(j *job) {
	for i, t := range j.tasks {
		if t.State.Terminal() || !t.Started || t.ExecutorVersion != nil {
			continue
		}
		lacksExec := len(s.cluster.Secret) > 0 && !t.ServesExec
		lacksTrust := s.cluster.Trust.GetDigest() != 0 && t.TrustDigest == 0
		if !t.Unchecked && !lacksExec && !lacksTrust {
			continue
		}
		t = t.Copy()
		t.SetExecutorRelease(api.ExecutorVersion{Protocol: api.ProtocolRetired})
		j.tasks[i] = t
		s.store(Write{record.TaskKey(t.Id), t})
	}
}
