package api

import "time"

// Job is a job with its state.
type Job struct {
	Job   string `json:"job"`   // name of the job, as team/stage/name
	Kind  Kind   `json:"kind"`  // when the job's tasks run
	State string `json:"state"` // coarse form of `status`, which ignores failures and results
	// State of the job in one word. Unlike `health`, it ignores the impact of problems.
	Status string `json:"status,omitempty"`
	// Condition of the job in one word, as the command line and the web interface show it.
	Health JobHealth `json:"health,omitempty"`
	// True when the job's stage is in the setting `stages.production`.
	Production bool `json:"production,omitempty"`
	// Revision for If-Match; it grows with every change that a user makes.
	Revision  uint64    `json:"revision"`
	CreatedAt time.Time `json:"created_at"` // when the job was first deployed
	UpdatedAt time.Time `json:"updated_at"` // when a user last changed the job
	Deploy    uint32    `json:"deploy"`     // number of the current deploy
	// Build of the current deploy, and then the others that tasks still run; absent if no spec names a build.
	Builds []Build `json:"builds,omitempty"`
	// Unfinished deploy group that may still change the job; only in responses about a single job.
	DeployGroup *GroupMembership `json:"deploy_group,omitempty"`
	// Number of the deploy that a rollback would return to; only in responses about a single job that has one.
	RollbackTo uint32 `json:"rollback_to,omitempty"`
	// Why a rollback without `to` would change nothing; only in responses about a single job.
	RolledBack *RolledBack `json:"rolled_back,omitempty"`
	// Workflow whose task the job runs, or service whose `update.before` it runs. It is deployed and removed with it.
	Workflow string `json:"workflow,omitempty"`
	// Spec of the current deploy, with defaults filled in; only in responses about a single job.
	Spec *Spec `json:"spec,omitempty"`
	// Edition of the current deploy's defaults; absent for the first edition.
	Defaults DefaultsEdition `json:"defaults,omitempty"`
	// How many instances a service should have; scaling changes this without a deploy.
	Instances int `json:"instances"`
	// True for a service with one instance on each matching agent. Its instance numbers may have gaps.
	PerAgent bool `json:"per_agent,omitempty"`
	// State of the autoscaler; absent unless the service has `autoscale`.
	Autoscaling *Autoscaling `json:"autoscaling,omitempty"`
	// Outcome of the last spec that a service got without a deploy. The next deploy removes it, once it has ended.
	Scaling *Scaling `json:"scaling,omitempty"`
	// Whether a service has reached its number of instances; only in responses about a single job.
	Scale *ScaleStatus `json:"scale,omitempty"`
	// True when the job is paused: it starts no tasks until it is resumed.
	Paused bool `json:"paused,omitempty"`
	// why the job is paused, in the words of the user who paused it
	PauseReason  string          `json:"pause_reason,omitempty"`
	Tasks        Counts          `json:"tasks"`                   // how many live tasks the job has, by state
	NextRun      *time.Time      `json:"next_run,omitempty"`      // when a cron job runs next
	LastRun      *time.Time      `json:"last_run,omitempty"`      // when a cron job last ran
	Timed        []TimedAction   `json:"timed,omitempty"`         // changes that are reverted automatically, and when
	SkipHealth   bool            `json:"skip_health,omitempty"`   // true while health checks are ignored
	LatestDeploy *Deploy         `json:"latest_deploy,omitempty"` // the newest deploy, without its spec
	Pending      []PendingReason `json:"pending,omitempty"`       // why tasks are pending; absent when none are
	// how many runs of a workflow have begun and not ended
	ActiveRuns int `json:"active_runs,omitempty"`
	// how many runs of a workflow wait for their turn, or for other jobs
	WaitingRuns int `json:"waiting_runs,omitempty"`
	// Newest unresolved failure of the job's runs, or else how its last run or run group ended; absent before the
	// first.
	LastResult *RunResult `json:"last_result,omitempty"`
	// Unresolved problems of the job, the most severe first; absent when there are none.
	Attention []Attention `json:"attention,omitempty"`
	// Quarantine of the job, or of its workflow; absent unless it is quarantined.
	Quarantine *Quarantine `json:"quarantine,omitempty"`
	// Why instances are not announced correctly in ZooKeeper; only in responses about a single job.
	Unannounced string `json:"unannounced,omitempty"`
	// Why an instance keeps a task that a deploy, restart or drain has to stop first; absent if none does.
	StopWait string `json:"stop_wait,omitempty"`
	// Tasks whose agents are not connected to the Mesos master; only in responses about a single job.
	Unconfirmed []UnconfirmedTask `json:"unconfirmed,omitempty"`
	// Since when the scheduler has had no connection to a Mesos master, so that the states of tasks may be outdated;
	// absent while it has one.
	MesosAwaySince *time.Time `json:"mesos_away_since,omitempty"`
	// Revision for `based_on`. Unlike `revision`, it ignores restarts and pauses.
	IntentRevision uint64 `json:"intent_revision,omitempty"`
	// Why a new version of a secret is not deployed until somebody acts, for people.
	SecretWait string `json:"secret_wait,omitempty"`
	// Newest runs of a job that is not a service; only in a list that was requested with `recent_runs`.
	RecentRuns *RecentRuns `json:"recent_runs,omitempty"`
	// Variables of its deploys; only in a list that was requested with `variables`.
	Variables *JobVariables `json:"variables,omitempty"`
	// Operations that the caller may perform on the job now; only when a single job is read.
	Actions Actions `json:"actions,omitempty"`
}

