package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Core is divided into subsystems: types with one area of responsibility each. They are listed in dependency order, and
// a subsystem uses only the ones listed before it. TestSubsystems enforces that.
//
// Each kind of record has owners: the only subsystems that may create, change or delete it, directly or through a
// helper such as a method of state. TestSubsystems reads this table. A kind has the name of its key in package record.
//
//	Accepted       runs
//	Agent          census
//	Cluster        jobs master requests Core
//	Coverage       runs
//	DeadLetter     webhooks
//	Dedication     dedications
//	Deferred       quarantines
//	Deploy         retention runs rollouts jobs deploys groups quarantines
//	Estimate       runs
//	Firehose       webhooks
//	Group          rollouts jobs deploys groups quarantines
//	HeldMachine    holds
//	HoldRequest    holds
//	Idempotency    requests
//	Instance       retention offers tasks rosters services rollouts jobs deploys groups Core
//	Job            tasks runs workflows rosters services rollouts jobs deploys oneOffs groups master
//	Job            quarantines requests Core
//	JobGrants      identities
//	Leader         master Core
//	Parameters     retention runs Core
//	Pool           pools
//	Quarantine     quarantines
//	Quota          quotas
//	Recorder       retention
//	ReplyChunk     requests
//	Repository     groups requests
//	Rollout        tasks rosters services rollouts jobs deploys groups master Core
//	Run            retention tasks runs pools workflows
//	RunGroup       retention runs quarantines
//	Sealed         secrets
//	SealedSigning  secrets identities
//	Secret         secrets
//	SignOut        tokens
//	SigningKeys    identities
//	StageUser      users
//	Stop           stops Core
//	Task           retention offers tasks runs services holds secrets users deploys master quarantines Core
//	Token          tokens
//	Unrepaired     retention runs quarantines
//	Upstreams      balancers
//	Volume         offers holds volumes oneOffs master
//	Webhook        webhooks
//	WebhookCursor  webhooks
//	WebhookTail    webhooks

// state is shared by all subsystems: jobs and everything that belongs to them, agents, and timers.
type state struct {
	ledger
	cfg      Config
	trust    api.Trust // for executors
	leader   *record.Leader
	absent   service.AbsentAgents // as in the cluster's record
	caller   *admit.Caller        // of the request being executed
	nextStep int64                // see stepAt
	// scratchTimeline is a single-entry timeline that setTaskState reuses.
	scratchTimeline *record.Timeline

	jobByKey        map[string]*job
	taskByID        map[string]*task
	deployGroups    deployGroups
	runGroups       runGroups
	placer          *placement.Placer
	mesos           subscription
	listing         listing
	graceEndedAt    int64 // when the restore grace period ended, if this leader saw it
	clockJumpedAt   int64 // when the clock last jumped forward, 0 if this leader saw no jump
	recoveringUntil int64 // see recordDeath
	noExpiryUntil   int64 // nothing expires by age before this time

	timers    timers
	instants  timers  // cron instants, by the wall clock
	dirty     []*job  // to reconcile before the step ends
	unready   []*task // the live tasks that were not ready when they were loaded, by ID, until resume
	wokenRuns []*run  // workflow runs to advance before the step ends
	holdsDue  int64   // when the next timerHold is due, 0 if none is set

	dependents dependents
	storage    storage
	suspicion  suspicion

	trace       tracker
	quarantined quarantineSet

	stops   map[api.Work]*record.Stop
	budgets map[BudgetKey]*placement.Budget
	// stageUsers has the Unix users that Perigee has given, by team/stage.
	stageUsers map[string]*record.StageUser
	// signingKeys has the public keys of workload identity; nil before the first.
	signingKeys *record.SigningKeys
	// secretByName has the stored secrets, without their values.
	secretByName map[string]*record.Secret
	// repositories has the Git repositories, by RepositoryActor.
	repositories map[string]*repositoryState
	running      int // launched, live tasks
	losses       losses
	missing      missingTasks
	unreachable  unreachableSet
	connections  connection.Agents
	outageSigns  outageSigns
	pings        map[*task]pingState
	hasPerAgent  bool // this leader has seen a per-agent service
}

