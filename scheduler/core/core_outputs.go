package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Ready is the outcome of a Step, to be handled in this order: persist Writes and Events atomically; perform Calls;
// send Replies and GateQueries; step again at Wake.
type Ready struct {
	Writes      []Write
	Events      []*record.Event
	Calls       []Call
	Replies     []Reply
	GateQueries []GateQuery
	// Upstreams are requests to load balancers, to be sent like GateQueries.
	Upstreams []ChangeUpstreams
	// Preflights are checks of other systems, to be sent likewise.
	Preflights []Preflight
	// Finished has the last versions of records that ended and are deleted in this step,
	// for histories.
	Finished []Record
	// Started has the tasks that have completed their startup in this step, for metrics.
	Started []*record.Task
	// Step is the number of this step, which Histories refers to.
	Step uint64
	Wake int64 // Unix ms; 0: only with inputs
	// Instant is the next cron instant, Unix ms by the wall clock; 0 if there is none. Wake is
	// no later, unless a wall clock that was behind catches up.
	Instant int64
	// Reload means that this Core must not step again: once the step is durable, load a new one.
	Reload bool
}

// Empty reports whether there is nothing to write or to do.
func (r *Ready) Empty() bool {
	requests := len(r.GateQueries) + len(r.Upstreams) + len(r.Preflights)
	return len(r.Writes)+len(r.Events)+len(r.Calls)+len(r.Replies)+requests == 0
}

// GateQuery queries a gate on whether a deploy may continue. The result is one GateResponse; a lost query is resent.
type GateQuery struct {
	URL      string
	Step     uint32
	Question api.GateQuestion
}

// Call is an effect on Mesos.
type Call interface{ isCall() }

// Subscribe opens the event stream. FrameworkID is "" the first time.
type Subscribe struct {
	FrameworkID string
	Suppressed  bool     // of the scheduler's own role
	Roles       []string // further ones, which start suppressed
	// ListAfter is how long after SUBSCRIBED to list the agents, in ms, unless ListAgents comes first.
	ListAfter int64
}

// UpdateRoles changes the further roles of the subscription. The response is one RolesUpdated, unless that ends first.
type UpdateRoles struct {
	Roles        []string
	Unsuppressed []string // all others are suppressed; "" is the scheduler's own
}

// Accept launches tasks on one agent, using all of Offers. Mesos may re-offer the rest immediately.
type Accept struct {
	Agent      string
	Offers     []string
	Operations []VolumeOperation // in order, before the launches
	Launches   []Launch
}

// Accepted is the response to an Accept call; Err is "" for 202. After an error the call may still have reached Mesos,
// which only reconciliation can determine.
type Accepted struct {
	Tasks   []string
	Volumes []string // the ID of each operation's volume
	Err     string
}

// Response returns the input that reports the call's outcome.
func (a Accept) Response(err string) Accepted {
	r := Accepted{Tasks: make([]string, len(a.Launches)), Err: err}
	for i := range a.Launches {
		r.Tasks[i] = a.Launches[i].Task
	}
	for i := range a.Operations {
		r.Volumes = append(r.Volumes, a.Operations[i].Label.ID)
	}
	return r
}

// Launch is a task to launch.
type Launch struct {
	Task  string
	Name  string // team/stage/name/instance, as shown by Mesos
	Needs placement.Amounts
	Ports []uint32
	// Executor may run other tasks later. If it has run one before, it has an Info. nil means an executor
	// for this task only.
	Executor *placement.Executor
	// Program is the path of the agent's copy of the executor, "" to download it.
	Program string
	// Spec is that of its deploy. Tasks with an image run in a container.
	Spec *api.Spec
	// Image has the settings of the spec's images; nil without any.
	Image *api.ImageConfig
	// Volumes go to the executor, so that Mesos offers them again only after the container has ended. The task's and
	// the executor's other resources, apart from ports, come from the reservations of these volumes, in this order.
	Volumes []api.AttachedVolume
	// Docker selects the Docker containerizer.
	Docker bool
	// PullOnly makes the container fail to start once the agent has its image; see PullImage.
	PullOnly bool
	// Definition is the JSON of an api.Definition.
	Definition []byte
	// Key goes into the definition after being signed with the secrets key; "" if the task needs no secrets.
	Key string
	// ShutdownGrace is how long the executor may take to stop, in ms.
	ShutdownGrace int64
}

// Decline returns offers, and refuses the same resources for RefuseSeconds.
type Decline struct {
	Offers        []string
	RefuseSeconds float64
}

