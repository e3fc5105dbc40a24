package attention

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxNeighbors limits the jobs that are examined for one job with failing checks.
const maxNeighbors = 200

// blameLostNeighbor changes the advice for a job's failing checks while another service of its team and stage is down
// with its machine. Specs do not say which services a job uses, so that is only a likely cause.
func (s *Finder) blameLostNeighbor(v *engine.View, r *record.Job, problems []api.Attention) {
	i := slices.IndexFunc(problems, func(a api.Attention) bool { return a.Reason == api.AttentionCheckFailing })
	if i < 0 {
		return
	}
	prefix, left := api.JobKey(r.Key).Scope()+"/", maxNeighbors
	v.Jobs(prefix, func(other *record.Job) bool {
		if left--; left < 0 || !strings.HasPrefix(other.Key, prefix) {
			return false
		}
		if other.Key == r.Key || !isLostWithMachine(v, other, s.FactsOf(v, other)) {
			return true
		}
		problems[i].Diagnosis.NextStep = "`" + other.Key + "` is down, since its machine is unreachable. " +
			"If this job uses it, repair that first. Otherwise, read the task's output."
		return false
	})
}

// isLostWithMachine reports whether a service has no ready instance, and a task or volume on an absent agent.
func isLostWithMachine(v *engine.View, r *record.Job, f *Facts) bool {
	if WantedInstances(r, f) == 0 || f.Tasks.Ready > 0 {
		return false
	}
	isLost := f.Tasks.Unreachable+f.Tasks.Unconfirmed > 0
	v.JobVolumes(r.Key, func(volume *record.Volume) bool {
		isLost = isLost || volume.IsAttached() && volume.UnreachableAt != 0
		return !isLost
	})
	return isLost
}
