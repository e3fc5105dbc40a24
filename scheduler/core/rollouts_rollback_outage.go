package core

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// describeRollbackOutage returns which other system keeps the tasks of a rollback from serving, or "". Their version
// has worked before, and undoing the rollback would leave the job on the one that has not.
func (ro *rollouts) describeRollbackOutage(j *job) string {
	if !j.rollout.isRollback() {
		return ""
	}
	if j.upstreams != nil && j.target().class.spec.Balancer != nil && j.rollout.outlastsBalancer() {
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

// outlastsBalancer reports whether a rollout, which may be nil, waits for as long as the load balancer refuses its
// tasks. One that returns to other settings does not: another service may have taken its path.
func (r *rollout) outlastsBalancer() bool {
	if !r.isRollback() {
		return false
	}
	hasNoWayBack := r.rec.Phase == phaseRollingBack || r.fallback() == nil
	return hasNoWayBack || reflect.DeepEqual(r.deploy.class.spec.Balancer, r.fallback().class.spec.Balancer)
}
