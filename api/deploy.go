package api

import "time"

// DeployState is where a deploy is.
type DeployState string

// The states of a deploy. Those from DeploySucceeded on are final, but for a
// blue-green deploy, which may be rolled back while its old set is kept.
const (
	DeployInProgress  DeployState = "in_progress"  // moves instances to the new spec, or waits to
	DeployRollingBack DeployState = "rolling_back" // returns instances to the earlier spec
	DeploySucceeded   DeployState = "succeeded"    // all instances run the new spec
	DeployFailed      DeployState = "failed"       // instances stay on the spec that they run
	DeployRolledBack  DeployState = "rolled_back"  // failed, and instances are back on the earlier spec
	DeployCancelled   DeployState = "cancelled"    // cancelled by a user, and instances are back on the earlier spec
	DeploySuperseded  DeployState = "superseded"   // replaced by a later deploy
)

// Over reports whether the state is final.
func (s DeployState) Over() bool { return s != DeployInProgress && s != DeployRollingBack }

// DeployKind says what a deploy is for.
type DeployKind string

// The kinds of deploys.
const (
	DeployOfSpec     DeployKind = "deploy"   // a new spec
	DeployInPlace    DeployKind = "in_place" // a new spec that changes nothing for running tasks
	DeployOfRollback DeployKind = "rollback" // the spec of an earlier deploy
	DeployOfBounce   DeployKind = "bounce"   // the same spec; every task is replaced
)

// Deploy is one attempt to move a job to a new spec.
type Deploy struct {
	Job     string            `json:"job"`               // job that is deployed, as team/stage/name
	Number  uint32            `json:"number"`            // number of the deploy; each job counts its own from 1
	Kind    DeployKind        `json:"kind"`              // what the deploy is for
	State   DeployState       `json:"state"`             // how far the deploy is
	Reason  string            `json:"reason,omitempty"`  // why the deploy is in its state, for people
	From    uint32            `json:"from,omitempty"`    // number of the deploy that was current before
	Of      uint32            `json:"of,omitempty"`      // number of the deploy whose spec a rollback or bounce uses
	Digest  string            `json:"digest"`            // SHA-256 of the canonical spec
	Author  string            `json:"author,omitempty"`  // who started the deploy
	Message string            `json:"message,omitempty"` // the author's message, for people
	Links   map[string]string `json:"links,omitempty"`   // links by name, such as commit, build and diff
	Group   string            `json:"group,omitempty"`   // ID of the deploy group that the deploy belongs to
	// Who has signed what the deploy runs, if signatures are verified.
	Signatures []Signature `json:"signatures,omitempty"`
	CreatedAt  time.Time   `json:"created_at"`         // when the deploy was requested
	EndedAt    *time.Time  `json:"ended_at,omitempty"` // when the deploy ended; absent while it is in progress
	Updated    int         `json:"updated"`            // how many instances run the new spec and are ready
	Instances  int         `json:"instances"`          // how many instances the service should have
	// The spec that is deployed; only in answers about a single deploy.
	Spec    *Spec    `json:"spec,omitempty"`
	Rollout *Rollout `json:"rollout,omitempty"` // progress in detail; absent when the deploy has ended
	// True when the deploy comes from history and has left the live state.
	Archived bool `json:"archived,omitempty"`
}

// RolloutPhase says what a deploy in progress does.
type RolloutPhase string

// The phases of a step.
const (
	PhaseMoving    RolloutPhase = "moving"    // waits until the step's instances are ready
	PhaseBaking    RolloutPhase = "baking"    // instances have to keep serving for a while
	PhaseGate      RolloutPhase = "gate"      // asks an external service
	PhasePromotion RolloutPhase = "promotion" // waits for a user to promote the deploy
	PhaseKeeping   RolloutPhase = "keeping"   // a blue-green deploy succeeded, and its old set still runs
	PhaseReturning RolloutPhase = "returning" // instances return to the earlier spec
)

// Hold is why a deploy does not continue.
type Hold string

