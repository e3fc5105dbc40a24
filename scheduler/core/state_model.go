package core

import (
	"encoding/json"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// job is a job and everything that belongs to it.
type job struct {
	entry[*record.Job]
	dirty          bool   // is in state.dirty
	reconciledStep uint64 // last step that reconciled it
	reconciles     int    // how many times that step did
	pace           pace
	touchAt        int64 // when a timer will reconcile it, Unix ms
	live           int   // number of live tasks
	unreachable    int   // how many of them are in state.unreachable

	team       string
	stage      string
	deploys    []*deploy    // retained deploys, by number
	slots      []*slot      // of a service, by instance number
	wait       *record.Wait // see services.applyWait
	restartsAt int64        // when an instance last lacked a task that it should have; see isRestartQueued
	displaced  []uint32     // instances for which places are kept
	absent     absentCount
	summaries  []slotSummary // by instance
	spareSlots []slot        // allocated, but not yet in slots
	rollout    *jobRollout   // of a service
	roster     *roster       // nil unless it is a per-agent service
	upstreams  *upstreams    // nil while its load balancer has none
	syncQueued bool          // is in balancers.changed
	// deploying is true while offers.deploying counts the job.
	deploying   bool
	deployingIn string             // the role in which it counts
	workflow    *job               // the owner of a task job; nil for other jobs
	coverage    *record.Coverage   // nil if it has done nothing yet
	runs        runList            // unfinished, oldest first
	cron        *interval.Timeline // nil if it has no schedule now
	timeline    *interval.Timeline // like cron, but also set if there are only past schedules
	zone        *time.Location     // the last one that run.location has loaded
	nextInstant int64              // cron instant that a timer is set for, Unix ms; 0 if none
	postponedAt int64              // since when a due instant waits for updates, Unix ms; 0 if none does
	runAwayAt   int64              // when a postponed instant last found the agent of a run away
	ended       []*run             // finished runs of a cron that are kept

	finished   runChain // finished runs that are kept
	emptied    int      // number of slots whose finished tasks its removal has dropped
	accepted   acceptedRuns
	tenant     *tenant   // see tenants.of
	backlogged bool      // is in the backlog of its tenant
	children   childLoad // of a workflow

	estimates estimates
	siblings  *placement.Siblings
	balance   balance
	reserved  placement.Charge // a service's reservation in its budget

	dependency *record.Wait // see services.checkDependencies

	throttling throttling

	userSwitchedAt int64 // of its stage, until replaceEarlierUser has seen that
}

// deploy is a deploy of a job, with its parsed spec.
type deploy struct {
	entry[*record.Deploy]
	class *class
}

// class holds the settings shared by all tasks of a deploy.
type class struct {
	unit         *admit.Unit
	placing      *placement.Class
	job          *job
	deploy       *deploy
	generation   uint32           // its version, as records store it
	spec         *api.Spec        // with defaults
	image        *api.ImageConfig // nil without images
	stageUser    *api.StageUser   // nil unless its tasks run as that
	specJSON     json.RawMessage  // see encodedSpec
	tasks        int              // number of live tasks
	replaceAfter int64
	restart      api.Restart      // backoff between attempts; the defaults for runs
	binder       *binder          // see class.bind
	graph        *flow.Graph      // of a workflow; see class.tasksGraph
	volumes      []api.Volume     // the persistent ones
	digestOfData string           // see class.dataDigest
	isAway       func(*task) bool // state.isAway; only set if it has volumes
	rollsSecrets bool             // new versions of its secrets are deployed

	preflights     preflight.Checks
	preemptionWait preemptionWait

	artifactReason string // of the last task, which the next ones share
}

// slot is an instance of a service.
type slot struct {
	live     []*task         // oldest first
	last     *task           // the one that ended last
	ended    []*task         // finished tasks that are kept
	agent    string          // of a per-agent service: the ID of its agent, "" if it has none
	stored   *storedInstance // nil if it has no record
	attempts uint32          // attempt number of the latest task
	// presumedLost has the unreachable tasks that it no longer waits for, at most one of each version.
	presumedLost []*task
	// unreadyAt is when this leader last saw one of its tasks stop being ready, Unix ms.
	unreadyAt int64
}

// task is one attempt at an instance or a run. rec is durable; each leader rebuilds the other fields.
type task struct {
	entry[*record.Task]
	job   *job
	class *class
	run   *run             // nil for a service
	sized *placement.Class // nil unless it may have another size than its spec; see acquireSize
	placement.TaskState

	replaceAt     int64               // when it may be replaced if it is unreachable; 0 while not known
	placeCheckAt  int64               // see findPlaceAfterLoss; Unix ms
	acceptingIn   uint32              // number of the subscription in which its ACCEPT is in flight, or 0
	stoppingIndex int32               // 1 + its index in tasks.stopping, or 0
	updateRound   uint32              // last reconciliation round with an update for it
	queryBackoff  int32               // delay before the next query of an unconfirmed launch, ms
	reportedAt    int64               // when contact with it was last restored, Unix ms; see master_replayed_updates.go
	killBackoff   int64               // delay before resending KILL, ms
	killNext      int64               // earliest time of the next KILL, Unix ms
	executor      *placement.Executor // of a run; nil if another leader launched it
	endReportedAt int64               // when Mesos first reported its end without a reason, Unix ms
	// Latest end of a task that Mesos already reports as gone, Unix ms; see deferGone.
	goneDeadline int64
	goneUUID     string // of that update, to acknowledge after the task ends

	// The small fields are together, which saves padding.
	retentionState
	listedMissing      bool          // is in state.missing
	isSpared           bool          // see checkLoss
	draining           bool          // its machine is being drained
	isPastDeadline     bool          // of that drain
	foundNoRoom        bool          // while it was pending; see services.isUnplaced
	killQueued         bool          // its KILL waits for room in the window
	killUrgent         bool          // a user waits for this one task, so its next KILL ignores the window
	isKillHeld         bool          // see holdKill
	mayHaveRun         bool          // see markUnreported
	hasFullAccount     bool          // see givesFullAccount
	relaunched         bool          // another task has taken over its attempt
	usesCachedExecutor bool          // its executor starts from its agent's cached copy
	upstream           upstreamState // its state in its load balancer
	announced          bool          // it is in its ServerSets
	exited             bool          // its executor has exited, and the update of its end may not have come yet
}

// retentionState is the state that retention tracks for a finished task or run.
type retentionState struct {
	recorded bool // every history has its last version
	surplus  bool // drop it once recorded
}

// run is one execution of a cron or batch job.
type run struct {
	entry[*record.Run]
	job *job
	retentionState
	task     *task        // the current attempt, nil while the run waits
	workflow *workflowRun // state of a workflow run while it is active
	parent   *run         // the parent workflow run, while that is active

	shared *sharedParameters // that its record refers to, nil if none

	prev, next *run    // links of job.runs, and then of job.finished
	ended      []*task // finished attempts that are kept

	heap  *runHeap // the heap that contains it, nil if none
	key   int64    // heap key: its position in job.runs while it waits, then its deadline
	index int32    // in heap
	bulk  int32    // bytes that count against the limits of unfinished runs; see tenants.addRun
}

// jobRollout is the progress of a service's deploy. A job has one while a deploy is in
// progress, and while a successful blue-green deploy keeps its old set.
type jobRollout struct {
	entry[*record.Rollout]
	job    *job
	deploy *deploy
	policy *steps.Policy

	gateQueriedAt int64 // when the gate was last queried, Unix ms
	gatePending   bool  // the gate has not responded yet
}

// balance is the rebalancing state of a spread service.
type balance struct {
	urgent      bool              // a user requested it, and no move has failed to help
	due         int64             // when the next timerRebalance is due, 0 if none is set
	notBefore   int64             // do not check before: the last check changed nothing
	wait        int64             // delay after the last check, ms
	offersUntil int64             // waiting for offers until then
	measure     placement.Measure // Unevenness.Measure before the last move
}

// deployGroups holds the groups of deploys.
type deployGroups struct {
	byID   map[string]*deployGroup
	active []*deployGroup // oldest first
	ended  []*deployGroup // oldest first
	dirty  []*deployGroup // to advance before the step ends
	// throttled lists the groups that continue after the pause.
	throttled   []*deployGroup
	pause       pause
	justResumed bool // the next member may change, whatever the step has cost
}

// deployGroup is a set of jobs deployed one after the other.
type deployGroup struct {
	entry[*record.Group]
	jobs []*admit.Job // of its members, as they were admitted; nil if another leader has begun it
}

// histories tracks the position of each history of finished records.
type histories struct {
	known []*history // sorted by address
}

type history struct {
	rec  *record.Recorder
	step uint64
	live bool
}

// finishedList lists finished tasks or runs, oldest first. It may contain some that are already dropped.
type finishedList[T finishedRecord] struct {
	all      []T
	recorded int // length of the prefix that every history has
}

// finishedRecord is a task or a run.
type finishedRecord interface {
	comparable
	isGone() bool
	state() *retentionState
	lastEdit() uint64
	endedAt() int64
}

// restoreGrace is the grace period after a restore from a backup, in which nothing is launched.
//
// The backup does not know the tasks that were launched after it was made. They are
// strays, and are adopted or killed once Mesos reports them. Until then a new task could
// duplicate a stray of the same instance or run. So nothing is launched until Mesos has
// reported all of its tasks and no stray is left.
//
// To detect when it has, the scheduler reconciles a sentinel task that never existed, after querying all others. Mesos
// responds in order, and does not respond for the sentinel while a new master still waits for agents to reregister.
type restoreGrace struct {
	since    int64               // start, Unix ms
	retryAt  int64               // when to query all tasks again
	backoff  int64               // delay before the following retry, ms
	reported bool                // Mesos has reported all of its tasks
	strays   map[string]struct{} // that have not ended
	killed   int                 // strays killed so far
}

// idempotency stores the replies to requests with an idempotency key.
type idempotency struct {
	replies map[string]*record.IdempotentReply
	order   []string // keys, oldest first
}

// webhook is a webhook with its position and its dead letters.
type webhook struct {
	entry[*record.Webhook]
	cursor *record.WebhookCursor // nil until it was first saved
	dead   []*record.DeadLetter  // oldest first
}

// subscription is this scheduler's subscription to a Mesos master.
type subscription struct {
	subscribed bool
	listed     bool // this leader has had a list of agents
	since      int64
	master     string
	round      uint32 // reconciliation round; see task.updateRound
	firstRound uint32 // of this subscription

	number       uint32 // counts this leader's subscriptions
	windows      windows
	stalls       stalls
	offerTimeout int64 // see Agents.OfferTimeout
	listDeferred bool  // see firstListDelay
	kills        killQueue
	taskListing  taskListing
}