// retention prunes finished tasks, runs and old deploys from the journal. With a history, records are pruned once the
// history has stored them and they are old enough, or when there are too many. Without one, they are pruned only when
// there are too many.
type retention struct {
	*state
	tasks        finishedList[*task]
	runs         finishedList[*run]
	heldTasks    []*task // expired, but a deploy in progress may quote them
	heldRuns     []*run  // expired, but were retained until their workflow run ended
	rolloutEnded bool    // heldTasks must be checked again
	dropped      int     // tasks and runs dropped but still in the lists above
	pause        pause   // of pruning
	histories    histories
	through      uint64 // every history has the records that finished up to this step
	unrecorded   int    // finished records dropped before every history had them
}

// census emits one event for each agent that joins or is lost, even across leader changes. Only the master's agent list
// shows that an agent joined: an offer may still arrive from an agent that is already gone.
//
// It is separate from placement, which also tracks agents but forgets unusable ones.
type census struct {
	*state
	known map[string]*record.Agent // durable, or written by this step
	// gone holds the agents removed while the master's list is being fetched. The list may
	// be older than that and still contain them. It is nil when no list is being fetched.
	gone map[string]bool
	// joining and leaving are the differences from the last list not yet reported.
	joining     []placement.Agent
	leaving     []string
	nextBatchAt int64 // when to report the next batch, Unix ms
}

// offers decides when to request offers from Mesos and when to decline them.
type offers struct {
	*state
	roleOffers     // of the scheduler's own role
	further        []*furtherRole
	turnsCheckedAt int64 // Unix ms
	// hasFreedForOwnRole means that a further role has declined unreserved resources since the last REVIVE.
	hasFreedForOwnRole bool

	freed          bool             // a task ended in this step
	needsRevive    bool             // no REVIVE was sent since a task ended
	passedAt       int64            // when the last placement pass began, Unix ms
	rebalanceUntil map[string]int64 // by role: keep requesting offers until then, to rebalance spread services
	timer          int64            // when the next timerOffers is due, 0 if none is set
	// deploying counts the services with a deploy in progress that is not paused: their
	// next instances will be pending soon.
	deploying   int
	deployingIn map[string]int // by role
	large       largeLaunches
	pulls       []pendingPull
	room        int   // how many more tasks this placement pass may launch
	throttledAt int64 // when the launch window last had no room for a pending task, Unix ms
	paced       bool  // passLimits limited the last pass, not the launch window

	holdsReplacements bool // see isHeldForReturn

	definitions definitionEncoder
}

// tasks starts and stops tasks.
type tasks struct {
	*state
	offers    *offers
	retention *retention
	// onEnd is called when a task ends. It is the only call to a subsystem listed later: a run or an instance may need
	// its next task immediately.
	onEnd func(*task)

	stopping []*task // live and launched tasks that are being stopped
	toResend []*task // those whose KILL this subscription has yet to repeat
	// returnedAgents have just reconnected. A master that did not know an agent has dropped the KILLs for its tasks.
	returnedAgents map[string]bool

	healthSkipRetries map[*task]healthSkipRetry
}

// stops suspends kinds of work in the whole cluster.
type stops struct {
	*state
	offers   *offers
	tasks    *tasks
	released []*task // see replaceAll
}

// preemption stops other tasks to free capacity for production tasks.
type preemption struct {
	*state
	tasks    *tasks
	census   *census
	next     int64 // earliest time of the next attempt, Unix ms
	resumeAt int   // the lane at which the last attempt used up its budget
	timerAt  int64 // the last value of next that a timer was set for
}

