package api

import "time"

// Headers of the HTTP API, in addition to standard ones.
const (
	// HeaderIndex in a response is the journal index that the response reflects, at least.
	HeaderIndex = "X-Perigee-Index"
	// HeaderConsistent in a read, with any value, makes a standby catch up with the leader before it responds.
	HeaderConsistent = "X-Perigee-Consistent"
	// HeaderRole in a response is the role of the scheduler that sent it, RoleLeader or RoleStandby.
	// HeaderLeader is the leader's address. It is absent if there is no leader or it is unknown.
	HeaderRole   = "X-Perigee-Role"
	HeaderLeader = "X-Perigee-Leader"
	// HeaderVersion in a response is the version of the scheduler that has handled the request: the leader's, if the
	// request was forwarded. Like HeaderRole, it is absent until the caller is known to be allowed to read.
	HeaderVersion = "X-Perigee-Version"
	// HeaderForwardedBy in a request is the address of the scheduler that forwarded it to the leader.
	// Such a request is not forwarded again.
	HeaderForwardedBy = "X-Perigee-Forwarded-By"
	// HeaderActor in a request names the caller, for events and the audit log.
	HeaderActor = "X-Perigee-Actor"
	// HeaderIdempotencyKey in a write identifies it: a repeated request with the same key is executed
	// only once.
	HeaderIdempotencyKey = "Idempotency-Key"
	// HeaderReplayed in a response is "true" if it is the stored response to an earlier request with the
	// same idempotency key.
	HeaderReplayed = "Idempotency-Replayed"
	// HeaderOffset and HeaderSize describe the content of a sandbox file: its offset in the file, and the
	// size of the file when it was read, in bytes.
	HeaderOffset = "X-Perigee-Offset"
	HeaderSize   = "X-Perigee-Size"
	// HeaderBacklogEnd is the ID at which a stream of events has sent all those that preceded the request.
	HeaderBacklogEnd = "X-Perigee-Backlog-End"
)

// MaxRunsPerCall is the maximum number of runs that one request may start.
const MaxRunsPerCall = 5000

// Page is a page of a list. It may have fewer items than requested, even none, and still not be the last: check `next`.
type Page[T any] struct {
	Items []T `json:"items"` // items of this page
	// Cursor of the next page, for `cursor`; absent on the last page.
	Next string `json:"next,omitempty"`
	// Path of the list that continues in history, on the last page of live ones.
	Older string `json:"older,omitempty"`
}

// Changed is the response to a write that does not concern a single job.
type Changed struct {
	Changed bool `json:"changed"` // true when the request changed anything
}

// Written is the response to a write. Fields that do not apply are absent.
type Written struct {
	Job      string `json:"job,omitempty"`      // job that was changed, as team/stage/name
	Revision uint64 `json:"revision,omitempty"` // revision of the job after the write, for If-Match
	// Number of the deploy that began, or of the current one when nothing changed.
	Deploy  uint32 `json:"deploy,omitempty"`
	Created bool   `json:"created,omitempty"` // true when the job is new
	Changed bool   `json:"changed"`           // true when the write changed anything
	// IDs of the runs that were started, in the order of the request.
	Runs     []string `json:"runs,omitempty"`
	Task     string   `json:"task,omitempty"`     // ID of the task that was changed
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
	// Why a build must fail although no deploy began: the job has this spec, but its deploy or scaling has failed.
	Failures []string `json:"failures,omitzero"`
	// Whether the change has worked, and where to wait for that; only for a spec or a number of instances.
	Outcome Outcome `json:"outcome,omitzero"`
}

// WrittenDeploy is the response to a write that begins, controls or ends a deploy: the deploy afterwards, without its
// spec.
type WrittenDeploy struct {
	Deploy
	// True when the write changed anything. A spec that equals the current one does not: the response is then the
	// current deploy.
	Changed bool `json:"changed"`
	Created bool `json:"created,omitempty"` // true when the job is new
	// Began is set if the write started a deploy; clients get it from the response's status. A write can
	// change something without a deploy, such as the number of instances.
	Began    bool     `json:"-"`
	Revision uint64   `json:"revision,omitempty"` // revision of the job after the write, for If-Match
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
	// Why a build must fail although no deploy began: the job has this spec, but its deploy or scaling has failed.
	Failures []string `json:"failures,omitzero"`
	Scaling  *Scaling `json:"scaling,omitempty"` // the job's `scaling`, if the spec needed no deploy
	Outcome  Outcome  `json:"outcome"`           // whether the change has worked, and where to wait for that
}

