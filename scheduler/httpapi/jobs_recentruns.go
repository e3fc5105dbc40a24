package httpapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// recentRunsTimeout is how long a page of jobs waits for history, for all its jobs together.
const recentRunsTimeout = time.Second

// addRecentRuns sets the recent runs of the jobs that have runs.
func (s *handlerDeps) addRecentRuns(ctx context.Context, v *engine.View, jobs []api.Job) {
	ctx, cancel := context.WithTimeout(ctx, recentRunsTimeout)
	defer cancel()
	for i, j := range jobs {
		if j.Kind != api.KindService {
			jobs[i].RecentRuns = s.recentRuns(ctx, v, v.Job(j.Job))
		}
	}
}

func (s *handlerDeps) recentRuns(ctx context.Context, v *engine.View, job *record.Job) *api.RecentRuns {
	out := &api.RecentRuns{Runs: []api.RecentRun{}, LastEndedAt: record.OptionalTime(lastRunEnd(job))}
	v.RunsDescending(job.Key, "", func(r *record.Run) bool {
		state, _ := s.runState(v, r)
		out.Runs = append(out.Runs, recentRunOf(r, state))
		return len(out.Runs) < api.MaxRecentRuns
	})
	if len(out.Runs) == api.MaxRecentRuns || s.History == nil {
		return out
	}
	// An earlier job of the same name may have runs in history too.
	filter := api.HistoryFilter{Job: job.Key, From: millis(job.CreatedAt), Limit: api.MaxRecentRuns}
	past, _, err := s.History.Runs(ctx, filter)
	out.Incomplete = err != nil
	for _, r := range past {
		if v.Run(r.Job, r.Id) == nil {
			out.Runs = append(out.Runs, recentRunOf(r, enumName(runStates, int32(r.State))))
		}
	}
	slices.SortFunc(out.Runs, func(a, b api.RecentRun) int { return cmp.Compare(b.ID, a.ID) })
	out.Runs = out.Runs[:min(len(out.Runs), api.MaxRecentRuns)]
	return out
}

func recentRunOf(r *record.Run, state string) api.RecentRun {
	return api.RecentRun{ID: r.Id, State: state, CreatedAt: millis(r.CreatedAt), Interval: intervalOf(r),
		StartedAt: record.OptionalTime(r.StartedAt), EndedAt: record.OptionalTime(r.EndedAt)}
}

// lastRunEnd returns when the newest result of a job's runs was recorded, or 0 before the first.
func lastRunEnd(r *record.Job) int64 {
	at := r.Results.GetLast().GetEndedAt()
	for _, set := range r.Results.GetFailures() {
		at = max(at, set.FailedAt)
	}
	return at
}