// The holds.
const (
	HeldByJob   Hold = "job"   // the job was paused during the deploy
	HeldAtFirst Hold = "first" // the job was paused before: the deploy begins when the job is resumed
	HeldByPause Hold = "pause" // the deploy itself was paused, see `pause`
	HeldByPulse Hold = "pulse" // nobody confirmed in time that the deploy may continue
)

// Rollout is how far a deploy is.
type Rollout struct {
	Phase    RolloutPhase `json:"phase"`               // what the deploy is doing
	Strategy Strategy     `json:"strategy"`            // how the deploy moves instances to the new spec
	Step     int          `json:"step"`                // number of the current step, from 1
	Steps    int          `json:"steps"`               // how many steps the deploy has
	StepName string       `json:"step_name,omitempty"` // name of the current canary step
	// How many instances have moved when the current step is complete.
	Target int    `json:"target"`
	Waits  string `json:"waits,omitempty"` // what the deploy waits for, in one line
	// Why the deploy does not continue; absent while it does. Its `deadline` is suspended
	// meanwhile.
	Held   Hold   `json:"held,omitempty"`
	Paused bool   `json:"paused,omitempty"` // true while the deploy is paused
	Pause  string `json:"pause,omitempty"`  // who paused the deploy, and why
	// Why the deploy failed, if `update.on_failure` is `pause`: it waits until a user resumes
	// it or rolls it back.
	Failed string `json:"failed,omitempty"`
	// Number of the deploy that instances return to on a rollback; absent when there is
	// none.
	Back  uint32 `json:"back,omitempty"`
	Cause string `json:"cause,omitempty"` // why instances return to the earlier deploy
	// When the deploy fails unless another instance becomes ready; absent while none has to.
	Deadline *time.Time `json:"deadline,omitempty"`
	// When the current bake ends, or when the old set of a blue-green deploy is stopped.
	Until      *time.Time         `json:"until,omitempty"`
	PulseUntil *time.Time         `json:"pulse_until,omitempty"` // when the deploy holds unless another pulse arrives
	Progress   []InstanceProgress `json:"progress,omitempty"`    // progress of each instance
}

// InstanceProgress is one instance during a deploy.
type InstanceProgress struct {
	Instance int `json:"instance"` // number of the instance, from 0
	// True when the instance runs the new spec, or will in this step.
	Moved    bool   `json:"moved"`
	Deploy   uint32 `json:"deploy,omitempty"`   // number of the deploy that the newest task belongs to
	Task     string `json:"task,omitempty"`     // ID of the newest task
	State    string `json:"state,omitempty"`    // state of the newest task
	Ready    bool   `json:"ready"`              // true when the newest task serves
	Host     string `json:"host,omitempty"`     // host that the newest task runs on
	Old      string `json:"old,omitempty"`      // ID of the old task that still serves or is being stopped
	Failures int    `json:"failures,omitempty"` // how many tasks of the instance failed in this deploy
	Message  string `json:"message,omitempty"`  // what the last failure said
}

// DeployRequest is a request to deploy a job.
type DeployRequest struct {
	Spec *Spec `json:"spec"` // the spec to deploy; its `job` may be left out
	DeployNotes
	Replace bool `json:"replace,omitempty"` // supersede a deploy in progress instead of being refused
	// Resume a paused job with this deploy; if the deploy fails, the job is paused again.
	Resume bool `json:"resume,omitempty"`
}

// DeployNotes are what is kept with a deploy for people.
type DeployNotes struct {
	Author  string            `json:"author,omitempty"`  // who deploys; by default the caller
	Message string            `json:"message,omitempty"` // message for people, such as a commit's subject
	Links   map[string]string `json:"links,omitempty"`   // URLs by name, such as commit, build and diff; http or https
}

// RollbackRequest is a request to deploy the spec of an earlier deploy. Without `to`, a
// deploy in progress is undone, and so is a blue-green deploy whose old set still runs.
type RollbackRequest struct {
	// Number of the deploy to return to; by default the last that succeeded before the
	// current one.
	To uint32 `json:"to,omitempty"`
	DeployNotes
	Replace   bool `json:"replace,omitempty"`   // supersede a deploy in progress instead of being refused
	Unchecked bool `json:"unchecked,omitempty"` // do not check first that the artifacts still exist
}

