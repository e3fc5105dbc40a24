package guarantees

import (
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// task is a task of the service, with its past.
type task struct {
	*record.Task
	version       version
	process       *process     // nil until it is launched
	agent         *agent       // nil until it is placed
	announced     *record.Task // the record that its last announcement confirmed
	isRequested   bool         // a deploy or rollback to its version has created it
	isNew         bool         // this step has created it
	isKilled      bool         // by the user
	wasAlone      bool         // at its stop, its instance had no other launched task, not even a stopping one
	wasReplaced   bool         // at its stop, another task served its instance
	wasDrained    bool
	isNeedless    bool // the task that it was to replace has returned
	hasOverlapped bool // another task of its instance has overlapped with it; for a stopping task, since its stop
	mustRestart   bool // it served the instance that was restarted
	mayRestart    bool // its instance was restarted

	serves         bool // it is in the endpoints
	wasServing     bool // before this step
	wasStopping    bool // before this step
	hasServed      bool
	wasReady       bool // before this step
	wasReadyAtStop bool

	servedUntilCutOff bool      // it was in the endpoints when it became unreachable
	hasLostAgent      bool      // its deploy has counted that
	leftAt            time.Time // when it last left the endpoints
}

func (t *task) isServing() bool  { return t.serves }
func (t *task) isStopping() bool { return t.StopAt != 0 }
func (t *task) isPlaced() bool   { return t.Host != "" && !t.isStopping() && !t.State.Terminal() }
func (t *task) isRunning() bool  { return t.process.isRunning() && !t.isStopping() }
func (t *task) failsCheck() bool { return t.isRunning() && !t.process.passesCheck() }

// isMarked reports whether a restart or drain has asked for the task's replacement.
func (t *task) isMarked() bool {
	return t.mayRestart || t.wasDrained || t.isLaunched() && t.agent.isDrained
}

// isStoppedFor reports whether the task's timeline names a deploy as the reason for its stop.
func (t *task) isStoppedFor(d *deploy) bool {
	return t.isStopping() && strings.HasPrefix(t.GetStopReason(), fmt.Sprint("replaced by deploy ", d.Number))
}

func (t *task) isStoppedForReturn() bool {
	return t.isStopping() && strings.HasPrefix(t.GetStopReason(), "rolling back to deploy")
}

func (t *task) isJustPreempted() bool {
	return t.wasServing && t.isStopping() && t.process.agent.isTaken
}

func (t *task) isPending() bool     { return t.agent == nil }
func (t *task) isLaunched() bool    { return t.agent != nil && !t.State.Terminal() }
func (t *task) isCutOff() bool      { return t.isLaunched() && t.agent.isLost }
func (t *task) isAvailable() bool   { return t.serves && !t.isCutOff() }
func (t *task) isActive() bool      { return !t.isStopping() && !t.State.Terminal() }
func (t *task) isUnreachable() bool { return t.State == record.TaskState_TASK_STATE_UNREACHABLE }
func (t *task) hasCrashed() bool {
	hasExited := t.State == record.TaskState_TASK_STATE_FAILED || t.State == record.TaskState_TASK_STATE_FINISHED
	return hasExited && !t.isStopping()
}
func (t *task) hasProcess() bool { return t.process != nil && !t.process.hasEnded }
func (t *task) lingers() bool    { return t.hasProcess() && t.process.lingers }

func (t *task) String() string {
	s := fmt.Sprintf("instance %d v%d %s %s %s", t.Instance, t.version, t.Id, t.Host, record.StateName(t.State))
	switch {
	case t.isStopping():
		return s + ", stopped: " + t.GetStopReason()
	case t.Host == "" && t.NotBefore != 0:
		return fmt.Sprintf("%s, backs off until %.1fs", s, time.UnixMilli(t.NotBefore).Sub(epoch).Seconds())
	case t.serves:
		return s + ", serves"
	case t.Ready:
		return s + ", ready"
	}
	return s
}