// runs starts and retries the runs of crons and batch jobs.
type runs struct {
	*state
	tasks     *tasks
	offers    *offers
	retention *retention

	staged       map[uint64]stagedInput // by sequence number
	heldForMesos []*job                 // see holdForMesos
}

// pools limits how many child runs of workflows use a shared resource concurrently.
type pools struct {
	*state
	byName map[string]*pool
}

// workflows starts workflow runs and their child runs. Child runs are ordinary runs and do not depend on this
// subsystem.
type workflows struct {
	*state
	runs      *runs
	pools     *pools
	retention *retention
}

// rosters decides which agents have instances of per-agent services.
type rosters struct {
	*state
	tasks    *tasks
	jobs     []*job // the per-agent services, and some that were removed
	queue    []*job // waiting to be reconciled, oldest first
	turn     *job   // the last one that had its turn
	turnStep uint64 // the step of that turn
	pause    pause
}

// services manages the instances of services, in and outside deploys.
type services struct {
	*state
	tasks  *tasks
	offers *offers

	snapshot snapshot
	// uncheckedDrains has the hosts whose drains need no preflights.
	uncheckedDrains map[string]bool

	scanStep  uint64 // the last one that checked a stop
	scanLimit int    // of Placer.Visits for such checks in that step
}

// rollouts moves the instances of services to the spec of a deploy, checks their
// progress, and rolls them back.
type rollouts struct {
	*state
	runs      *runs
	services  *services
	tasks     *tasks
	offers    *offers
	retention *retention
	waiting   []rollout.Instance // reused by describe
}

// balancers keeps load balancers up to date with the instances of services. Instances are not ready until
// their load balancer has confirmed them.
type balancers struct {
	*state
	tasks    *tasks
	rollouts *rollouts
	changed  []*job // reconciled since the last syncChanged
	lists    uint64 // how many lists of the load balancer's instances were requested
}

// holds keeps new tasks off machines, and moves running ones away.
type holds struct {
	*state
	offers   *offers
	tasks    *tasks
	services *services
	census   *census
	holdIndex
}

// dedications sets agents aside for some jobs.
type dedications struct{ *state }

// quotas enforces the quotas of teams.
type quotas struct {
	*state
	records map[string]*record.Quota // by team
}

// volumes keeps the persistent volumes and reservations in Mesos in line with jobs. It is placement's Reserver.
type volumes struct {
	*state
	offers *offers
	tasks  *tasks
	quotas *quotas

	census       volumeCensus
	reconciledIn uint64       // the last step that reconciled a set
	busy         []*volumeSet // those with pending tasks or unsettled volumes, in the order of their turns
	isDue        bool         // there are new offers or goals for them
	dueAt        int64        // when to serve them anyway, Unix ms
	reviveAt     int64        // when to request offers for them again, Unix ms
	room         int          // how many more actions this step may take
}

// secrets keeps the versions of stored secrets, and knows which jobs use them.
type secrets struct{ *state }

// users gives teams and stages their own Unix users.
type users struct{ *state }

// identities keeps the keys that sign tasks' identity tokens, and the roles of jobs in the API.
type identities struct {
	*state
	grants map[string]*record.JobGrants // by the team of the jobs
}

// admission applies the rules of package admit to the current state.
type admission struct {
	*state
	pools    *pools
	rollouts *rollouts
	// matches caches MatchingAgents for the step matchesStep, since several rules ask about each member of a group.
	matches     map[*admit.Unit]int
	matchesStep uint64
}

// jobs pauses, resumes, scales and removes jobs.
type jobs struct {
	*state
	admission *admission
	rollouts  *rollouts
	runs      *runs
	tasks     *tasks
	offers    *offers
	retention *retention
}

// deploys starts deploys, of a new spec or of an earlier one.
type deploys struct {
	*state
	admission *admission
	secrets   *secrets
	users     *users
	rosters   *rosters
	jobs      *jobs
	rollouts  *rollouts
	runs      *runs
	tasks     *tasks
	offers    *offers
	retention *retention
}