// BounceRequest is a request to replace all tasks of a service.
type BounceRequest struct {
	Incremental bool `json:"incremental,omitempty"` // replace one instance after the other instead of all at once
	DeployNotes
}

// PromoteRequest is a request to let a deploy continue.
type PromoteRequest struct {
	Full bool `json:"full,omitempty"` // skip all remaining steps and move every instance
}

// DeployGroup is a deploy of several jobs, one after the other: each begins when the one
// before has succeeded. If one fails, those before it are rolled back, in reverse order.
type DeployGroup struct {
	ID        string             `json:"id"`                 // ID of the deploy group
	State     DeployState        `json:"state"`              // how far the group is
	Reason    string             `json:"reason,omitempty"`   // why the group is in its state, for people
	Members   []DeployGroupEntry `json:"members"`            // jobs of the group, in the order in which they are deployed
	Author    string             `json:"author,omitempty"`   // who started the group
	Message   string             `json:"message,omitempty"`  // the author's message, for people
	Links     map[string]string  `json:"links,omitempty"`    // links by name, such as commit, build and diff
	CreatedAt time.Time          `json:"created_at"`         // when the group was requested
	EndedAt   *time.Time         `json:"ended_at,omitempty"` // when the group ended; absent while it is in progress
}

// DeployGroupEntry is one job of a group.
type DeployGroupEntry struct {
	Job      string      `json:"job"`                // job to deploy, as team/stage/name
	Deploy   uint32      `json:"deploy,omitempty"`   // number of the job's deploy; absent until it begins
	State    DeployState `json:"state,omitempty"`    // state of the job's deploy; absent until it begins
	Rollback uint32      `json:"rollback,omitempty"` // number of the deploy that rolled the job back
	Reason   string      `json:"reason,omitempty"`   // why the job's deploy is in its state, for people
}

// DeployGroupRequest is a request to deploy several jobs: at most 50, none of them
// twice.
type DeployGroupRequest struct {
	Specs []Spec `json:"specs"` // specs to deploy, in order
	DeployNotes
	Replace bool `json:"replace,omitempty"` // supersede deploys in progress instead of being refused
}

// MaxGroup is how many jobs one group may have.
const MaxGroup = 50

// TimedAction is a change that is reverted automatically.
type TimedAction struct {
	Action TimedKind `json:"action"`       // what was changed for a time
	Until  time.Time `json:"until"`        // when the change is reverted
	Revert string    `json:"revert"`       // what happens then, for people: "scale to 3"
	By     string    `json:"by,omitempty"` // who requested the change
}

// TimedKind is what a timed action does.
type TimedKind string

// The timed actions.
const (
	TimedScale      TimedKind = "scale"       // the number of instances
	TimedPause      TimedKind = "pause"       // the job is paused
	TimedSkipHealth TimedKind = "skip-health" // health checks are ignored
)

// Endpoint is an instance that serves.
type Endpoint struct {
	Instance int               `json:"instance"`        // number of the instance, from 0
	Task     string            `json:"task"`            // ID of the task that serves
	Deploy   uint32            `json:"deploy"`          // number of the deploy whose spec the task runs
	Host     string            `json:"host"`            // host that the task runs on
	Ports    map[string]uint32 `json:"ports,omitempty"` // ports on the host, by their names in the spec
	ReadyAt  time.Time         `json:"ready_at"`        // when the task began to serve
}

// Endpoints are the instances of a job that serve, in order.
type Endpoints struct {
	Job       string     `json:"job"`       // job that serves, as team/stage/name
	Index     uint64     `json:"index"`     // index of the journal entry that the list reflects
	Endpoints []Endpoint `json:"endpoints"` // instances that serve
}

