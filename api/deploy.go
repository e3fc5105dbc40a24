package api

import "time"

// DeployState is the state of a deploy.
type DeployState string

// The states of a deploy. DeploySucceeded and the states after it are final, except that a blue-green deploy may be
// rolled back while its old set is retained.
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

// DeployKind is the purpose of a deploy.
type DeployKind string

// The kinds of deploys.
const (
	DeployOfSpec     DeployKind = "deploy"   // a new spec
	DeployInPlace    DeployKind = "in_place" // a new spec that changes nothing for running tasks
	DeployOfRollback DeployKind = "rollback" // the spec of an earlier deploy
	DeployOfBounce   DeployKind = "bounce"   // the same spec; every task is replaced
	DeployOfSecret   DeployKind = "secret"   // the same spec, with new versions of its secrets
)

// Deploy is one attempt to move a job to a new spec.
type Deploy struct {
	Job     string            `json:"job"`               // job that is deployed, as team/stage/name
	Number  uint32            `json:"number"`            // number of the deploy; each job counts its own from 1
	Kind    DeployKind        `json:"kind"`              // purpose of the deploy
	State   DeployState       `json:"state"`             // state of the deploy
	Reason  string            `json:"reason,omitempty"`  // why the deploy is in its state, for people
	From    uint32            `json:"from,omitempty"`    // number of the deploy that was current before
	Of      uint32            `json:"of,omitempty"`      // number of the deploy whose spec a rollback or bounce uses
	Digest  string            `json:"digest"`            // SHA-256 of the canonical spec
	Author  string            `json:"author,omitempty"`  // who started the deploy
	Message string            `json:"message,omitempty"` // the author's message, for people
	Links   map[string]string `json:"links,omitempty"`   // links by name, such as commit, build and diff
	Group   string            `json:"group,omitempty"`   // ID of the deploy group that the deploy belongs to
	// Verified copies that agents pull in place of the images, by process: main, or a sidecar or hook. A response about
	// a single deploy of a workflow lists those of its tasks, as TASK/PROCESS.
	Mirrors map[string]string `json:"mirrors,omitempty"`
	// Signers of the code that the deploy runs, if signatures are verified.
	Signatures []Signature `json:"signatures,omitempty"`
	CreatedAt  time.Time   `json:"created_at"`         // when the deploy was requested
	EndedAt    *time.Time  `json:"ended_at,omitempty"` // when the deploy ended; absent while it is in progress
	Updated    int         `json:"updated"`            // how many instances run the new spec and are ready
	Instances  int         `json:"instances"`          // how many instances the service should have
	// The spec that is deployed; only in responses about a single deploy.
	Spec    *Spec    `json:"spec,omitempty"`
	Rollout *Rollout `json:"rollout,omitempty"` // progress in detail; absent when the deploy has ended
	// Variables that its job file was given; only in responses about a single deploy, and absent if it has stored none.
	Variables *DeployVariables `json:"variables,omitempty"`
	// ID that it shares with the other deploys of one `perigee deploy --independent`.
	Fleet string `json:"fleet,omitempty"`
	// Edition of the defaults for the fields that its spec leaves out; absent for the first edition.
	Defaults DefaultsEdition `json:"defaults,omitempty"`
	// The run of `update.before`; absent if the deploy has none.
	Before *BeforeRun `json:"before,omitempty"`
	// True when the job's health checks were skipped during the deploy, so that its instances may not have passed them.
	HealthSkipped bool `json:"health_skipped,omitempty"`
	// True when the deploy comes from history and has left the live state.
	Archived bool `json:"archived,omitempty"`
	// Who cancelled the deploy, or reversed it with a rollback; absent if nobody did.
	EndedBy string `json:"ended_by,omitempty"`
	// Versions of the stored secrets with `on_change: deploy` that its tasks get, by name.
	Secrets map[string]uint32 `json:"secrets,omitempty"`
	// Versions of those secrets that a rollback to this deploy would use now; only when a single deploy is read.
	RollbackSecrets []RollbackSecret `json:"rollback_secrets,omitempty"`
	// Why the deploy failed, and what to do; only if it has failed, is rolled back after a failure, or is paused by one.
	Diagnosis Diagnosis `json:"diagnosis,omitzero"`
	// Operations that the caller may perform on the deploy now; only when a single deploy is read.
	Actions Actions `json:"actions,omitempty"`
}

// RolloutPhase is the current activity of a deploy in progress.
type RolloutPhase string

