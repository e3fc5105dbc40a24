package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type listItemsInput struct {
	JobPath
	ReadParams
	Paging
	Run  string `path:"run" maxLength:"255" doc:"ID of the workflow's run"`
	Task string `path:"task" maxLength:"63" doc:"Name of the task"`
	Name string `query:"name" maxLength:"4096" doc:"Only the items with this text or name"`
}

// itemOrder is the order of item states in lists.
var itemOrder = []string{"failed", "cancelled", "running", "waiting", "succeeded"}

// listItems lists the items of a mapped task, failures first.
func (s workflowHandlers) listItems(
	ctx context.Context, v *engine.View, in *listItemsInput,
) (*opResponse[api.Page[api.ItemProgress]], error) {
	reader := s.newWorkflowReader(v, in.key())
	w, err := reader.find(ctx, in.Run)
	if err != nil {
		return nil, err
	}
	tasks, err := reader.tasks(ctx, w)
	if err != nil {
		return nil, err
	}
	if tasks == nil {
		return nil, newProblem(http.StatusNotFound, "the items of run %s of %s are no longer kept",
			w.Id, w.Job).withKind("not-found")
	}
	at := slices.IndexFunc(tasks, func(t *flow.Task) bool { return t.Name == in.Task })
	if at < 0 {
		return nil, newProblem(http.StatusNotFound, "run %s of %s has no task %s",
			w.Id, w.Job, in.Task).withKind("not-found")
	}
	var all []api.ItemProgress
	for i, item := range tasks[at].Items() {
		p := itemProgress(v, w, tasks[at], item)
		// Only an item that has a run matches by its text, which that run shows anyway.
		p.Number = i + 1
		if in.Name == "" || in.Name == p.Name || item.Run != nil && in.Name == item.Text {
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b api.ItemProgress) int {
		return cmp.Compare(slices.Index(itemOrder, a.State), slices.Index(itemOrder, b.State))
	})
	return page(in.Paging, func(from string, yield func(string, api.ItemProgress) bool) {
		first, _ := strconv.Atoi(from) // 0 for the first page
		for i := max(first, 0); i < len(all); i++ {
			if !yield(strconv.Itoa(i), all[i]) {
				return
			}
		}
	}, func(p api.ItemProgress) (api.ItemProgress, bool) { return p, true })
}

func itemProgress(v *engine.View, w *record.Run, t *flow.Task, item flow.Item) api.ItemProgress {
	r, state := item.Run, flow.Waiting
	p := api.ItemProgress{Name: flow.ItemName(item.Text), Run: r.GetId(), Reason: r.GetReason(),
		StartedAt: record.OptionalTime(r.GetStartedAt()), EndedAt: record.OptionalTime(r.GetEndedAt())}
	switch {
	case item.Kept:
		state, p.Earlier = flow.Succeeded, w.RerunOf
	case r == nil && t.StartsNoMore(w):
		state, p.Reason = flow.Cancelled, "it never started"
	case r != nil && (r.State.Terminal() || isRunning(v, r)):
		state = flow.StateOf(r.State)
	}
	p.State = state.String()
	return p
}