// RespondInverse accepts or declines inverse offers, according to whether their agents will be empty when maintenance
// begins. Mesos repeats them after RefuseSeconds.
type RespondInverse struct {
	Offers        []string
	Accept        bool
	RefuseSeconds float64
}

// Kill kills a task.
type Kill struct{ Task, Agent string }

// ForceKill ends a task, with its hooks and uploads, within Grace (ms).
type ForceKill struct {
	Task, Agent string
	Grace       int64
}

// Dismiss shuts down an executor that has no task.
type Dismiss placement.Dismissed

// Acknowledge acknowledges a status update.
type Acknowledge struct {
	Task, Agent string
	UUID        []byte
}

// Reconcile queries the state of some tasks, or of all that Mesos knows if Tasks is empty.
type Reconcile struct{ Tasks []TaskAgent }

// TaskAgent names a task and where it runs.
type TaskAgent struct{ Task, Agent string }

// Suppress stops the offers in a role, which is "" for the scheduler's own.
type Suppress struct{ Role string }

// Revive requests offers in a role, including declined ones.
type Revive struct{ Role string }

// ListAgents requests ListingAgents and Agents soon.
type ListAgents struct{}

func (Subscribe) isCall()      {}
func (UpdateRoles) isCall()    {}
func (Accept) isCall()         {}
func (Decline) isCall()        {}
func (RespondInverse) isCall() {}
func (Kill) isCall()           {}
func (ForceKill) isCall()      {}
func (Dismiss) isCall()        {}
func (Acknowledge) isCall()    {}
func (Reconcile) isCall()      {}
func (Suppress) isCall()       {}
func (ListAgents) isCall()     {}
func (Revive) isCall()         {}

// Result is the response to a Request that succeeded. Fields that do not apply are empty.
type Result struct {
	Job      string     `json:"job,omitempty"`
	Revision uint64     `json:"revision,omitempty"`
	Deploy   uint32     `json:"deploy,omitempty"`
	Created  bool       `json:"created,omitempty"`
	Changed  bool       `json:"changed,omitempty"`
	Began    bool       `json:"began,omitempty"` // this request started Deploy
	Runs     []string   `json:"runs,omitempty"`
	Task     string     `json:"task,omitempty"`
	Warnings []string   `json:"warnings,omitempty"`
	Group    string     `json:"group,omitempty"`
	Webhook  string     `json:"webhook,omitempty"`
	Count    int        `json:"count,omitempty"`   // how many were changed
	Token    string     `json:"token,omitempty"`   // its id
	Skipped  []string   `json:"skipped,omitempty"` // webhooks that have changed in the meantime
	Moves    []api.Move `json:"moves,omitempty"`
	Instants []int64    `json:"instants,omitempty"` // the ends of a backfill's intervals, Unix seconds
	// Scaling is the number of the record.Scaling that has the outcome; nil if Deploy has it.
	Scaling *uint64 `json:"scaling,omitempty"`
	// How many intervals a backfill has left out.
	Complete   int `json:"complete,omitempty"`
	Unfinished int `json:"unfinished,omitempty"`
	// Awaited is the key of a record that exists until all Runs do; "" if they were created with the request.
	Awaited string `json:"awaited,omitempty"`
	// Cancelling is the group of Job whose runs later steps continue to cancel; "" if that is done.
	Cancelling string `json:"cancelling,omitempty"`
	// Staged is the result of StageInputs.
	Staged []uint64 `json:"-"`
	// Planned is the result of PlanJobs.
	Planned *Planned `json:"-"`
	// Repeated means that this is the stored response to an earlier request with the same key.
	Repeated bool `json:"-"`
}

// ErrorKind classifies the failure of a Request.
type ErrorKind uint8

// The kinds of errors.
const (
	NotFound    ErrorKind = iota + 1
	Conflict              // with the current state
	Invalid               // the input is invalid
	Stale                 // If-Match did not match
	Mismatch              // the idempotency key belongs to another request
	Quarantined           // the request concerns something that is quarantined
	Superseded            // a delayed write has been overtaken by a later submission
)

// Error is the response to a Request that failed and so changed nothing.
type Error struct {
	Kind   ErrorKind
	Detail string
	Fields []api.ProblemField
	// Deploy is the number of a deploy in progress that conflicts, 0 if there is none.
	Deploy uint32
}

// Reply is the response to a Request.
type Reply struct {
	To     uint64
	Result Result
	Err    *Error
}

// Write puts a record, or deletes it if Record is nil.
type Write struct {
	Key    string
	Record Record
}

// Record is a message of package record.
type Record = record.Message

func (e *Error) Error() string { return e.Detail }
