package api

import "time"

// WorkflowRun is a run of a workflow, with its tasks.
type WorkflowRun struct {
	Run
	// Tasks of the workflow, each after those that it needs. Empty if it is no longer known what they did.
	Tasks []TaskProgress `json:"tasks"`
}

// DueAt returns the start of the run's interval, or else when somebody started it. Grids have their runs in this order.
func (r *WorkflowRun) DueAt() time.Time {
	if r.Interval != nil {
		return r.Interval.Start
	}
	return r.CreatedAt
}

// TaskProgress is how far a task of a workflow is in one of its runs.
type TaskProgress struct {
	Name  string   `json:"name"`            // name of the task
	Job   string   `json:"job"`             // job that the task runs, as team/stage/name
	Needs []string `json:"needs,omitempty"` // tasks that come before it
	When  When     `json:"when,omitempty"`  // how these must have ended
	// State of the task: waiting, running, succeeded, failed, cancelled or skipped.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // why the task is in its state, for people
	// ID of the task's run of the job; of several, the one that matters most: the first that failed, or else the last.
	Run   string     `json:"run,omitempty"`
	Items *RunCounts `json:"items,omitempty"` // runs of a task with several items
	// When the tasks before it had ended. Until it was queued, it waited for a pool, a limit or the end of a pause.
	ReadyAt   *time.Time `json:"ready_at,omitempty"`
	QueuedAt  *time.Time `json:"queued_at,omitempty"`  // when its first run was requested
	StartedAt *time.Time `json:"started_at,omitempty"` // when its first run started
	EndedAt   *time.Time `json:"ended_at,omitempty"`   // when its last run ended
	// ID of the workflow's run in which the task ended, if this one repeats only others.
	Earlier  string            `json:"earlier,omitempty"`
	MarkedBy string            `json:"marked_by,omitempty"` // who has marked the task as succeeded
	Values   map[string]string `json:"values,omitempty"`    // what the task wrote for later ones; absent in lists of runs
}

// RunInterval is the time that a run of a workflow covers.
type RunInterval struct {
	Start time.Time `json:"start"` // end of the interval before
	End   time.Time `json:"end"`   // when the run was due
}

// RunPart says which task of a workflow a run belongs to.
type RunPart struct {
	Workflow string `json:"workflow"`       // the workflow, as team/stage/name
	Run      string `json:"run"`            // ID of the workflow's run
	Task     string `json:"task"`           // name of the task
	Item     int    `json:"item,omitempty"` // number of the task's item, from 1; absent without items
}

// Backfill is a request for runs of a workflow in a range of time.
type Backfill struct {
	From time.Time `json:"from"` // start of the first interval
	To   time.Time `json:"to"`   // end of the last interval
	// How many of the runs are active at a time; 1 by default.
	Limit int  `json:"limit,omitempty"`
	Again bool `json:"again,omitempty"` // also cover intervals whose run has succeeded
	Plan  bool `json:"plan,omitempty"`  // only say which intervals would be covered
}

// Backfilled is the answer to a Backfill.
type Backfilled struct {
	Group     string        `json:"group,omitempty"` // group of the runs; absent if there are none
	Runs      []string      `json:"runs,omitempty"`  // IDs of the runs, in the order of the intervals
	Intervals []RunInterval `json:"intervals"`       // intervals that the runs cover
}

// Rerun is a request to repeat runs of a workflow, as far as they did not succeed.
type Rerun struct {
	Runs []string `json:"runs"` // IDs of the runs
	// Tasks to run again, with everything that comes after them; by default those that have not succeeded.
	From []string `json:"from,omitempty"`
	Plan bool     `json:"plan,omitempty"` // only say what would run
}

// Rerunning is what happens to a run that is repeated.
type Rerunning struct {
	Run   string   `json:"run"`             // ID of the run that is repeated
	New   string   `json:"new,omitempty"`   // ID of the run that repeats it; absent in a plan
	Tasks []string `json:"tasks"`           // tasks that run again
	Keeps []string `json:"keeps,omitempty"` // tasks that do not, because they have succeeded
}

// TaskValues is what a task of a workflow would have written for later ones.
type TaskValues struct {
	Values map[string]string `json:"values,omitempty"` // values by name
}

// Pool limits how many runs of workflows' tasks use something at a time.
type Pool struct {
	Name  string     `json:"name"`         // name of the pool, as team/name
	Slots int        `json:"slots"`        // how many runs may use it at a time
	Used  int        `json:"used"`         // how many use it now
	By    string     `json:"by,omitempty"` // who has set it
	At    *time.Time `json:"at,omitempty"` // when it was set
	// Stages whose workflows may use the pool; absent if it belongs to all stages.
	Stages *[]string `json:"stages,omitempty"`
}

// PoolRequest is the size of a pool, and its stages.
type PoolRequest struct {
	Slots int `json:"slots"` // how many runs may use the pool at a time
	// Stages whose workflows may use the pool. An empty list stands for all. By default, the pool keeps its stages.
	Stages *[]string `json:"stages,omitempty"`
}