// Build is a version of a job's code.
type Build struct {
	Name   string `json:"name"`   // artifact, image, version or commit that identifies it, for people
	Deploy uint32 `json:"deploy"` // number of a deploy that has it
	Tasks  int    `json:"tasks"`  // how many tasks on agents run it
}

// GroupMembership is a job's part in an unfinished deploy group.
type GroupMembership struct {
	ID     string `json:"id"`     // ID of the deploy group
	Effect string `json:"effect"` // what the group does to the job, for people: "will deploy this job"
	// ID that the group shares with the other deploys of one `perigee deploy --independent`.
	Fleet string `json:"fleet,omitempty"`
}

// Scaling is the outcome of a spec that needs no deploy, because at most its number of instances is new.
type Scaling struct {
	// `in_progress` until the instances are ready, then `succeeded`. It is `failed` if they crash-loop or miss
	// `update.deadline`, until they recover. Nothing is rolled back. It is `superseded` if another spec or number of
	// instances comes first.
	State  DeployState `json:"state"`
	Reason string      `json:"reason,omitempty"` // why it failed, or which instances it has not waited for
}

// ScaleStatus has the outcome of the last change of a service, and counts its instances, whichever versions they run.
type ScaleStatus struct {
	// `in_progress`, `succeeded` or `failed`, like the outcome of the last scale or spec. It is also `failed` while the
	// job is paused.
	State   DeployState `json:"state"`
	Reason  string      `json:"reason,omitempty"` // why it failed
	Ready   int         `json:"ready"`            // instances that have a ready task
	Surplus int         `json:"surplus"`          // live tasks of removed instances
}

// UnconfirmedTask is a task whose agent is not connected to the Mesos master. It keeps its last known state
// until the agent returns or becomes unreachable.
type UnconfirmedTask struct {
	ID       string `json:"id"`                 // ID of the task
	Instance *int   `json:"instance,omitempty"` // number of the instance; absent for the task of a run
	Run      string `json:"run,omitempty"`      // ID of the run; absent for an instance of a service
	Host     string `json:"host"`               // host name of the agent
	Ready    bool   `json:"ready,omitempty"`    // true if it was ready when the agent was last connected
}

// Counts are the numbers of a job's live tasks.
type Counts struct {
	Pending     int `json:"pending"`     // tasks that wait for an agent
	Starting    int `json:"starting"`    // tasks that were launched and do not run yet
	Running     int `json:"running"`     // tasks whose main process runs
	Ready       int `json:"ready"`       // instances that have a task in the endpoints, without surplus ones
	Stopping    int `json:"stopping"`    // tasks that are being stopped
	Unreachable int `json:"unreachable"` // tasks on agents that do not respond
	// Tasks of the above that keep failing: they are not ready, and at least two attempts
	// before them ended soon after their start.
	Failing int `json:"failing,omitempty"`
	// Tasks of the above that are counted by their last known state, because their agents are not connected to the
	// Mesos master.
	Unconfirmed int `json:"unconfirmed,omitempty"`
	// Unreachable tasks that stay in the endpoints, because most agents have vanished together.
	UnconfirmedEndpoints int `json:"unconfirmed_endpoints,omitempty"`
	// Running tasks that have been healthy, and whose last health check failed.
	Unhealthy int `json:"unhealthy,omitempty"`
	// Running tasks that have been ready, and that their readiness check keeps out of the endpoints.
	Unready int `json:"unready,omitempty"`
}