// oneOffs runs tasks on volumes outside of their jobs: for a user's command, and before a volume is destroyed.
type oneOffs struct {
	*state
	holds   *holds
	volumes *volumes
	deploys *deploys
}

// groups deploys several jobs one after the other, and rolls all of them back if one
// fails.
type groups struct {
	*state
	quotas   *quotas
	deploys  *deploys
	jobs     *jobs
	rollouts *rollouts
}

// master handles the subscription to the Mesos master: status updates, reconciliation
// and tasks that should not be running.
type master struct {
	*state
	stops  *stops
	runs   *runs
	tasks  *tasks
	offers *offers
	census *census

	roles      roleSubscription
	grace      restoreGrace
	round      round
	implicitAt int64            // when the last implicit RECONCILE was sent, Unix ms
	expiryAt   int64            // of the timer that expires the response time, Unix ms
	listedAt   int64            // when the last list of agents came, Unix ms
	overdue    taskScan         // of overdue agents, to mark their tasks as unreachable
	returned   taskScan         // of agents that have returned, to query their tasks
	toConfirm  []*task          // launched tasks without an update, to query
	strays     map[string]int64 // tasks that should not be running: when to send the next KILL
	cleanExits map[string]int64 // when executors exited with status 0

	outageTimerAt    int64 // of the last timerOutage, Unix ms
	absenceTouchAt   int64 // of the pending timerAbsence, Unix ms; 0 if there is none
	absenceTouchedAt int64 // when the last one fired, Unix ms
}

// quarantines begins and ends quarantines, and handles the requests and status updates for quarantined objects.
type quarantines struct {
	*state
	master    *master
	retention *retention
}

// webhooks holds the webhooks, their positions in the event stream, and their dead
// letters.
type webhooks struct {
	*state
	maxPerTeam, maxTotal int // limits on the number of webhooks

	byID map[string]*webhook
	tail *record.WebhookTail // nil until it was first saved
	dead int                 // dead letters of all webhooks

	// Loaded records, held until link is called.
	cursors []*record.WebhookCursor
	letters []*record.DeadLetter
}

// tokens holds the API tokens, including expired and revoked ones that are still kept.
type tokens struct {
	*ledger
	byID     map[string]*record.Token
	signOuts map[string]*record.SignOut // by session
}

// requests executes each user request once and writes the audit log.
type requests struct {
	*state
	retention   *retention
	tasks       *tasks
	runs        *runs
	workflows   *workflows
	pools       *pools
	services    *services
	rollouts    *rollouts
	holds       *holds
	dedications *dedications
	stops       *stops
	quotas      *quotas
	volumes     *volumes
	secrets     *secrets
	users       *users
	identities  *identities
	jobs        *jobs
	deploys     *deploys
	oneOffs     *oneOffs
	groups      *groups
	webhooks    *webhooks
	tokens      *tokens
	quarantines *quarantines
	idempotency idempotency
	notes       []auditField // for the audit entry of the current request
}

// Core is the scheduler's state and its decisions. The package comment says how to use it.
type Core struct {
	state
	elected      *Elected                         // nil until this scheduler leads
	loopsCut     int                              // how often isLooping was true
	explanations map[*placement.Class]explanation // as of the last Observe

	retention   retention
	census      census
	offers      offers
	tasks       tasks
	stops       stops
	preemption  preemption
	runs        runs
	pools       pools
	workflows   workflows
	rosters     rosters
	services    services
	rollouts    rollouts
	balancers   balancers
	holds       holds
	dedications dedications
	quotas      quotas
	volumes     volumes
	secrets     secrets
	users       users
	identities  identities
	admission   admission
	jobs        jobs
	deploys     deploys
	oneOffs     oneOffs
	groups      groups
	master      master
	webhooks    webhooks
	tokens      tokens
	quarantines quarantines
	requests    requests
}
