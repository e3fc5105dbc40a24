package restore

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// matchingRuns returns the runs that match, each together with its deploy.
func matchingRuns(state *contents.State, matches func(*record.Run, *record.Deploy) bool) (runs []*record.Run) {
	for _, run := range recordsOf[*record.Run](state, record.PrefixRun) {
		if matches(run, recordOf[*record.Deploy](state, record.DeployKey(run.Job, run.Deploy))) {
			runs = append(runs, run)
		}
	}
	return runs
}

func listRuns(runs []*record.Run) string {
	return english.ListFunc(runs, maxNamed, func(run *record.Run) string { return run.Job + "/" + run.Id })
}

// warnOfStoppedRuns names the runs of workflows that the restore stops.
func (r *restorer) warnOfStoppedRuns(state *contents.State) {
	runs := slices.DeleteFunc(matchingRuns(state, core.HasUnfinishedCleanup), (*record.Run).IsStopping)
	if len(runs) > 0 {
		r.warn("these runs will stop and run their teardowns and tasks with when: ended, which may already have "+
			"removed their results: %s. Afterwards, repeat them with `perigee workflow rerun`", listRuns(runs))
	}
}

// warnOfForgottenTeardowns names the runs that began after the backup, whose resources nothing will remove.
func (r *restorer) warnOfForgottenTeardowns(k *keeper) {
	if !k.KeptNewest {
		r.warnOfWorkflowsWithTeardowns()
	}
	if k.later == nil {
		return
	}
	runs := slices.DeleteFunc(matchingRuns(k.later, core.HasUnfinishedTeardown), func(run *record.Run) bool {
		restored := recordOf[*record.Run](k.state, record.KeyOf(run))
		return !hasEnded(restored) && restored.StartedAt != 0
	})
	if len(runs) > 0 {
		r.warn("these runs began after the backup, so their teardowns will not run: %s. "+
			"Remove their resources by hand", listRuns(runs))
	}
}

func (r *restorer) warnOfWorkflowsWithTeardowns() {
	var workflows []string
	for _, job := range recordsOf[*record.Job](r.State, record.PrefixJob) {
		deploy := recordOf[*record.Deploy](r.State, record.DeployKey(job.Key, job.Deploy))
		if spec, err := api.ParseSpec(deploy.GetSpec()); err == nil && len(spec.Teardowns()) > 0 {
			workflows = append(workflows, job.Key)
		}
	}
	if len(workflows) > 0 {
		r.warn("if runs of these workflows began after the backup and have not ended, their teardowns will not run: "+
			"%s. Look for their resources, and remove them by hand", english.List(workflows, maxNamed))
	}
}
