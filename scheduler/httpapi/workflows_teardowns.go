package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rerun"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// strandedTeardown returns the run in which the requested task failed as a teardown, if no rerun can record its mark;
// see rerun.Workflow.CanMarkTeardown. The mark then only resolves the problem.
func (s workflowHandlers) strandedTeardown(ctx context.Context, in *succeedInput) (run string, err error) {
	reader := s.newChainReader(s.Scheduler.View(), in.key())
	job := reader.v.Job(in.key())
	for _, t := range job.GetResults().GetFailedTeardowns() {
		if t.Task == in.Task && (t.Run == in.Run || t.FirstRun == in.Run) {
			run = t.Run
		}
	}
	if run == "" || job.Removing {
		return run, nil
	}
	var request rerun.Workflow
	w, err := reader.latest(ctx, run)
	if err == nil {
		request, err = reader.loadRerun(ctx, w, 0)
	}
	var p *problem
	isExpired := errors.As(err, &p) && p.Status == http.StatusNotFound
	if isExpired || err == nil && !request.CanMarkTeardown(in.Task) {
		return run, nil
	}
	return "", err
}

// addTeardownRepairs gives each teardown of a finished run that may have left resources the commands that resolve it.
// shown is the response for w.
func (s workflowHandlers) addTeardownRepairs(
	ctx context.Context, v *engine.View, w *record.Run, shown *api.WorkflowRun,
) {
	isTeardown := func(t api.TaskProgress) bool { return len(t.Undoes) > 0 }
	if w.StartedAt == 0 || !w.State.Terminal() || !slices.ContainsFunc(shown.Tasks, isTeardown) {
		return
	}
	job, reader := v.Job(w.Job), s.newChainReader(v, w.Job)
	for i := range shown.Tasks {
		t := &shown.Tasks[i]
		failedIn := failedTeardownRun(job, w, t.Name)
		wasStopped := t.State == flow.Cancelled.String()
		if !isTeardown(*t) || (failedIn == "" && !wasStopped) {
			continue
		}
		latest, err := reader.latest(ctx, w.Id)
		isContinued := err == nil && latest.Id != w.Id
		if isContinued && (failedIn == "" || !latest.State.Terminal()) {
			continue // that rerun has the teardown now
		}
		t.Repair = &api.TeardownRepair{}
		if _, _, err := planRerun(ctx, reader, "", w.Id, []string{t.Name}); err == nil && !job.GetRemoving() {
			t.Repair.Retry = fmt.Sprintf("perigee workflow rerun %s/%s --task %s", w.Job, w.Id, t.Name)
		}
		if failedIn != "" || t.Repair.Retry != "" {
			t.Repair.Mark = fmt.Sprintf("perigee workflow mark %s/%s %s", w.Job, cmp.Or(failedIn, w.Id), t.Name)
		}
	}
}

// failedTeardownRun returns the run of w's chain in which a teardown has failed, or "" if it needs no attention.
func failedTeardownRun(job *record.Job, w *record.Run, teardown string) string {
	for _, t := range job.GetResults().GetFailedTeardowns() {
		if t.Task == teardown && t.FirstRun == cmp.Or(w.FirstRun, w.Id) {
			return t.Run
		}
	}
	return ""
}
