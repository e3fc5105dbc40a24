package attention

import (
	"fmt"
	"slices"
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
	isRollback := isUnfinishedRollback(v, d)
	if !isRollback && hasRecovered(v, r, f) && !f.isInCrashLoop(r, now) {
		return api.Diagnosis{
			Cause:       fmt.Sprintf("Deploy %d failed, but all its instances have become ready since.", d.Number),
			Consequence: "The deploy still counts as failed.",
			NextStep:    "Nothing needs a repair. The next deploy or bounce clears this problem.",
			Command:     "perigee bounce " + d.Job,
		}
	}
	isOfOtherDeploy := func(i diagnose.Instance) bool { return i.Live.GetDeploy() != d.Number }
	unplaced := f.shortage.diagnoseUnplaced(v, now)
	if unplaced.Cause == "" || slices.ContainsFunc(f.shortage.missing, isOfOtherDeploy) {
		return recorded
	}
	if isRollback {
		unplaced = withRepeatedRollback(unplaced, d.Job)
	}
	return diagnose.Because(unplaced, recorded.Consequence)
}

// isUnfinishedRollback reports whether a deploy is its job's newest, and has ended in a rollback that failed.
func isUnfinishedRollback(v *engine.View, d *record.Deploy) bool {
	if d.State != record.DeployState_DEPLOY_STATE_FAILED {
		return false
	}
	job := v.Job(d.Job)
	return job.GetLastDeploy() == d.Number && v.Rollback(job, 0).Action == record.RollbackRepeats
}

func withRepeatedRollback(d api.Diagnosis, job string) api.Diagnosis {
	d.NextStep = "Fix the cause, and repeat the rollback to continue it."
	d.Command = "perigee rollback " + job
	return d
}

// hasRecovered reports whether a job's newest deploy has got the ready instances that it lacked when it failed. That
// is no recovery after a failed rollback, which was to replace them.
func hasRecovered(v *engine.View, r *record.Job, f *Facts) bool {
	d := f.Latest
	if d.Number != r.Deploy {
		return false
	}
	ready, lastReadyAt := 0, int64(0)
	v.JobTasks(d.Job, "", func(t *record.Task) bool {
		if t.Deploy == d.Number && t.Ready && !t.State.Terminal() {
			ready++
			lastReadyAt = max(lastReadyAt, t.ReadyAt)
		}
		return true
	})
	wanted := WantedInstances(r, f)
	return wanted > 0 && ready >= wanted && lastReadyAt >= d.EndedAt
}