// Plan is what deploying a spec would do. Asking for it changes nothing.
type Plan struct {
	Job     string       `json:"job"`               // job that the spec is for, as team/stage/name
	Action  PlanAction   `json:"action"`            // what deploying the spec would do
	From    uint32       `json:"from,omitempty"`    // number of the deploy that the spec is compared with
	Changes []SpecChange `json:"changes,omitempty"` // fields of the spec that would change
	Digest  string       `json:"digest,omitempty"`  // SHA-256 of the canonical spec, with its images pinned
	// Instances whose tasks would be replaced, batch by batch, in order.
	Restarts []PlanBatch `json:"restarts,omitempty"`
	Starts   int         `json:"starts"`             // how many instances would be added
	Stops    int         `json:"stops"`              // how many instances would be removed
	Fit      PlanFit     `json:"fit"`                // whether the cluster has room for the spec now
	Warnings []string    `json:"warnings,omitempty"` // what is valid but may be a mistake
	Memory   *PlanMemory `json:"memory,omitempty"`   // how much memory runs would get now; only with auto_memory
	// Why the deploy would be refused now; absent when it would not.
	Blocked string `json:"blocked,omitempty"`
	// Whether only a hold or another deploy in progress blocks the deploy, so that it can succeed later.
	Temporary bool `json:"temporary,omitempty"`
	// The error that the deploy would get, with all problems; only with blocked.
	Problem *Problem `json:"problem,omitempty"`
}

// GroupPlan is what deploying several jobs together would do.
type GroupPlan struct {
	Plans []Plan `json:"plans"` // plans of the jobs, in the order of the request
}

// PlanAction is what a spec would do.
type PlanAction string

// The actions of a plan.
const (
	PlanCreate  PlanAction = "create"   // create the job
	PlanDeploy  PlanAction = "deploy"   // begin a deploy
	PlanScale   PlanAction = "scale"    // change the number of instances, without a deploy
	PlanInPlace PlanAction = "in_place" // begin a deploy that replaces no tasks
	PlanNone    PlanAction = "none"     // change nothing
)

// SpecChange is one field that differs.
type SpecChange struct {
	Field   string `json:"field"`         // path of the field: resources.memory
	Old     any    `json:"old,omitempty"` // old value; absent when the field was not set
	New     any    `json:"new,omitempty"` // new value; absent when the field is no longer set
	Restart bool   `json:"restart"`       // true when tasks have to be replaced for the change
	// True when a secret is left out of the values, so that they may look the same.
	Hidden bool `json:"hidden,omitempty"`
}

// PlanBatch is a group of instances that are replaced together.
type PlanBatch struct {
	Step      string `json:"step,omitempty"` // name of the canary step that the batch belongs to
	Instances []int  `json:"instances"`      // numbers of the instances that move together
	// How long the instances must serve before the deploy continues.
	Bake string `json:"bake,omitempty"`
	// True when a user has to promote the deploy after this batch.
	Manual bool `json:"manual,omitempty"`
}

// PlanFit is whether the cluster has room.
type PlanFit struct {
	Fits    bool      `json:"fits"`              // true when everything fits now
	Needs   int       `json:"needs"`             // how many tasks need a place at the same time, at most
	Room    int       `json:"room"`              // how many of the tasks that need a place would get one now
	Agents  int       `json:"agents"`            // how many agents were considered
	Refused []Refusal `json:"refused,omitempty"` // why agents were ruled out
	// Numbers of the instances whose old task has to stop before the new one has a place.
	StopFirst []int  `json:"stop_first,omitempty"`
	Summary   string `json:"summary"` // the result in one line, for people
}

// PlanMemory is how much memory the runs of a job would get now, by what earlier runs used.
type PlanMemory struct {
	By    []string `json:"by,omitempty"`    // parameters that tell runs apart; absent when all are alike
	Known int      `json:"known"`           // for how many of their values there are earlier runs
	Least Bytes    `json:"least,omitempty"` // least that runs with earlier ones would get
	Most  Bytes    `json:"most,omitempty"`  // most that they would get
	First Bytes    `json:"first"`           // what runs without earlier ones would get
}
