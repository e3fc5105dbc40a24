package core

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// describeRollbackOutage returns which other system keeps the tasks of a rollback from serving, or "". Their version has
// worked before, and undoing the rollback would leave the job on the one that has not.
func (ro *rollouts) describeRollbackOutage(j *job) string {
	if !j.rollout.isRollback() {
		return ""
	}
	if j.upstreams != nil && j.target().class.spec.Balancer != nil {
		if problem := j.upstreams.rec.Problem(ro.now); problem != "" {
			return problem
		}
	}
	for number, s := range j.slots {
		if _, isSteady := j.steadyOn(uint32(number)); isSteady {
			continue
		}
		t := s.onGen(j.target().class.gen)
		if t == nil || t.rec.RunningAt != 0 {
			continue
		}
		if t.rec.State == taskStarting && strings.HasPrefix(t.rec.Message, api.CredentialWaitPrefix) {
			return fmt.Sprintf("instance %d %s", number, t.rec.Message)
		}
	}
	return ""
}
