package api

import (
	"fmt"
	"time"
)

// WorkflowRun is a run of a workflow, with its tasks.
type WorkflowRun struct {
	Run
	// Tasks of the workflow, in dependency order. Empty if their results are no longer known.
	Tasks []TaskProgress `json:"tasks"`
}

// DueAt returns the start of the run's interval, or else its creation time. Grids sort their runs by it.
func (r *WorkflowRun) DueAt() time.Time {
	if r.Interval != nil {
		return r.Interval.Start
	}
	return r.CreatedAt
}

// TaskProgress is the state of a workflow task in one workflow run.
type TaskProgress struct {
	Name   string   `json:"name"`             // name of the task
	Job    string   `json:"job"`              // job that the task runs, as team/stage/name
	Needs  []string `json:"needs,omitempty"`  // its upstream tasks
	When   When     `json:"when,omitempty"`   // how the upstream tasks must have ended
	Undoes []string `json:"undoes,omitempty"` // for a teardown, the tasks that it undoes
	// Only when one finished run is read: present if this teardown may have left resources behind.
	Repair *TeardownRepair `json:"repair,omitempty"`
	// State of the task: waiting, running, succeeded, failed, cancelled, skipped or upstream_failed.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // why the task is in its state, for people
	// ID of the task's child run; if there are several, the first that failed, or else the last.
	Run   string     `json:"run,omitempty"`
	Items *RunCounts `json:"items,omitempty"` // runs of a task with several items
	// The first three failed items of a mapped task, without their times and reasons.
	FailedItems []ItemProgress `json:"failed_items,omitempty"`
	// how many of the succeeded items a rerun has kept from earlier runs
	KeptItems int `json:"kept_items,omitempty"`
	// When its upstream tasks had ended. Until it was queued, it waited for a pool, a limit or the end of a pause.
	ReadyAt   *time.Time `json:"ready_at,omitempty"`
	QueuedAt  *time.Time `json:"queued_at,omitempty"`  // when its first run was requested
	StartedAt *time.Time `json:"started_at,omitempty"` // when its first run started
	EndedAt   *time.Time `json:"ended_at,omitempty"`   // when its last run ended
	// ID of the earlier workflow run in which the task ended, if this run reruns only other tasks.
	Earlier  string `json:"earlier,omitempty"`
	MarkedBy string `json:"marked_by,omitempty"` // who has marked the task as succeeded
	// values that the task wrote for downstream tasks; absent in lists of runs
	Values map[string]string `json:"values,omitempty"`
	// Operations that the caller may perform on the task now; only when a single run is read.
	Actions Actions `json:"actions,omitempty"`
}

// ItemProgress is the state of one item of a mapped task.
type ItemProgress struct {
	Number int    `json:"number"` // position in the task's list, from 1
	Name   string `json:"name"`   // the item as one line of at most 80 bytes, without secrets
	// State of the item: waiting, running, succeeded, failed or cancelled.
	State     string     `json:"state"`
	Reason    string     `json:"reason,omitempty"`     // why the item is in its state, for people
	Run       string     `json:"run,omitempty"`        // ID of the item's child run; absent if it has none in this run
	Earlier   string     `json:"earlier,omitempty"`    // ID of the workflow's run from which a rerun has kept the item
	StartedAt *time.Time `json:"started_at,omitempty"` // when its run started
	EndedAt   *time.Time `json:"ended_at,omitempty"`   // when its run ended
}

// TeardownRepair has the command lines that resolve an unsuccessful teardown. One that would be rejected is absent.
type TeardownRepair struct {
	Retry string `json:"retry,omitempty"` // runs the teardown again
	Mark  string `json:"mark,omitempty"`  // records that you have removed the resources by hand
}

// ItemLabel names an item of a mapped task for people: transform[apac].
func ItemLabel(task, item string) string { return task + "[" + item + "]" }