// Run is one execution of a cron or batch job.
type Run struct {
	Job    string `json:"job"`              // job that the run belongs to, as team/stage/name
	ID     string `json:"id"`               // ID of the run, unique within its job
	Deploy uint32 `json:"deploy"`           // number of the deploy whose spec the run uses
	State  string `json:"state"`            // state of the run
	Reason string `json:"reason,omitempty"` // why the run is in its state, for people
	// values of the parameters by name, with defaults filled in
	Parameters map[string]string `json:"parameters,omitempty"`
	// environment variables that the run was started with, without secrets
	Env       map[string]string `json:"env,omitempty"`
	Group     string            `json:"group,omitempty"`      // build or batch that the run belongs to
	Priority  int               `json:"priority,omitempty"`   // priority; higher is placed first
	Instant   *time.Time        `json:"instant,omitempty"`    // time that a scheduled run was due
	CreatedAt time.Time         `json:"created_at"`           // when the run was requested or became due
	StartedAt *time.Time        `json:"started_at,omitempty"` // when the run's first task was launched
	EndedAt   *time.Time        `json:"ended_at,omitempty"`   // when the run ended; absent until then
	Attempts  int               `json:"attempts"`             // how many tasks the run has had
	// how many of the attempts failed and count against `retries`
	Failures int    `json:"failures"`
	Retries  int    `json:"retries"`        // how many times a failed attempt is retried
	Task     string `json:"task,omitempty"` // ID of the current or last task
	// resources that the run was started with, in place of the job's
	Resources *RunResources `json:"resources,omitempty"`
	// memory that attempts get since one ran out of it, with auto_memory
	Memory      Bytes             `json:"memory,omitempty"`
	RequestedBy string            `json:"requested_by,omitempty"` // who started the run; absent for a scheduled run
	Missed      int               `json:"missed,omitempty"`       // how many missed times this record stands for
	RerunOf     string            `json:"rerun_of,omitempty"`     // ID of the run that this one reruns
	Values      map[string]string `json:"values,omitempty"`       // values that the run's task wrote to $PERIGEE_VALUES
	Interval    *RunInterval      `json:"interval,omitempty"`     // time that a workflow's run covers
	Part        *RunPart          `json:"part,omitempty"`         // workflow task that the run belongs to
	// Last of the runs that have repeated this one; absent if there is none, and in responses other than reads.
	Rerun *LastRerun `json:"rerun,omitempty"`
	// True when a command of the run succeeded, but its outputs were not uploaded. Nothing repeats it unasked.
	OutputsLost bool `json:"outputs_lost,omitempty"`
	// True when the run comes from history and has left the live state.
	Archived bool `json:"archived,omitempty"`
	// Operations that the caller may perform on the run now; only in responses to reads.
	Actions Actions `json:"actions,omitempty"`
}

// LastRerun is the run that counts instead of an earlier one, which it repeats.
type LastRerun struct {
	ID    string `json:"id"`    // ID of the run
	State string `json:"state"` // state of the run
}