// The phases of a deploy step.
const (
	PhaseBefore    RolloutPhase = "before"    // waits for `update.before`; no instance has been touched
	PhaseMoving    RolloutPhase = "moving"    // waits until the step's instances are ready
	PhaseBaking    RolloutPhase = "baking"    // instances have to keep serving for a while
	PhaseGate      RolloutPhase = "gate"      // polls an external service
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

// Rollout is the progress of a deploy.
type Rollout struct {
	Phase    RolloutPhase `json:"phase"`               // what the deploy is doing
	Strategy Strategy     `json:"strategy"`            // how the deploy moves instances to the new spec
	Step     int          `json:"step"`                // number of the current step, from 1
	Steps    int          `json:"steps"`               // how many steps the deploy has
	StepName string       `json:"step_name,omitempty"` // name of the current canary step
	// How many instances have moved when the current step is complete.
	Target int    `json:"target"`
	Waits  string `json:"waits,omitempty"` // what the deploy waits for, in one line
	// True when `waits` names no obstacle, only the state of an instance.
	Routine bool `json:"routine,omitempty"`
	// Why the deploy does not continue; absent while it does. Its `deadline` is suspended
	// meanwhile.
	Held   Hold   `json:"held,omitempty"`
	Paused bool   `json:"paused,omitempty"` // true while the deploy is paused
	Pause  string `json:"pause,omitempty"`  // who paused the deploy, and why
	// What a person has to do so that the deploy continues; absent while it continues by itself.
	Decision *DeployDecision `json:"decision,omitempty"`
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

// DeployDecision is what a deploy waits for from a person, who may also cancel it.
type DeployDecision struct {
	Action  string `json:"action"`  // operation that continues it: promote-deploy, resume-deploy or pulse-deploy
	Message string `json:"message"` // the wait in one line, for people: "deploy 4 waits to be promoted"
	Command string `json:"command"` // command line that continues it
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
	Message  string `json:"message,omitempty"`  // message of the last failure
}

// DeployRequest is a request to deploy a job.
type DeployRequest struct {
	Spec *Spec `json:"spec"` // the spec to deploy; its `job` may be left out
	DeployNotes
	// Values that the spec's job file was given, to store with the deploy; up to 24KiB. If the job already has the spec,
	// they replace those of its deploy.
	Variables Variables `json:"variables,omitzero"`
	// An ID that independent deploys share, by which they can be rolled back together.
	Fleet   string `json:"fleet,omitempty"`
	Replace bool   `json:"replace,omitempty"` // supersede a deploy in progress instead of being rejected
	// Resume a paused job with this deploy; if the deploy fails, the job is paused again.
	Resume bool `json:"resume,omitempty"`
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
	// Pools to set first, by team/name; at most 100. If the request is rejected, none is set.
	Pools map[string]PoolRequest `json:"pools,omitempty"`
	// The `intent_revision` of the job or plan that this request is based on. If a deploy, rollback or removal has been
	// submitted since, the response is 412, and nothing changes.
	BasedOn *uint64 `json:"based_on,omitempty"`
}

// DeployNotes are human-readable annotations stored with a deploy.
type DeployNotes struct {
	Author  string            `json:"author,omitempty"`  // who deploys; by default the caller
	Message string            `json:"message,omitempty"` // message for people, such as a commit's subject
	Links   map[string]string `json:"links,omitempty"`   // URLs by name, such as commit, build and diff; http or https
}

// RollbackRequest is a request to deploy the spec of an earlier deploy. Without `to`, a
// deploy in progress is undone, and so is a blue-green deploy whose old set still runs.
type RollbackRequest struct {
	// Number of the deploy to return to; by default, the job's `rollback_to`.
	To uint32 `json:"to,omitempty"`
	DeployNotes
	Replace bool `json:"replace,omitempty"` // supersede a deploy in progress instead of being rejected
	// Do not check that the images and artifacts still exist, and stop working tasks without checking other systems.
	Unchecked bool `json:"unchecked,omitempty"`
	// The `intent_revision` of the job or plan that this request is based on. If a deploy, rollback or removal has been
	// submitted since, the response is 412, and nothing changes.
	BasedOn *uint64 `json:"based_on,omitempty"`
}

// RolledBack describes a job whose newest change has been rolled back, or whose rollback is in progress.
type RolledBack struct {
	Message string `json:"message"` // what has happened, and how to go further back, for people
	// True when the rollback ended more than an hour ago, so that another one without `to` gets the status 409.
	Refused bool `json:"refused,omitempty"`
}

// RedeployRequest is a request to deploy a job's stored spec with the tags of its images resolved again.
type RedeployRequest struct {
	DeployNotes
	Replace bool `json:"replace,omitempty"` // supersede a deploy in progress, with that deploy's spec
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
	// The `intent_revision` of the job that this request is based on; by default, the one when the request arrives. If a
	// deploy, rollback or removal has been submitted since, the response is 412, and nothing changes.
	BasedOn *uint64 `json:"based_on,omitempty"`
}

// BounceRequest is a request to replace all tasks of a service.
type BounceRequest struct {
	Incremental bool `json:"incremental,omitempty"` // replace one instance at a time, not a deploy's batch
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
	DeployNotes
}

// PromoteRequest is a request to let a deploy continue.
type PromoteRequest struct {
	Full bool `json:"full,omitempty"` // skip all remaining steps and move every instance
	// Promote only if the deploy is still at this step, from 1; otherwise the response is 409.
	Step uint32 `json:"step,omitempty"`
}

// DeployGroup is a sequential deploy of several jobs: each begins when the previous one has succeeded. If one fails,
// the earlier ones are rolled back, in reverse order.
type DeployGroup struct {
	ID     string      `json:"id"`               // ID of the deploy group
	State  DeployState `json:"state"`            // state of the group
	Reason string      `json:"reason,omitempty"` // why the group is in its state, for people
	// jobs of the group, in the order in which they are deployed
	Members   []DeployGroupEntry `json:"members"`
	Author    string             `json:"author,omitempty"`   // who started the group
	Message   string             `json:"message,omitempty"`  // the author's message, for people
	Links     map[string]string  `json:"links,omitempty"`    // links by name, such as commit, build and diff
	CreatedAt time.Time          `json:"created_at"`         // when the group was requested
	EndedAt   *time.Time         `json:"ended_at,omitempty"` // when the group ended; absent while it is in progress
	// Why a build must fail even if the group succeeds: jobs had their spec from a failed deploy, and are not ready.
	Failures []string `json:"failures,omitzero"`
	// Who cancelled the group, or ended its deploy in progress; absent if nobody did.
	EndedBy string `json:"ended_by,omitempty"`
	// Operations that the caller may perform on the group now; only when a single group is read.
	Actions Actions `json:"actions,omitempty"`
}

// DeployGroupEntry is one job of a group.
type DeployGroupEntry struct {
	Job      string      `json:"job"`                // job to deploy, as team/stage/name
	Deploy   uint32      `json:"deploy,omitempty"`   // number of the job's deploy; absent until it begins
	State    DeployState `json:"state,omitempty"`    // state of the job's deploy; absent until it begins
	Rollback uint32      `json:"rollback,omitempty"` // number of the deploy that rolled the job back
	Reason   string      `json:"reason,omitempty"`   // why the job's deploy is in its state, for people
	Created  bool        `json:"created,omitempty"`  // true when the group has created the job
	Scaled   bool        `json:"scaled,omitempty"`   // true when the group has scaled the job without a deploy
	Removed  bool        `json:"removed,omitempty"`  // true when the group's rollback has removed the job again
	// What was submitted for the job after the group, for people. From then on, the group leaves the job alone.
	SupersededBy string `json:"superseded_by,omitempty"`
}

// DeployGroupRequest is a request to deploy several jobs: at most 50, none of them
// twice.
type DeployGroupRequest struct {
	Specs []Spec `json:"specs"` // specs to deploy, in order
	DeployNotes
	// By job, the values that its job file was given, to store with its deploy; up to 24KiB in all.
	Variables map[string]Variables `json:"variables,omitempty"`
	// An ID that independent deploys share, by which they can be rolled back together.
	Fleet   string `json:"fleet,omitempty"`
	Replace bool   `json:"replace,omitempty"` // supersede deploys in progress instead of being rejected
	// Stop working tasks without checking that their replacements can get their images, artifacts and secrets.
	Unchecked bool `json:"unchecked,omitempty"`
	// Pools to set first, by team/name; at most 100. If the request is rejected, none is set.
	Pools map[string]PoolRequest `json:"pools,omitempty"`
	// By job, the `intent_revision` that this request is based on. If a deploy, rollback or removal of such a job has
	// been submitted since, the response is 412, and nothing changes.
	BasedOn map[string]uint64 `json:"based_on,omitempty"`
}

// ProblemSuperseded is the Problem.Type of a write whose BasedOn a later submission has overtaken.
const ProblemSuperseded = "urn:perigee:superseded"

// MaxGroup is the maximum number of jobs in a deploy group.
const MaxGroup = 50

// TimedAction is a change that is reverted automatically.
type TimedAction struct {
	Action TimedKind `json:"action"`       // kind of the temporary change
	Until  time.Time `json:"until"`        // when the change is reverted
	Revert string    `json:"revert"`       // what happens then, for people: "scale to 3"
	By     string    `json:"by,omitempty"` // who requested the change
	// Number of instances that a temporary scale returns to; absent for other changes, and with autoscaling.
	Instances *int `json:"instances,omitempty"`
}

// TimedKind is the kind of change that a timed action makes.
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
	// True if its agent is unreachable, like most others. The task is assumed to serve, but may be dead.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// Endpoints are the instances of a job that serve, in order.
type Endpoints struct {
	Job       string     `json:"job"`       // job that serves, as team/stage/name
	Index     uint64     `json:"index"`     // index of the journal entry that the list reflects
	Endpoints []Endpoint `json:"endpoints"` // instances that serve
}

// Plan is the effect that deploying a spec would have. Requesting it changes nothing.
type Plan struct {
	Job     string       `json:"job"`               // job that the spec is for, as team/stage/name
	Action  PlanAction   `json:"action"`            // what deploying the spec would do
	From    uint32       `json:"from,omitempty"`    // number of the deploy that the spec is compared with
	Changes []SpecChange `json:"changes,omitempty"` // fields of the spec that would change
	Digest  string       `json:"digest,omitempty"`  // SHA-256 of the canonical spec, with its images pinned
	// How `update.before` would run, for people; absent if it would not.
	Before string `json:"before,omitempty"`
	// Instances whose tasks would be replaced, batch by batch, in order.
	Restarts []PlanBatch `json:"restarts,omitempty"`
	Starts   int         `json:"starts"`             // how many instances would be added
	Stops    int         `json:"stops"`              // how many instances would be removed
	Fit      PlanFit     `json:"fit"`                // whether the cluster has capacity for the spec now
	Warnings []string    `json:"warnings,omitempty"` // settings that are valid but may be mistakes
	Memory   *PlanMemory `json:"memory,omitempty"`   // how much memory runs would get now; only with auto_memory
	// How the images would run, for people: with which containerizer, and on how many agents.
	Containers []string `json:"containers,omitempty"`
	// What would happen to persistent volumes, for people.
	Volumes []string `json:"volumes,omitempty"`
	// Images that the deploy would copy into the mirror first.
	Copies []string `json:"copies,omitempty"`
	// Why the deploy would be rejected now; absent when it would not.
	Blocked string `json:"blocked,omitempty"`
	// Whether only a hold or another deploy in progress blocks the deploy, so that it can succeed later.
	Temporary bool `json:"temporary,omitempty"`
	// The error that the deploy would get, with all problems; only with blocked.
	Problem *Problem `json:"problem,omitempty"`
	// True when the job's stage is in the setting `stages.production`.
	Production bool `json:"production,omitempty"`
	// Revision for `based_on`, with which a deploy undoes nothing that is submitted after this plan.
	IntentRevision uint64 `json:"intent_revision"`
}

// GroupPlan is the effect that deploying several jobs together would have.
type GroupPlan struct {
	Plans []Plan `json:"plans"` // plans of the jobs, in the order of the request
}

// PlanAction is the action that deploying a spec would take.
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
	// True when a secret is masked in the values, so that they may look the same.
	Hidden bool `json:"hidden,omitempty"`
	// True when the spec leaves the field out, and only its default changes.
	Default bool `json:"default,omitempty"`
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

// PlanFit is whether the cluster has enough capacity.
type PlanFit struct {
	Fits    bool      `json:"fits"`              // true when everything fits now
	Needs   int       `json:"needs"`             // maximum number of tasks to be placed at the same time
	Room    int       `json:"room"`              // how many of these tasks could be placed now
	Agents  int       `json:"agents"`            // how many agents were considered
	Refused []Refusal `json:"refused,omitempty"` // why agents were ruled out
	// Numbers of the instances whose old task has to stop before the new one can be placed.
	StopFirst []int  `json:"stop_first,omitempty"`
	Summary   string `json:"summary"` // the result in one line, for people
}

// PlanMemory is how much memory the runs of a job would get now, based on the usage of earlier runs.
type PlanMemory struct {
	By    []string `json:"by,omitempty"`    // parameters that runs are grouped by; absent when there is one group
	Known int      `json:"known"`           // how many parameter values have earlier runs
	Least Bytes    `json:"least,omitempty"` // minimum memory of runs with predecessors
	Most  Bytes    `json:"most,omitempty"`  // maximum memory of runs with predecessors
	First Bytes    `json:"first"`           // memory of runs without predecessors
}
