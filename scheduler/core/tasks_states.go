package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Short names of the record's enumerations.
const (
	taskPending     = record.TaskState_TASK_STATE_PENDING
	taskLaunching   = record.TaskState_TASK_STATE_LAUNCHING
	taskStaging     = record.TaskState_TASK_STATE_STAGING
	taskStarting    = record.TaskState_TASK_STATE_STARTING
	taskRunning     = record.TaskState_TASK_STATE_RUNNING
	taskKilling     = record.TaskState_TASK_STATE_KILLING
	taskUnreachable = record.TaskState_TASK_STATE_UNREACHABLE
	taskFinished    = record.TaskState_TASK_STATE_FINISHED
	taskFailed      = record.TaskState_TASK_STATE_FAILED
	taskKilled      = record.TaskState_TASK_STATE_KILLED
	taskLost        = record.TaskState_TASK_STATE_LOST

	runWaiting   = record.RunState_RUN_STATE_WAITING
	runActive    = record.RunState_RUN_STATE_ACTIVE
	runSucceeded = record.RunState_RUN_STATE_SUCCEEDED
	runFailed    = record.RunState_RUN_STATE_FAILED
	runCancelled = record.RunState_RUN_STATE_CANCELLED
	runSkipped   = record.RunState_RUN_STATE_SKIPPED
	runMissed    = record.RunState_RUN_STATE_MISSED

	deployInProgress  = record.DeployState_DEPLOY_STATE_IN_PROGRESS
	deployRollingBack = record.DeployState_DEPLOY_STATE_ROLLING_BACK
	deployRolledBack  = record.DeployState_DEPLOY_STATE_ROLLED_BACK
	deploySucceeded   = record.DeployState_DEPLOY_STATE_SUCCEEDED
	deployFailed      = record.DeployState_DEPLOY_STATE_FAILED
	deploySuperseded  = record.DeployState_DEPLOY_STATE_SUPERSEDED
	deployCancelled   = record.DeployState_DEPLOY_STATE_CANCELLED
)

// transitions is the state machine of a task: the states that may follow each state. Any
// other update from Mesos is stale, repeated or wrong, and is only acknowledged. LOST is
// final: if Mesos finds the task again, it is killed.
var transitions = map[record.TaskState][]record.TaskState{
	taskPending: {taskLaunching, taskKilled},
	taskLaunching: {taskStaging, taskStarting, taskRunning, taskKilling, taskUnreachable, taskFinished, taskFailed,
		taskKilled, taskLost},
	taskStaging: {taskStarting, taskRunning, taskKilling, taskUnreachable, taskFinished, taskFailed,
		taskKilled, taskLost},
	taskStarting: {taskRunning, taskKilling, taskUnreachable, taskFinished, taskFailed, taskKilled, taskLost},
	taskRunning:  {taskKilling, taskUnreachable, taskFinished, taskFailed, taskKilled, taskLost},
	taskKilling:  {taskUnreachable, taskFinished, taskFailed, taskKilled, taskLost},
	taskUnreachable: {taskStaging, taskStarting, taskRunning, taskKilling, taskFinished, taskFailed,
		taskKilled, taskLost},
}

func canTransition(from, to record.TaskState) bool {
	return slices.Contains(transitions[from], to)
}

// Short names of the phases.
const (
	phaseMoving      = record.RolloutPhase_ROLLOUT_PHASE_MOVING
	phaseBaking      = record.RolloutPhase_ROLLOUT_PHASE_BAKING
	phaseGate        = record.RolloutPhase_ROLLOUT_PHASE_GATE
	phasePromotion   = record.RolloutPhase_ROLLOUT_PHASE_PROMOTION
	phaseFinishing   = record.RolloutPhase_ROLLOUT_PHASE_FINISHING
	phaseBefore      = record.RolloutPhase_ROLLOUT_PHASE_BEFORE
	phaseKeeping     = record.RolloutPhase_ROLLOUT_PHASE_KEEPING
	phaseRollingBack = record.RolloutPhase_ROLLOUT_PHASE_RETURNING

	pauseByPerson  = record.RolloutPause_ROLLOUT_PAUSE_BY_PERSON
	pauseByFailure = record.RolloutPause_ROLLOUT_PAUSE_BY_FAILURE

	waitBudget             = record.WaitKind_WAIT_KIND_BUDGET
	waitRoom               = record.WaitKind_WAIT_KIND_ROOM
	waitObstacle           = record.WaitKind_WAIT_KIND_OBSTACLE
	waitStandIn            = record.WaitKind_WAIT_KIND_STAND_IN
	waitServerSet          = record.WaitKind_WAIT_KIND_SERVER_SET
	waitBalancerSettings   = record.WaitKind_WAIT_KIND_BALANCER_SETTINGS
	waitBalancerTraffic    = record.WaitKind_WAIT_KIND_BALANCER_TRAFFIC
	waitNoMaster           = record.WaitKind_WAIT_KIND_NO_MASTER
	waitUnconfirmed        = record.WaitKind_WAIT_KIND_UNCONFIRMED
	waitSurplusStopping    = record.WaitKind_WAIT_KIND_SURPLUS_STOPPING
	waitSurplusUnconfirmed = record.WaitKind_WAIT_KIND_SURPLUS_UNCONFIRMED
	waitSurplusServing     = record.WaitKind_WAIT_KIND_SURPLUS_SERVING
	waitAnnouncement       = record.WaitKind_WAIT_KIND_ANNOUNCEMENT
	waitCredentials        = record.WaitKind_WAIT_KIND_CREDENTIALS
	waitBalancerProblem    = record.WaitKind_WAIT_KIND_BALANCER_PROBLEM
	waitPreemption         = record.WaitKind_WAIT_KIND_PREEMPTION
)

// Short names of the timed actions.
const (
	timedScale      = record.TimedAction_TIMED_ACTION_SCALE
	timedPause      = record.TimedAction_TIMED_ACTION_PAUSE
	timedSkipHealth = record.TimedAction_TIMED_ACTION_SKIP_HEALTH
)