// RunInterval is the time that a run of a workflow covers.
type RunInterval struct {
	Start time.Time `json:"start"` // end of the previous interval
	End   time.Time `json:"end"`   // when the run was due
	// The run's date: the day on which the interval starts in its zone. Tasks get it as PARAM_DATE.
	Date string `json:"date,omitempty"`
	Zone string `json:"zone,omitempty"` // IANA time zone of the schedule; may be absent for runs of earlier versions
}

// Location returns the time zone of the interval, or UTC if that is not known.
func (i RunInterval) Location() *time.Location {
	zone, err := time.LoadLocation(i.Zone)
	if err != nil {
		return time.UTC
	}
	return zone
}

// Label formats the start of the interval in its zone: "2026-01-05 02:30 CET".
func (i RunInterval) Label() string { return i.Start.In(i.Location()).Format(i.layout() + " MST") }

// Describe formats the interval in its zone: "2026-01-05 02:30 to 2026-01-06 02:30 Europe/Berlin".
func (i RunInterval) Describe() string {
	zone := i.Location()
	return fmt.Sprintf("%s to %s %s", i.Start.In(zone).Format(i.layout()), i.End.In(zone).Format(i.layout()), zone)
}

func (i RunInterval) layout() string {
	if i.Start.Second() != 0 || i.End.Second() != 0 {
		return time.DateTime
	}
	return "2006-01-02 15:04"
}

// Gap is a range of a workflow's intervals that have neither a successful nor an unfinished run.
type Gap struct {
	RunInterval
	Command string `json:"command"` // command line that fills the gap
	// What you must do before the command is accepted, such as "resume the workflow"; usually absent.
	Prerequisite string `json:"prerequisite,omitempty"`
	// Only in a list of lost dates: those that no run gets, because this one interval spans a change of schedule.
	Lost *LostDates `json:"lost,omitempty"`
}

// LostDates are the dates that a change of schedule has left without a run.
type LostDates struct {
	Dates   []string `json:"dates"`   // in order, such as 2026-01-01
	Warning string   `json:"warning"` // explains the lost dates, for people
}

// RunPart identifies the workflow task that a child run belongs to.
type RunPart struct {
	Workflow string `json:"workflow"`            // the workflow, as team/stage/name
	Run      string `json:"run"`                 // ID of the workflow's run
	Task     string `json:"task"`                // name of the task
	Item     int    `json:"item,omitempty"`      // number of the task's item, from 1; absent without items
	ItemName string `json:"item_name,omitempty"` // the item as one line of at most 80 bytes, without secrets
}

// Label names the task, with its item if it has one: transform[apac].
func (p RunPart) Label() string {
	if p.Item == 0 {
		return p.Task
	}
	if p.ItemName == "" {
		return ItemLabel(p.Task, fmt.Sprint("#", p.Item))
	}
	return ItemLabel(p.Task, p.ItemName)
}

// Backfill is a request for runs of a workflow in a range of time.
type Backfill struct {
	From time.Time `json:"from"` // selects the intervals that start at or after this time
	To   time.Time `json:"to"`   // selects the intervals that start before this time
	// How many of the runs are active at a time; 1 by default.
	Limit       int  `json:"limit,omitempty"`
	Again       bool `json:"again,omitempty"`        // also cover intervals whose run has succeeded
	Plan        bool `json:"plan,omitempty"`         // only report which intervals would be covered
	IgnoreAfter bool `json:"ignore_after,omitempty"` // do not wait for the jobs in `after`
	// First give the dates that a change of schedule has lost in the range their own, incomplete intervals.
	Split bool `json:"split,omitempty"`
}

// Backfilled is the response to a Backfill.
type Backfilled struct {
	Group     string        `json:"group,omitempty"` // group of the runs; absent if there are none
	Runs      []string      `json:"runs,omitempty"`  // IDs of the runs, in the order of the intervals
	Intervals []RunInterval `json:"intervals"`       // intervals that the runs cover
	// how many intervals were skipped because their run has succeeded
	Complete   int `json:"complete,omitempty"`
	Unfinished int `json:"unfinished,omitempty"` // how many were skipped because they have an unfinished run
	// what else was left out or will not be waited for, for people
	Warnings []string `json:"warnings,omitempty"`
}

