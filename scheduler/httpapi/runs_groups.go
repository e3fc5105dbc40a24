package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runGroupHandlers handles operations on groups of runs.
type runGroupHandlers struct{ *handlerDeps }

// loadGroup returns a group with all its runs, both live and archived.
func (s runGroupHandlers) loadGroup(ctx context.Context, v *engine.View, job, name string) (*runGroup, error) {
	g := newRunGroup(job, name)
	g.archived = s.History != nil
	f := api.HistoryFilter{Job: job, Group: name, Limit: 1000}
	values := map[string]string{}
	for more := s.History != nil; more; {
		past, next, err := s.History.Runs(ctx, f)
		if err != nil {
			return nil, historyProblem(err)
		}
		for _, r := range past {
			for name, value := range r.Parameters { // in history, each run has a copy of the defaults
				r.Parameters[name] = cmp.Or(values[value], value)
				values[value] = r.Parameters[name]
			}
			g.add(r)
		}
		f.Cursor, more = next, next != ""
	}
	g.refresh(v)
	if len(g.runs) == 0 && v.Job(job).GetResults().FailuresOf(name) == nil {
		return nil, newProblem(http.StatusNotFound, "%s has no runs in group %q, or they are no longer kept",
			job, name).withKind("not-found")
	}
	return g, nil
}

type listRunGroupsInput struct {
	JobPath
	ReadParams
	Group string `query:"group" maxLength:"255" doc:"Only this group"`
}

// maxRunGroups bounds the number of groups in a list.
const maxRunGroups = 1000

// maxArchivedGroups is the number of groups at the start of a list that may be completed from history.
const maxArchivedGroups = 20

func (s runGroupHandlers) list(
	ctx context.Context, v *engine.View, in *listRunGroupsInput,
) (*opResponse[api.Page[api.RunGroup]], error) {
	if in.Group != "" {
		g, err := s.loadGroup(ctx, v, in.key(), in.Group)
		if err != nil {
			return nil, err
		}
		report := g.report(v)
		report.Failures = g.failures()
		return singlePage([]api.RunGroup{report}), nil
	}
	job, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	groups, names := map[string]*runGroup{}, []string{}
	v.RunsDescending(in.key(), "", func(r *record.Run) bool {
		g := groups[r.Group]
		if g == nil && r.Group != "" && len(names) < maxRunGroups {
			g = &runGroup{job: in.key(), name: r.Group, runs: map[string]*record.Run{}}
			groups[r.Group], names = g, append(names, r.Group)
		}
		if g != nil {
			g.add(r)
		}
		return true
	})
	for _, set := range slices.Backward(job.Results.GetFailures()) {
		if set.Group != "" && groups[set.Group] == nil {
			groups[set.Group], names = &runGroup{job: job.Key, name: set.Group}, append(names, set.Group)
		}
	}
	all := make([]api.RunGroup, len(names))
	for i, name := range names {
		g := groups[name]
		// A scheduled job keeps fewer runs than a backfill may have. Reading history for every build would cost too
		// much.
		if s.History != nil && (g.isBackfill && i < maxArchivedGroups || len(g.runs) == 0) {
			// Otherwise the report is marked as live only.
			if complete, err := s.loadGroup(ctx, v, job.Key, name); err == nil {
				g = complete
			}
		}
		all[i] = g.report(v)
	}
	return singlePage(all), nil
}

type followRunGroupInput struct {
	JobPath
	ReadParams
	Group string `query:"group" required:"true" maxLength:"255" doc:"Group to follow"`

	AllowLiveOnly bool `query:"allow_live_only" doc:"If history cannot be read, count only the runs in the live state"`
}

// minGroupInterval is the shortest interval between two events about a group, and groupPollInterval the longest, if
// there are more runs to send.
const minGroupInterval, groupPollInterval = 200 * time.Millisecond, time.Second

func (s runGroupHandlers) follow(
	ctx context.Context, v *engine.View, in *followRunGroupInput,
) (*huma.StreamResponse, error) {
	g, err := s.loadGroup(ctx, v, in.key(), in.Group)
	if err != nil && in.AllowLiveOnly {
		g = newRunGroup(in.key(), in.Group)
		g.refresh(v)
		if len(g.runs) > 0 {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	var last api.RunCounts
	t := &watchStream{s: s.handlerDeps, kind: "run-groups", minInterval: minGroupInterval,
		maxInterval: groupPollInterval}
	t.poll = func(v *engine.View) watchEvent {
		g.refresh(v)
		g.resolveExpired(ctx, v, s.History)
		state, more := g.report(v), false
		state.Ended, more = g.takeEnded()
		switch {
		case more:
			state.EndedAt = nil // clients treat an event with EndedAt as the last
		case state.EndedAt != nil:
			return watchEvent{event: "end", state: state, last: true}
		case state.Runs == last && len(state.Ended) == 0:
			return watchEvent{}
		}
		last = state.Runs
		return watchEvent{event: "progress", state: state}
	}
	return t.startAt(v), nil
}

func (s runGroupHandlers) cancel(
	ctx context.Context, in *JobPath, body *api.CancelRuns,
) (*opResponse[api.Written], error) {
	if body.Group == "" {
		return nil, invalidInput("body.group", nil, "is missing: name the group whose runs to cancel")
	}
	if err := checkReason(body.Reason); err != nil {
		return nil, err
	}
	return s.executeJobWrite(ctx, core.CancelRuns{Job: in.key(), Group: body.Group, Reason: body.Reason})
}
