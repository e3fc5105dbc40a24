package httpapi

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rollbackSecrets returns the versions of secrets that a rollback to a deploy would use.
func (s *handlerDeps) rollbackSecrets(v *engine.View, r *record.Job, to *record.Deploy) []api.RollbackSecret {
	parsed := s.specs.Get(to)
	if parsed == nil || len(to.Secrets) == 0 {
		return nil
	}
	find := core.SecretFinder(v.Secret)
	job := find.Rotation(r, slices.Collect(func(yield func(*record.Deploy) bool) { v.Deploys(r.Key, yield) }))
	decision := v.Rollback(r, to.Number)
	if decision.Action == record.RollbackReverses {
		return job.ForReversal(to)
	}
	job.Repeated = decision.Earlier
	return job.ForRollback(to, find.RolledOut(&parsed.Spec))
}