// WrittenGroup is the response to a write of a deploy group: the group afterwards.
type WrittenGroup struct {
	DeployGroup
	Changed  bool     `json:"changed"`            // true when the write changed anything
	Warnings []string `json:"warnings,omitempty"` // settings that were accepted but may be mistakes
}

// SteerRequest is the reason of a request, for people.
type SteerRequest struct {
	Reason string `json:"reason,omitempty"` // why, for people
}

// MaxWait is the longest time that a read may wait for a deploy to end.
const MaxWait = 5 * time.Minute

// MaxTimed is the longest duration of a timed action.
const MaxTimed = 30 * 24 * time.Hour

// StartRuns is a request to start runs, at most 5000: all of them start, or none.
type StartRuns struct {
	Runs []NewRun `json:"runs"` // runs to start, in this order
	// Only checks whether the runs would be accepted, and starts none.
	Plan bool `json:"plan,omitempty"`
	// Leaves out each rerun whose earlier run already has a rerun, so that concurrent callers repeat a failure once.
	// It also leaves out those of runs whose outputs were lost.
	SkipRepeated bool `json:"skip_repeated,omitempty"`
	// Repeats a run even if its rerun is unfinished or has succeeded; otherwise the request fails with 409. It does not
	// apply to workflows, whose reruns name the tasks to repeat.
	Again bool `json:"again,omitempty"`
	// ID of a run that an earlier request has started, if the runs need several requests. This request fails with 409
	// if the group of one of its runs has been cancelled since.
	Continues string `json:"continues,omitempty"`
}

// NewRun is one run to start.
type NewRun struct {
	// Values of the parameters by name, as text; those left out have the defaults of the
	// spec.
	Parameters map[string]string `json:"parameters,omitempty"`
	// Environment variables of this run only; they add to or override the job's variables and secrets.
	Env map[string]string `json:"env,omitempty"`
	// Build or batch that the run belongs to. Groups share the cluster fairly.
	Group    string `json:"group,omitempty"`
	Priority *int   `json:"priority,omitempty"` // priority of the run; by default that of the spec
	// How many times a failed attempt is retried; by default as in the spec.
	Retries *int `json:"retries,omitempty"`
	// Resources of this run, in place of the job's. Every attempt gets them.
	Resources *RunResources `json:"resources,omitempty"`
	// Number of the deploy that the run is pinned to, even if the job is redeployed before it starts; by default each
	// attempt uses the newest.
	Deploy uint32 `json:"deploy,omitempty"`
	// ID of an earlier run to rerun, with its parameters and env, and its group, priority, retries and resources unless
	// others are given. With other values of parameters or env, this is a new run: it keeps no result of the earlier
	// one, repairs no failure, and does not inherit the group.
	RerunOf string `json:"rerun_of,omitempty"`
	// For the rerun of a workflow: what to do with results that it needs, and that a cleanup task may have deleted. By
	// default the workflow's own `after_cleanup` decides, and without that the rerun is rejected.
	AfterCleanup AfterCleanup `json:"after_cleanup,omitempty"`
}

// Scale is the number of instances that a service should have.
type Scale struct {
	Instances *int `json:"instances"` // how many instances should run
}

// JobPending is why tasks of a job are pending.
type JobPending struct {
	Job     string          `json:"job"`     // job whose tasks are pending, as team/stage/name
	Reasons []PendingReason `json:"reasons"` // why tasks are pending, for each deploy that has any
}

// File is a file or directory in a task's sandbox.
type File struct {
	Path      string    `json:"path"`                // path in the sandbox: logs/stdout
	Directory bool      `json:"directory,omitempty"` // true for a directory
	Size      int64     `json:"size"`                // size in bytes
	Mode      string    `json:"mode"`                // permissions as ls shows them: -rw-r--r--
	User      string    `json:"user,omitempty"`      // user that owns the file
	Group     string    `json:"group,omitempty"`     // group that owns the file
	Modified  time.Time `json:"modified"`            // when the file was last written
}

