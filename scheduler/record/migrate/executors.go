package migrate

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// markRetiredExecutors records the protocol of the live tasks whose executors may be older than a514cb21.
// Executors did not report a version, so only a missing capability shows that.
func (s *snapshot) markRetiredExecutors(j *job) {
	for i, t := range j.tasks {
		if t.State.Terminal() || !t.Started || t.ExecutorVersion != nil {
			continue
		}
		lacksExec := len(s.cluster.Secret) > 0 && !t.ServesExec
		lacksTrust := s.cluster.Trust.GetDigest() != 0 && t.TrustDigest == 0
		if !t.Unchecked && !lacksExec && !lacksTrust && !s.mayPredateFloor(t) {
			continue
		}
		t = t.Copy()
		t.SetExecutorRelease(api.ExecutorVersion{Protocol: api.ProtocolRetired})
		j.tasks[i] = t
		s.store(Write{record.TaskKey(t.Id), t})
	}
}

// mayPredateFloor reports whether an instance has reported nothing that only later executors do, in a cluster that an
// earlier release has created. That may also hold for an executor of a514cb21, which is better restarted in vain than
// an older one is cut off by a new CA.
func (s *snapshot) mayPredateFloor(t *record.Task) bool {
	isRunningInstance := t.Run == "" && t.State == record.TaskState_TASK_STATE_RUNNING
	isLater := t.AnswersPings || t.PeakMemory != 0 || t.TrustDigest != 0
	return s.cluster.FirstVersion == "" && isRunningInstance && !isLater
}