// Task is one attempt to execute an instance or a run.
type Task struct {
	ID       string `json:"id"`                 // ID of the task, the same as in Mesos
	Job      string `json:"job"`                // job that the task belongs to, as team/stage/name
	Deploy   uint32 `json:"deploy"`             // number of the deploy whose spec the task runs
	Instance *int   `json:"instance,omitempty"` // number of the service's instance, from 0; absent for runs
	Run      string `json:"run,omitempty"`      // ID of the run that the task executes; absent for services
	Attempt  int    `json:"attempt"`            // number of the attempt at the same instance or run, from 1
	State    string `json:"state"`              // state of the task
	Ready    bool   `json:"ready"`              // true when the task serves: it is in the endpoints
	Healthy  *bool  `json:"healthy,omitempty"`  // result of the last health check; absent before the first
	// Condition of a live instance in one word: pending, starting, ready, degraded, standby, restarting, failing,
	// unready, unreachable or stopping. Absent for runs and ended tasks.
	Status string `json:"status,omitempty"`
	// How often the instance has exited or been lost since a deploy last replaced its task.
	Restarts int `json:"restarts,omitempty"`
	// Failure of the last health check: the response's status and the beginning of its body, or the error.
	Check string `json:"check,omitempty"`
	// How many health checks in a row had failed at the last report.
	CheckFailures int `json:"check_failures,omitempty"`
	// Failure of the last readiness check; absent after a success.
	ReadyCheck string `json:"ready_check,omitempty"`
	// How many readiness checks in a row had failed at the last report.
	ReadyFailures int `json:"ready_failures,omitempty"`
	// Why a running task is not ready although its checks pass or are skipped, such as a crashed sidecar, for people.
	ReadyWait string `json:"ready_wait,omitempty"`

	Stopping  string            `json:"stopping,omitempty"`  // why the task is being stopped, or was once it has ended
	Message   string            `json:"message,omitempty"`   // details of the state, for people
	Reason    string            `json:"reason,omitempty"`    // Mesos's reason for the state, or `OUTPUTS_LOST`
	Agent     string            `json:"agent,omitempty"`     // Mesos's ID of the agent that runs the task
	Host      string            `json:"host,omitempty"`      // host name of the agent that runs the task
	Ports     map[string]uint32 `json:"ports,omitempty"`     // ports on the host, by their names in the spec
	Asked     *Resources        `json:"asked,omitempty"`     // resources that the task requests, with its sidecars
	Used      *Consumption      `json:"used,omitempty"`      // resource usage of the ended task, without its executor
	ExitCode  *int              `json:"exit_code,omitempty"` // exit code of the main process, once it has ended
	CreatedAt time.Time         `json:"created_at"`          // when the task became pending
	// The task waits until not_before because many tasks were lost at once, and not after a failure.
	Throttled bool `json:"throttled,omitempty"`
	// When the task may start: earlier attempts failed, and it waits before the next one.
	NotBefore  *time.Time `json:"not_before,omitempty"`
	LaunchedAt *time.Time `json:"launched_at,omitempty"` // when the task was placed and launched
	RunningAt  *time.Time `json:"running_at,omitempty"`  // when the main process started
	ReadyAt    *time.Time `json:"ready_at,omitempty"`    // when the task began to serve
	EndedAt    *time.Time `json:"ended_at,omitempty"`    // when the task ended
	Sandbox    string     `json:"sandbox,omitempty"`     // directory of the task's sandbox on the agent
	Outputs    int        `json:"outputs,omitempty"`     // how many files the task has uploaded
	NoOutputs  int        `json:"no_outputs,omitempty"`  // how many files it could not upload; the message says why
	// Containerizer that runs the task's image; absent without an image, and until the task is launched.
	Containerizer Containerizer `json:"containerizer,omitempty"`
	// Executor that runs the task; absent until it has reported.
	Executor ExecutorVersion `json:"executor,omitzero"`
	// Sidecars and hooks of the task, as last reported; absent when the spec has none.
	Processes []Process `json:"processes,omitempty"`
	// How the task got its artifacts; absent without any, and until it has them.
	Artifacts *ArtifactReport `json:"artifacts,omitempty"`
	// How long each part of the task's startup took, in order; only in responses about a single task.
	Startup []StartupPart `json:"startup,omitempty"`
	// Why the task has failed, and what to do; only in responses about a single task that has failed.
	Diagnosis Diagnosis `json:"diagnosis,omitzero"`
	// Every change of state, oldest first; only in responses about a single task.
	Timeline []Moment       `json:"timeline,omitempty"`
	Pending  *PendingReason `json:"pending,omitempty"` // why the task is pending
	// True when the task comes from history and has left the live state.
	Archived bool `json:"archived,omitempty"`
	// Operations that the caller may perform on the task now; only when a single task is read.
	Actions Actions `json:"actions,omitempty"`
}

// Failed reports whether the task failed, or could not be started. Other lost tasks ended because of the cluster, which
// does not count as a task failure.
func (t *Task) Failed() bool {
	return t.State == "failed" || t.State == "lost" && t.LaunchedAt != nil && t.RunningAt == nil
}

// Moment is one change of a task's state.
type Moment struct {
	At      time.Time `json:"at"`                // when the state changed
	State   string    `json:"state"`             // new state
	Message string    `json:"message,omitempty"` // details of the change, for people
	Reason  string    `json:"reason,omitempty"`  // Mesos's reason for the change
}

// PendingReason is why tasks of a deploy are pending.
type PendingReason struct {
	Deploy  uint32    `json:"deploy"`            // number of the deploy whose tasks are pending
	Tasks   int       `json:"tasks"`             // how many tasks are pending
	Summary string    `json:"summary"`           // the reason in one line, for people
	Agents  int       `json:"agents"`            // how many agents were considered
	Refused []Refusal `json:"refused,omitempty"` // why agents were ruled out
	Nearest string    `json:"nearest,omitempty"` // agent that came closest to having enough capacity
	Fits    bool      `json:"fits,omitempty"`    // whether an agent offers enough, so that they only wait for their turn
	// Up to ten jobs that hold a port or idle resources that the tasks need; only in the response for one job.
	Holders []Holder `json:"holders,omitempty"`
	// Root cause, consequence and next step; absent if `summary` says all, as when the tasks only wait for their turn.
	Diagnosis Diagnosis `json:"diagnosis,omitzero"`
}

