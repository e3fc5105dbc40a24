package core

import "github.com/perigee-sched/perigee/scheduler/record"

// ReportAPIURLs records which tasks may have lost their way to the API. A process keeps the PERIGEE_API that it has
// started with, so only a new task helps. It comes from the scheduler itself.
type ReportAPIURLs struct{ Changes []APIURLChange }

// APIURLChange replaces the fields ApiUrls and LostApiUrl of a task.
type APIURLChange struct {
	Task string
	URLs []string
	Lost string
}

func (op ReportAPIURLs) cost() int              { return max(len(op.Changes), 1) }
func (ReportAPIURLs) subject(*requests) subject { return subject{} }

func (op ReportAPIURLs) apply(rq *requests) (Result, *Error) {
	for _, c := range op.Changes {
		if t := rq.taskByID[c.Task]; t != nil && t.live() {
			rec := rq.editTask(t)
			rec.ApiUrls, rec.LostApiUrl = c.URLs, record.Optional(c.Lost)
		}
	}
	return Result{}, nil
}