// FileList is the content of a directory in a task's sandbox.
type FileList struct {
	Page[File]
	// Why the files of the task's artifacts are missing from the list; absent when it is complete.
	Incomplete string `json:"incomplete,omitempty"`
}

// Roles of a scheduler.
const (
	RoleLeader  = "leader"
	RoleStandby = "standby"
)

// Scheduler is a scheduler and its role in the cluster.
type Scheduler struct {
	Address string `json:"address"` // address where the scheduler serves this API
	Version string `json:"version"` // version of Perigee
	Cluster string `json:"cluster"` // name of the cluster, as configured
	Role    string `json:"role"`    // whether the scheduler leads or stands by
	// Address of the leader; absent when there is none or it is unknown.
	Leader string `json:"leader,omitempty"`
	// Index of the last journal entry that the scheduler has applied.
	Index uint64 `json:"index"`
	// Epoch of the leader that wrote the last entry; each new leader has a higher one.
	Epoch uint64 `json:"epoch"`
	// How many journal entries a standby is behind the leader; absent when the leader does not respond.
	Lag         *uint64 `json:"lag,omitempty"`
	NotWritable string  `json:"not_writable,omitempty"` // why nothing can be written now; absent when writes work
	// Why no scheduler leads, if that is because the journal has lost entries.
	OlderJournal *OlderJournal `json:"older_journal,omitempty"`
	// The newest journal entries that the scheduler knows of. Its peers check that the journal has them.
	Seen []SeenEntry `json:"seen,omitempty"`
	// How slow the Mesos master is; absent when it keeps up, and for standbys.
	SlowMaster string `json:"slow_master,omitempty"`
	// Why the scheduler did not respond; the other fields are then from its last report to ZooKeeper.
	Unreachable string `json:"unreachable,omitempty"`
	// How far the scheduler's clock is ahead of ZooKeeper's, negative when it is behind;
	// absent when unknown.
	ClockAhead *Duration `json:"clock_ahead,omitempty"`
	// Features that the scheduler announces, for a leader of the previous release.
	Features []string `json:"features,omitempty"`
	// Features that the leader uses: all that it announces.
	UsableFeatures []string `json:"usable_features,omitempty"`
	// Addresses of all schedulers that can lead, the leader first; absent when unknown.
	Schedulers []string `json:"schedulers,omitempty"`
	// Progress of the event export to Kafka or files; absent when events are not exported.
	Firehose *Firehose `json:"firehose,omitempty"`

	// The version that created the cluster, if it has recorded that.
	FirstVersion string `json:"first_version,omitempty"`
}

// Firehose is the progress of sending all events to the configured destination. Each scheduler reports the leader's
// last checkpoint, which is up to a second old.
type Firehose struct {
	To      string `json:"to"`                // destination, as configured
	Through string `json:"through,omitempty"` // ID of the last event that was sent; absent when none was
	Sent    uint64 `json:"sent"`              // how many events were sent
	// How many events the destination rejected permanently, because they are too large.
	Refused uint64 `json:"refused"`
	// How many journal entries had events that were lost, because they expired before they could be sent.
	Expired uint64 `json:"expired"`
	// When sending began to fail; absent while it works.
	FailingSince *time.Time `json:"failing_since,omitempty"`
	Error        string     `json:"error,omitempty"` // why events cannot be sent
}

// Readiness is the response of /readyz.
type Readiness struct {
	Ready bool `json:"ready"`
	// Role is RoleStandby for a standby, and absent for a leader.
	Role string `json:"role,omitempty"`
	// Leader is the address of the current leader if this scheduler is a standby.
	Leader string `json:"leader,omitempty"`
	// Master is the Mesos master that the scheduler is subscribed to.
	Master string `json:"master,omitempty"`
}

// RegistryLoginPath is the path at which agents fetch the registry login for a Docker container.
const RegistryLoginPath = "/v1/executor/registry-login"

// ExecutorPath is the path at which schedulers serve perigee-executor.
const ExecutorPath = "/v1/executor/perigee-executor"
