package attention

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxDiagnosedRuns is how many of a group's failed runs are examined. Core keeps the reasons of as many.
	maxDiagnosedRuns = 3
	// maxVisitedRuns limits the search for the failed child runs of a workflow's run.
	maxVisitedRuns = 5000
)

// diagnoseRun returns why a run has failed or was missed. Once its tasks have expired, only its reason is known.
func diagnoseRun(v *engine.View, job string, kind api.Kind, f *record.FailedRun) api.Diagnosis {
	if f.GetMissed() {
		return api.Diagnosis{Cause: diagnose.Detailed("A scheduled run was not started", f.Reason),
			NextStep: "Start the run yourself if it is still needed.", Command: "perigee run list " + job}
	}
	run := v.Run(job, f.GetId())
	if run == nil {
		run = &record.Run{Job: job, Id: f.GetId(), Reason: f.GetReason()}
	}
	if kind == api.KindWorkflow {
		return diagnose.OfWorkflowRun(run, diagnoseChildRuns(v, run, ""))
	}
	return diagnose.OfRun(run, v.Task(run.Task))
}

// diagnoseGroup returns why the newest failed runs of a build or backfill have failed.
func diagnoseGroup(v *engine.View, job string, kind api.Kind, set *record.FailureSet) api.Diagnosis {
	var all []api.Diagnosis
	for _, f := range set.Runs[max(len(set.Runs)-maxDiagnosedRuns, 0):] {
		all = append(all, diagnoseRun(v, job, kind, f))
	}
	d := diagnose.Combine(all)
	switch {
	case len(all) == 0:
		d.Cause = "The reasons of the failed runs are no longer kept."
	case len(all) < set.Count():
		d = diagnose.Within("the last "+english.Plural(len(all), "failed run", "failed runs"), d)
	}
	d.Consequence = english.Count(set.Count(), "run") + " of `" + set.Group + "` failed."
	d.NextStep = "Fix the failed runs, and rerun them."
	d.Command = fmt.Sprintf("perigee run list %s --state failed --group='%s'", job,
		strings.ReplaceAll(set.Group, "'", `'\''`))
	return d
}

// diagnoseChildRuns returns why the tasks of a workflow's run have failed, or only the named one. It returns nil if it
// cannot see all of them.
func diagnoseChildRuns(v *engine.View, run *record.Run, only string) (all []api.Diagnosis) {
	if run.CreatedAt == 0 { // it has expired
		return nil
	}
	visits := 0
	for _, task := range slices.Sorted(maps.Keys(v.Deploy(run.Job, run.Deploy).GetTaskDeploys())) {
		if only != "" && task != only {
			continue
		}
		v.RunsDescending(api.PartKey(run.Job, task), "", func(child *record.Run) bool {
			visits++
			if child.Parent.GetRun() == run.Id && child.State == record.RunState_RUN_STATE_FAILED {
				all = append(all, diagnose.OfChildRun(task, child, v.Task(child.Task)))
			}
			isNewer := child.CreatedAt/1000 >= run.CreatedAt/1000 // IDs begin with the second of their creation
			return isNewer && visits < maxVisitedRuns && len(all) < diagnose.MaxEvidence
		})
	}
	if visits >= maxVisitedRuns {
		return nil
	}
	for _, resolved := range run.Resolved {
		if resolved.State == record.RunState_RUN_STATE_FAILED && (only == "" || resolved.Task == only) {
			all = append(all, diagnose.OfResolvedTask(run, resolved))
		}
	}
	return all
}

func workflowCommand(job, run string) string { return "perigee workflow show " + job + "/" + run }

// diagnoseTeardown returns why a teardown has failed.
func diagnoseTeardown(v *engine.View, r *record.Job, t *record.FailedTeardown) api.Diagnosis {
	d := api.Diagnosis{Cause: diagnose.Sentence("Teardown " + t.Reason),
		Consequence: "Resources that teardown `" + t.Task + "` should have removed may remain.",
		NextStep:    "Rerun the teardown, or remove the resources yourself and mark it as succeeded.",
		Command:     workflowCommand(r.Key, t.Run)}
	if run := v.Run(r.Key, t.Run); run != nil {
		d.Cause = cmp.Or(diagnose.Combine(diagnoseChildRuns(v, run, t.Task)).Cause, d.Cause)
	}
	if r.Removing {
		d.Consequence = "Resources may remain, and the job's removal waits for teardown `" + t.Task + "`."
		d.NextStep = "Remove the resources yourself, and mark the teardown as succeeded."
	}
	return d
}
