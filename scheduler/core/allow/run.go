package allow

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// HaveRuns is the rule for all requests that start runs.
func (j Job) HaveRuns() error {
	if j.Spec.Kind == api.KindService {
		return fmt.Errorf("%s is a service: only crons, batch jobs and workflows have runs", j.Key)
	}
	return nil
}

// Overlap is the rule for starting runs by hand, so that the job has that many unfinished ones.
func (j Job) Overlap(runs int) error {
	forbidsOverlap := j.Spec.Kind == api.KindCron && j.Spec.Schedule.Overlap == api.OverlapForbid
	if forbidsOverlap && runs > 1 {
		return fmt.Errorf("%s runs only once at a time, since its overlap policy is forbid: "+
			"wait for the run in progress, and start one at a time", j.Key)
	}
	return nil
}

// RunAlone is the rule for a user's run of a task job. A teardown would not know which resources to remove. owner is
// the spec of the job's workflow.
func (j Job) RunAlone(owner *api.Spec) error {
	for _, name := range owner.Teardowns() {
		if api.PartKey(j.Workflow, name) == j.Key {
			return fmt.Errorf("%s is a teardown, which runs only as part of its workflow: "+
				"`perigee workflow rerun %s/RUN --task %s` repeats it", j.Key, j.Workflow, name)
		}
	}
	return nil
}

// CoverInterval is the rule for a workflow's run of an interval. rerunOf is the run that it repeats, and covering the
// unfinished run of that interval. Either may be "".
func (j Job) CoverInterval(rerunOf, covering string) error {
	if covering != "" && covering != rerunOf {
		return fmt.Errorf("run %s of %s covers the same interval: wait for it, or cancel it", covering, j.Key)
	}
	return nil
}

// RerunWithoutInterval is the rule for repeating a workflow's run that covers no interval.
func (j Job) RerunWithoutInterval(run string) error {
	if j.Spec.Schedule != nil {
		return fmt.Errorf("run %s of %s is older than its schedule, and covers no interval: start a new run", run, j.Key)
	}
	return nil
}

// Backfill is the rule for planning a backfill. hasIntervals means that the job has had a schedule.
func (j Job) Backfill(hasIntervals bool) error {
	switch {
	case j.Spec.Kind != api.KindWorkflow || !hasIntervals:
		return fmt.Errorf("%s is not a scheduled workflow, so there are no intervals to fill", j.Key)
	case j.Spec.Schedule == nil:
		return fmt.Errorf("%s has no schedule any more: deploy it with one to fill its intervals", j.Key)
	}
	return nil
}

// CancelRun is the rule for cancelling a run, without skipping teardowns.
func CancelRun(r *record.Run) error {
	switch p := r.Parent; {
	case r.State.Terminal():
		return fmt.Errorf("run %s has already ended: %s", r.Id, record.StateName(r.State))
	case r.IsProtected():
		return fmt.Errorf("run %s is the teardown %s of %s, and stopping it may leave resources behind: "+
			"`perigee workflow cancel %[3]s/%[4]s --skip-teardowns` stops it anyway", r.Id, p.Task, p.Job, p.Run)
	}
	return nil
}
