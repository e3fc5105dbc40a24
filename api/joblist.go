package api

import "time"

// JobOrder is the order of a list of jobs. Jobs that are equal in it are in the order of their names.
type JobOrder string

// The orders of a list of jobs.
const (
	OrderName    JobOrder = "name"     // by team, stage and name
	OrderHealth  JobOrder = "health"   // the most severe condition first
	OrderDeploy  JobOrder = "deploy"   // the job with the newest deploy first
	OrderLastRun JobOrder = "last_run" // the job whose run ended last first
)

// MaxRecentRuns is how many runs RecentRuns has at most.
const MaxRecentRuns = 10

// RecentRuns are the newest runs of a cron job, batch job or workflow, also those that only history still has.
type RecentRuns struct {
	Runs []RecentRun `json:"runs"` // newest first; at most 10
	// When a run or run group last succeeded, failed, was missed or was cancelled; absent before the first.
	LastEndedAt *time.Time `json:"last_ended_at,omitempty"`
	// True when history could not be read in time, so that `runs` may lack some.
	Incomplete bool `json:"incomplete,omitempty"`
}

// RecentRun is a run in brief.
type RecentRun struct {
	ID        string       `json:"id"`                   // ID of the run
	State     string       `json:"state"`                // state of the run
	CreatedAt time.Time    `json:"created_at"`           // when the run was requested or became due
	StartedAt *time.Time   `json:"started_at,omitempty"` // when the run's first task was launched
	EndedAt   *time.Time   `json:"ended_at,omitempty"`   // when the run ended; absent until then
	Interval  *RunInterval `json:"interval,omitempty"`   // time that a workflow's run covers
}