// Rerun is a request to rerun the unsuccessful tasks of workflow runs.
type Rerun struct {
	Runs []string `json:"runs"` // IDs of the runs
	// Tasks to rerun, with all their downstream tasks; by default those that have not succeeded.
	From        []string `json:"from,omitempty"`
	Plan        bool     `json:"plan,omitempty"`         // only report which tasks would run
	IgnoreAfter bool     `json:"ignore_after,omitempty"` // do not wait for the jobs in `after`
	// What to do with results that the rerun needs, and that a cleanup task may have deleted. By default the workflow's
	// own `after_cleanup` decides, and without that the request is rejected.
	AfterCleanup AfterCleanup `json:"after_cleanup,omitempty"`
}

// Rerunning is the plan for the rerun of one run.
type Rerunning struct {
	Run   string   `json:"run"`             // ID of the run that is rerun: the requested one, or its latest rerun
	New   string   `json:"new,omitempty"`   // ID of the new run; absent in a plan
	Tasks []string `json:"tasks"`           // tasks of the newest definition that run if nothing fails
	Keeps []string `json:"keeps,omitempty"` // tasks that are not rerun, because they have succeeded
	Skips []string `json:"skips,omitempty"` // tasks that are skipped if nothing fails
	// How many succeeded items are not rerun, by mapped task.
	KeptItems map[string]int `json:"kept_items,omitempty"`
	Interval  *RunInterval   `json:"interval,omitempty"` // time that the run covers
	// for people: what the new definition no longer does, such as a teardown that has failed
	Warnings []string `json:"warnings,omitempty"`
}

// TaskValues are the values that a workflow task would have written for downstream tasks.
type TaskValues struct {
	Values map[string]string `json:"values,omitempty"` // values by name
	// What to do with results that the mark's rerun needs, and that a cleanup task may have deleted. By default the
	// workflow's own `after_cleanup` decides, and without that the request is rejected.
	AfterCleanup AfterCleanup `json:"after_cleanup,omitempty"`
	Plan         bool         `json:"plan,omitempty"` // only return the mark's refusal or warnings, and change nothing
}

// Pool limits how many runs of workflow tasks use a shared resource concurrently.
type Pool struct {
	Name  string     `json:"name"`         // name of the pool, as team/name
	Slots int        `json:"slots"`        // how many runs may use it at a time
	Used  int        `json:"used"`         // how many use it now
	By    string     `json:"by,omitempty"` // who has set it
	At    *time.Time `json:"at,omitempty"` // when it was set
	// Stages whose workflows may use the pool; absent if it belongs to all stages.
	Stages *[]string `json:"stages,omitempty"`
	// The 100 oldest runs that hold a slot, of the jobs that the caller may see; absent if there are none.
	Holders *[]PoolHolder `json:"holders,omitempty"`
	// Operations that the caller may perform on the pool.
	Actions Actions `json:"actions,omitempty"`
}

// PoolHolder is a run that holds a slot of a pool.
type PoolHolder struct {
	Job       string    `json:"job"`        // job that the run belongs to, as team/stage/name
	Run       string    `json:"run"`        // ID of the run
	Part      RunPart   `json:"part"`       // workflow task that the run belongs to
	CreatedAt time.Time `json:"created_at"` // when the run got its first slot
}

// PoolRequest is the size of a pool, and its stages.
type PoolRequest struct {
	Slots int `json:"slots"` // how many runs may use the pool at a time
	// Stages whose workflows may use the pool. An empty list stands for all. By default, the pool keeps its stages.
	Stages *[]string `json:"stages,omitempty"`
}
