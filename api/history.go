package api

import "time"

// HistoryFilter selects records from history. A record must match all fields that are not empty.
type HistoryFilter struct {
	// Job is a full name, a part of one, or a pattern such as web/prod/*. Team and Stage are names.
	Job, Team, Stage string
	// Agent is an agent's ID or host. States are any of failed and lost.
	Agent  string
	States []string
	// From and To select records that ended at or after From and began before To.
	From, To time.Time
	// Text contains words that must all occur in the failure of a task or run, or in the message or
	// reason of a deploy.
	Text string
	// Parameters of a run, by name.
	Parameters map[string]string
	// Actor requested the run, caused the event, or is the author of the deploy.
	Actor string
	// Run selects the tasks of one run, and requires Job to name a single job. Group is the group of a
	// run.
	Run, Group string
	// Types are patterns of event types, such as deploy.*. Task and Object select the subject of an event.
	Types        []string
	Task, Object string
	// Token and Operation select writes in the audit log.
	Token, Operation string
	// Secret selects the writes of secrets in the audit log, or their reads, by a part of the name.
	Secret string
	// Workflow selects the deploys of a workflow's task jobs, or with "none" the deploys of all other jobs.
	Workflow string
	// Limit is the maximum size of a page. Cursor is where the page starts; "" is the newest record.
	Limit  int
	Cursor string
	// Sees, if not nil, excludes jobs that the caller may not see. Audits does the same for audit log
	// events, which concern a job or a team. The server sets both; requests cannot.
	Sees   func(job string) bool
	Audits func(job, team string) bool
	// ActorPart and HostPart are like Actor and Agent, but a part of a name will do. No index serves ActorPart.
	ActorPart, HostPart string
}

// HistoryExtent is how complete a scheduler's history is.
type HistoryExtent struct {
	Incarnation string `json:"incarnation,omitempty"` // incarnation of the journal that the history follows
	// Index of the last journal entry that is completely in history.
	Through uint64   `json:"through"`
	Waiting int      `json:"waiting"`           // how many finished records and events are not in history yet
	Behind  Duration `json:"behind"`            // age of the oldest record or event that is not in history yet
	Problem string   `json:"problem,omitempty"` // why history cannot be written; absent when it can
	// Events that are missing from history, newest first, at most 20 gaps.
	Gaps []HistoryGap `json:"gaps,omitempty"`
}

// HistoryState is where a scheduler's history is stored, and how complete it is.
type HistoryState struct {
	HistoryExtent
	Kind   string `json:"kind"`   // database that stores the history
	Shared bool   `json:"shared"` // true when all schedulers share the history
	// Rows in the database, by kind; a row of events has up to 256 of them.
	Rows  map[string]int64 `json:"rows,omitempty"`
	Bytes int64            `json:"bytes,omitempty"` // approximate size of the rows in bytes
}

// HistoryPage is a page of history, newest first. It may have fewer items than requested, even none, and still not be
// the last: check `next`.
type HistoryPage[T any] struct {
	Items []T `json:"items"` // items of this page
	// Cursor of the next page, for `cursor`; absent on the last page.
	Next string `json:"next,omitempty"`
	// How complete the history is, with the gaps in the queried time range.
	History HistoryExtent `json:"history"`
}

// HistoryGap is a range of events that is missing from history. Tasks, runs and deploys that ended at that time may be
// missing too.
type HistoryGap struct {
	After   string `json:"after"`   // ID of the last event before the gap
	Through string `json:"through"` // ID of the last missing event
	// Time of the last event before the gap; absent when there is none.
	From *time.Time `json:"from,omitempty"`
	To   time.Time  `json:"to"` // when the gap was noticed
}
