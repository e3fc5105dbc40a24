package httpapi

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// JobStats holds the statistics of a job for metrics.
type JobStats struct {
	Job         string
	Kind        api.Kind
	CreatedAt   int64 // Unix ms
	Wanted      int   // instances that should serve; 0 for a paused service
	Tasks       api.Counts
	Production  bool
	Schedule    *cron.Schedule // nil if the job has none
	SucceededAt int64          // Unix ms; 0 if core has recorded no success
	Attention   []api.Attention
}

// JobStats yields the statistics of all jobs, by name. It recomputes them only for jobs that have changed.
func (s *handlerDeps) JobStats(yield func(JobStats) bool) {
	v := s.Scheduler.View()
	v.Jobs("", func(r *record.Job) bool {
		if r.OneOff != "" {
			return true
		}
		f := s.finder.FactsOf(v, r)
		out := JobStats{Job: r.Key, Kind: f.Kind, CreatedAt: r.CreatedAt, Tasks: f.Tasks.Counts,
			Wanted: attention.WantedInstances(r, f), Production: s.isProduction(r.Key),
			Schedule: f.Schedule, SucceededAt: r.Results.GetSucceededAt()}
		if r.Workflow == "" {
			out.Attention = s.finder.OfJob(v, r, f)
		}
		return yield(out)
	})
}

// RepositoryProblems yields the name of each Git repository with the number of its problems, for metrics.
func (s *handlerDeps) RepositoryProblems(yield func(string, int) bool) {
	if s.Repositories == nil {
		return
	}
	for _, r := range s.Repositories.List(s.Scheduler.View(), nil) {
		if !yield(r.Name, len(attention.OfRepositories([]api.Repository{r}))) {
			return
		}
	}
}
