package attention

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// diagnoseLatestDeploy returns the diagnosis of a job's newest deploy, which has failed. If its tasks were left in
// place, they may since have recovered, or wait for another reason than the one that the deploy has recorded.
func diagnoseLatestDeploy(v *engine.View, r *record.Job, f *Facts, now time.Time) api.Diagnosis {
	d := f.Latest
	recorded := OfDeploy(v, d)
	if d.State != record.DeployState_DEPLOY_STATE_FAILED {
		return recorded
	}
	if wanted := WantedInstances(r, f); wanted > 0 && readyTasksOf(v, d) >= wanted {
		return api.Diagnosis{
			Cause:       fmt.Sprintf("Deploy %d failed, but all its instances have become ready since.", d.Number),
			Consequence: "The deploy still counts as failed.",
			NextStep:    "Nothing needs a repair. The next deploy or bounce clears this problem.",
			Command:     "perigee bounce " + d.Job,
		}
	}
	var pending []api.Diagnosis
	for _, i := range f.shortage.missing {
		why := diagnosePending(v, i.Live, now)
		if why.Cause == "" || i.Live.Deploy != d.Number {
			return recorded
		}
		pending = append(pending, why)
	}
	if len(pending) == 0 {
		return recorded
	}
	return diagnose.Because(diagnose.Combine(pending), recorded.Consequence)
}

func readyTasksOf(v *engine.View, d *record.Deploy) (n int) {
	v.JobTasks(d.Job, "", func(t *record.Task) bool {
		if t.Deploy == d.Number && t.Ready && !t.State.Terminal() {
			n++
		}
		return true
	})
	return n
}
