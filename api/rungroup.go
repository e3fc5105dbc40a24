package api

import "time"

// RunGroup is the runs of a job that have the same group, such as the tests of a build. A run that was rerun with
// `rerun_of` no longer counts: its rerun does.
type RunGroup struct {
	Job       string    `json:"job"`        // job that the runs belong to, as team/stage/name
	Group     string    `json:"group"`      // name of the group
	Runs      RunCounts `json:"runs"`       // how many runs there are, by state
	CreatedAt time.Time `json:"created_at"` // when the first of the runs was requested
	// When the last run ended; absent while any run is unfinished.
	EndedAt *time.Time `json:"ended_at,omitempty"`
	// Runs that failed and were not rerun, by ID; at most 100, and only when a single group is requested.
	Failures []Run `json:"failures,omitempty"`
	// True when `failures` or a stream's `ended` lack details of runs, because those have left the live state and
	// history cannot supply them. The counts are complete, except in a list's entries for groups from before an upgrade
	// from 7f30900c.
	LiveOnly bool `json:"live_only,omitempty"`
	// Runs that have ended since the previous event, in the order in which they ended; only in a stream.
	Ended []Run `json:"ended,omitempty"`
	// Operations that the caller may perform on the group now; only when a single group is read.
	Actions Actions `json:"actions,omitempty"`
}

// RunCounts are numbers of runs.
type RunCounts struct {
	Total     int `json:"total"`     // all runs
	Waiting   int `json:"waiting"`   // runs without a running task
	Running   int `json:"running"`   // runs whose task runs
	Succeeded int `json:"succeeded"` // runs that succeeded
	Failed    int `json:"failed"`    // runs that failed
	Cancelled int `json:"cancelled"` // runs that were cancelled
}

// Finished returns how many runs have ended.
func (c RunCounts) Finished() int { return c.Succeeded + c.Failed + c.Cancelled }

// CancelRuns is a request to cancel all unfinished runs of a group.
type CancelRuns struct {
	Group  string `json:"group"`            // name of the group
	Reason string `json:"reason,omitempty"` // why, for people
}

// RerunGroup is a request to repeat the runs of a group that failed or were cancelled, and have no rerun.
type RerunGroup struct {
	Group string `json:"group"` // name of the group
	// Number of the deploy that the reruns are pinned to; by default the newest, or the one that a run was pinned to.
	Deploy    uint32        `json:"deploy,omitempty"`
	Resources *RunResources `json:"resources,omitempty"` // resources of the reruns, in place of those of the runs
	// For a workflow: what the reruns do with results that they need, and that a cleanup task may have deleted.
	AfterCleanup AfterCleanup `json:"after_cleanup,omitempty"`
	// Also repeats the runs whose commands succeeded, but whose outputs were lost.
	LostOutputs bool `json:"lost_outputs,omitempty"`
	Plan        bool `json:"plan,omitempty"` // only checks which runs would be repeated, and starts none
}

// GroupRerun is the response to a RerunGroup.
type GroupRerun struct {
	Runs    []string `json:"runs"`              // IDs of the reruns that were started
	Planned []string `json:"planned,omitempty"` // IDs of the runs that would be repeated; only for a plan
	// How many runs were left out because their outputs were lost, and `lost_outputs` was not set.
	OutputsLost int `json:"outputs_lost,omitempty"`
	// How many runs of a workflow were left out because a run outside the group has done their work again.
	Superseded int `json:"superseded,omitempty"`
	// How many runs cannot be repeated, because they are no longer kept. They still count in the group.
	Expired  int      `json:"expired,omitempty"`
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
}
