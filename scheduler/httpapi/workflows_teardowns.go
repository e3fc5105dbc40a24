package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// addTeardownRepairs gives each teardown of a finished run that may have left resources the commands that resolve it.
// shown is the response for w.
func (s *handlerDeps) addTeardownRepairs(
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
		if err == nil && !job.GetRemoving() && reader.canRetryTeardown(ctx, latest, t.Name) {
			t.Repair.Retry = fmt.Sprintf("perigee workflow rerun %s/%s --task %s", w.Job, w.Id, t.Name)
		}
		if failedIn != "" || t.Repair.Retry != "" {
			t.Repair.Mark = fmt.Sprintf("perigee workflow mark %s/%s %s", w.Job, cmp.Or(failedIn, w.Id), t.Name)
		}
	}
}

// canRetryTeardown reports whether a rerun of only this teardown can continue the last run of a chain.
func (c *chainReader) canRetryTeardown(ctx context.Context, latest *record.Run, teardown string) bool {
	request, err := c.loadRerun(ctx, latest, 0)
	if err != nil || !request.Graph.Node(teardown).IsTeardown() {
		return false
	}
	request.From = []string{teardown}
	_, _, err = request.Plan()
	return err == nil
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
