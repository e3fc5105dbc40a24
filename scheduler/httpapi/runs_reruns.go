package httpapi

import (
	"context"
	"maps"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// groupReruns finds the reruns in the groups of a batch or cron job, for one request.
type groupReruns struct {
	v        *engine.View
	history  History
	job      string
	newest   map[runInGroup]*record.Run // by the run that it repeats; nil until the first lookup
	archived map[string]bool            // groups that were read from history
}

type runInGroup struct{ group, id string }

// replaceFailedRerun makes run the rerun of the last attempt to repeat original, if that did the same work without
// success. Otherwise that attempt would count in the group forever.
func (g *groupReruns) replaceFailedRerun(ctx context.Context, run *core.NewRun, original *record.Run) error {
	if run.Group == "" || run.Group != original.Group {
		return nil
	}
	if err := g.load(ctx, original); err != nil {
		return historyProblem(err)
	}
	last := original
	for left := len(g.newest); left > 0 && g.newest[runInGroup{run.Group, last.Id}] != nil; left-- {
		last = g.newest[runInGroup{run.Group, last.Id}]
	}
	isUnsuccessful := last.State.Terminal() && last.State != record.RunState_RUN_STATE_SUCCEEDED
	if isUnsuccessful && hasSameInputs(run, g.v.Resolve(last)) {
		run.RerunOf = last.Id
	}
	return nil
}

// load indexes all runs that may repeat original.
func (g *groupReruns) load(ctx context.Context, original *record.Run) error {
	if g.newest == nil {
		g.newest, g.archived = map[runInGroup]*record.Run{}, map[string]bool{}
		g.v.RunsDescending(g.job, "", func(r *record.Run) bool { g.add(r); return true })
	}
	isLive := g.v.Run(g.job, original.Id) != nil // then so are its reruns, which end later
	if isLive || g.archived[original.Group] {
		return nil
	}
	g.archived[original.Group] = true
	filter := api.HistoryFilter{Job: g.job, Group: original.Group, Limit: 1000}
	for {
		past, next, err := g.history.Runs(ctx, filter)
		for _, r := range past {
			g.add(r)
		}
		if err != nil || next == "" {
			return err
		}
		filter.Cursor = next
	}
}

func (g *groupReruns) add(r *record.Run) {
	if key := (runInGroup{r.Group, r.RerunOf}); r.RerunOf != "" && r.Id > g.newest[key].GetId() {
		g.newest[key] = r
	}
}

// hasSameInputs reports whether a new run has the variables and the given parameters of an earlier one.
func hasSameInputs(run *core.NewRun, earlier *record.Run) bool {
	given := map[string]string{}
	for _, name := range earlier.Given {
		given[name] = earlier.Parameters[name]
	}
	return maps.Equal(run.Parameters, given) && maps.Equal(run.Env, earlier.Env)
}