// Holder is a job that holds resources of an agent.
type Holder struct {
	Job   string `json:"job,omitempty"` // as team/stage/name; absent if the caller may not see it
	Host  string `json:"host"`          // host name of the agent
	Holds string `json:"holds"`         // the resources, for people: "port 5432"
}

// Reservation is a persistent volume on an agent, with the resources that are reserved for its instance.
type Reservation struct {
	Volume    string    `json:"volume,omitempty"` // ID of the volume; absent if the caller may not see its job
	Job       string    `json:"job,omitempty"`    // as team/stage/name; absent likewise
	Instance  int       `json:"instance"`         // number of the instance; 0 for cron and batch jobs
	Resources Resources `json:"resources"`        // including the volume itself
	Ports     []uint32  `json:"ports,omitempty"`  // fixed ports that the instance holds
	InUse     bool      `json:"in_use"`           // true while a task runs on it
}

// Refusal is a reason why agents were ruled out for a task.
type Refusal struct {
	// What ruled agents out: cpus, memory, disk, ports, constraint, limit, …
	Filter string `json:"filter"`
	Detail string `json:"detail"` // details for people: "needs 4, max available is 2.5"
	Agents int    `json:"agents"` // how many agents were ruled out
}

// Agent is a machine, as last reported by Mesos.
type Agent struct {
	ID         string            `json:"id"`                   // Mesos's ID of the agent
	Host       string            `json:"host"`                 // host name of the agent
	URL        string            `json:"url,omitempty"`        // address where the agent itself serves
	Attributes map[string]string `json:"attributes,omitempty"` // attributes that the agent was started with, by name
	Total      Resources         `json:"total"`                // all resources of the agent
	Used       Resources         `json:"used"`                 // reserved by Perigee's tasks and their executors
	Offered    Resources         `json:"offered"`              // free resources that Mesos offers to Perigee now
	Tasks      int               `json:"tasks"`                // how many of Perigee's tasks run on the agent
	// How many executors have ended a run there, and wait for another of its deploy.
	WaitingExecutors int `json:"waiting_executors,omitempty"`
	// Reservations of persistent volumes; only in the response for one agent.
	Reservations []Reservation `json:"reservations,omitempty"`
	// Capacity that is kept for tasks that have yet to start; only in the response for one agent.
	HeldFor []Holder `json:"held_for,omitempty"`
	// State that follows from all holds on the agent; absent unless the agent is frozen or drained.
	Hold *AgentHold `json:"hold,omitempty"`
	// Requests that hold the agent, oldest first, each with its own expiry and deadline.
	Holds []AgentHold `json:"holds,omitempty"`
	// Dedications that apply to the agent. Each of them must admit a job.
	Dedications []Dedication `json:"dedications,omitempty"`
	// Tasks that were there before the agent was dedicated, as far as the caller may see them.
	Intruders []Intruder `json:"intruders,omitempty"`
	// Parts of `total` that are reserved for the scheduler's `mesos.roles`.
	Roles []RoleReservation `json:"roles,omitempty"`
	// What other frameworks have there; absent if they have nothing.
	Others *OtherFrameworks `json:"others,omitempty"`
	// Why no new tasks are placed on the agent; absent when they may be.
	Barred string `json:"barred,omitempty"`
	// Why the agent may be broken, and gets tasks only as a last resort; absent for most agents.
	Suspect string `json:"suspect,omitempty"`
	// Why the agent runs no tasks in container images; absent when it does.
	NoImages string `json:"no_images,omitempty"`
	// Containerizers with which the agent runs images.
	Containerizers []Containerizer `json:"containerizers,omitempty"`
	// What the agent lacks for the other containerizer, or for container ports.
	Lacks []string `json:"lacks,omitempty"`
	// How the agent provides artifacts with `copy: false`: overlay, reflink or copy; absent until a task has shown it.
	ArtifactMethod ArtifactMethod `json:"artifact_method,omitempty"`
	// Why the agent cannot mount artifacts as an overlay; absent when it can, or when that is not known.
	NoOverlay string `json:"no_overlay,omitempty"`
	// When the agent was first seen, or first seen again after it was lost.
	JoinedAt *time.Time `json:"joined_at,omitempty"`
	// Why the agent's resources are not known, while a leader is being replaced: `total` and
	// `offered` are 0 then.
	Note string `json:"note,omitempty"`
	Gone bool   `json:"gone,omitempty"` // true for a held machine on which Mesos has no agent
	// Operations that the caller may perform on the agent now; only when a single agent is read.
	Actions Actions `json:"actions,omitempty"`
}
