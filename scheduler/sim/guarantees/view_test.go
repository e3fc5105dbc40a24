package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	inProgress  = record.DeployState_DEPLOY_STATE_IN_PROGRESS
	succeeded   = record.DeployState_DEPLOY_STATE_SUCCEEDED
	failed      = record.DeployState_DEPLOY_STATE_FAILED
	superseded  = record.DeployState_DEPLOY_STATE_SUPERSEDED
	rollingBack = record.DeployState_DEPLOY_STATE_ROLLING_BACK
	rolledBack  = record.DeployState_DEPLOY_STATE_ROLLED_BACK
	cancelled   = record.DeployState_DEPLOY_STATE_CANCELLED

	maxInstances = 10
	maxVersions  = 10
)

var rolloutKey = record.RolloutKey(serviceKey)

// view is what a user who watches the service has seen.
type view struct {
	job          *record.Job
	rollout      *record.Rollout
	deploys      []*deploy // by number
	tasks        []*task   // the live ones, by instance and age
	presumedLost []*task   // they count for nothing, unless they return
	instances    [maxInstances]instance
	obstructedAt time.Time // when isObstructed last held
	changedAt    time.Time // of the last change of a task that is not crash-looping

	upstreams       map[string]bool // of the load balancer, by task
	balancerRequest string          // the last one
	dependency      dependencyOutage
}

type deploy struct {
	*record.Deploy
	version version
	was     record.DeployState // before this step

	hasSucceeded bool // even if it was rolled back or superseded later
	isUndone     bool // its rollback has begun
	keepsData    bool // it has failed after a new version may have started on a persistent volume
	beganPaused  bool // nothing ran, so it moves all instances at once
	restoresSize bool // its rollback must, since nothing else has changed the count
	sizeBefore   int

	promoted   uint32 // the steps before this one may end at once
	isRejected bool   // by its gate
	mustFail   bool   // its canary has failed a check

	progressAt       time.Time // when it or its rollback began, or it got a further instance ready
	maxReady         int       // instances, so far
	lostAgents       int       // of a per-agent service, under new tasks that had not been ready
	failuresOfGone   int       // on the agents of a per-agent service that have left
	hasLostAllAgents bool      // which is not blamed on its version

	// By instance, since it began:
	reached        [maxInstances]bool // it got a task of the deploy's version, or made way for one
	hadRoom        [maxInstances]bool // it had a process
	hadPlace       [maxInstances]bool // it had a task on an agent, even if that was lost
	failures       [maxInstances]int  // of tasks of the deploy's version
	wasDown        [maxInstances]bool // it has not served since before the rollback
	mayHaveSkipped bool               // its rollback has had a reason to go on without an instance
	returnFailures [maxInstances]int  // of tasks of the version that it returns to
}

func (d *deploy) isBounce() bool  { return d.Kind == record.DeployKind_DEPLOY_KIND_BOUNCE }
func (d *deploy) isInPlace() bool { return d.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE }

// isComplete reports whether a deploy has succeeded, or was rolled back to the end.
func (d *deploy) isComplete() bool {
	return d.State == succeeded || d.State == rolledBack || d.State == cancelled && d.isUndone
}

// isStoppedRollback reports whether the deploy of a rollback has ended halfway. Its version takes the place of the last
// successful one.
func (d *deploy) isStoppedRollback() bool {
	return d.isRollback() && d.State.Terminal() && d.State != succeeded && !d.isUndone
}

// isRollingBack reports whether a rollback of either kind is in progress, or was before this step.
func (d *deploy) isRollingBack() bool {
	isMoving := d.was == inProgress || d.State == inProgress
	return d.was == rollingBack || d.State == rollingBack || d.isRollback() && isMoving
}

// hasLeftInstances reports whether a rollback of either kind has stopped.
func (d *deploy) hasLeftInstances() bool {

	hasFailedReturn := d.State == failed && d.isUndone && !d.AwaitsBefore()
	return d.isStoppedRollback() || hasFailedReturn

}

// owns reports whether a task runs the deploy's spec. A second deploy of a version replaces the tasks of the first.
func (d *deploy) owns(t *task) bool {
	keepsTasks := d.isInPlace() || d.Generation != 0
	return t.Deploy == d.Number || keepsTasks && t.version == d.version
}

// isUnfinishedMove reports whether a deploy that replaces tasks was superseded.
func (d *deploy) isUnfinishedMove() bool {
	return d.State == superseded && !d.isInPlace()
}

type instance struct {
	lastServed   version
	readyOn      version // of its last ready task, since it was added
	readyIn      uint32  // the deploy of that task
	floor        version // the oldest that may open its volumes
	lastCrashed  *task   // of those that have served; may be nil
	lastEnded    *task   // may be nil
	lastLaunched version
	lastStarted  version // whose command has last run, since a deploy or rollback last completed
	mayHaveRun   version // of a later task, if its agent was lost during its start
	crashes      [maxVersions]int
	isResuming   bool      // it has not been ready since its job was paused
	home         *agent    // of its last process
	starvedFor   version   // of the last task that it got while it had had no capacity since a deploy began
	madeWayFor   version   // the target when its task was stopped first, until another one serves
	returnedTo   version   // what a rollback has given it as its only task, until one serves
	servedSince  time.Time // zero while it has no endpoint

	wasStoppedFirst bool // its last task that served, and no other has since
	wasMoved        bool // its last stop before a ready replacement was for a drain or restart
	isAdded         bool // and has not served since
	isAddedByDeploy bool // likewise
}

func (v *view) size() int       { return int(v.job.Instances) }
func (v *view) latest() *deploy { return v.deploys[len(v.deploys)-1] }

func (v *view) wants(instance uint32) bool { return !v.job.Paused && v.job.HasInstance(instance) }

// awaitsScaling reports whether a spec that needed no deploy has yet to get its verdict.
func (v *view) awaitsScaling() bool { return v.job.GetScaling().GetState() == inProgress }

// wanted yields the instances that should run.
func (v *view) wanted(yield func(uint32) bool) {
	for i := range uint32(maxInstances) {
		if v.wants(i) && !yield(i) {
			return
		}
	}
}

func (v *view) task(id string) *task { return find(v.tasks, func(t *task) bool { return t.Id == id }) }

func (v *view) hasTask(instance uint32, matches func(*task) bool) bool {
	return slices.ContainsFunc(v.tasks, func(t *task) bool { return t.Instance == instance && matches(t) })
}

func (v *view) runningTasks() []*task {
	return slices.DeleteFunc(slices.Clone(v.tasks), func(t *task) bool { return !t.isRunning() })
}

func (v *view) isServed(instance uint32) bool { return v.hasTask(instance, (*task).isServing) }

func (v *view) instancesWith(matches func(*task) bool) (n int) {
	for i := range v.wanted {
		if v.hasTask(i, matches) {
			n++
		}
	}
	return n
}

func (v *view) lastSuccessful() version {
	for _, d := range slices.Backward(v.deploys) {
		if d.State == succeeded || d.isStoppedRollback() {
			return d.version
		}
	}
	return noVersion
}

// lastSucceeded is like lastSuccessful, but ignores rollbacks that have stopped.
func (v *view) lastSucceeded() version {
	for _, d := range slices.Backward(v.deploys) {
		if d.State == succeeded {
			return d.version
		}
	}
	return noVersion
}

// target returns the version that instances are moving to, or have moved to.
func (w *world) target() version {
	for _, d := range slices.Backward(w.deploys) {
		if d.AwaitsBefore() && !d.isUndone {
			continue
		}
		if d.State == inProgress || w.isStoppedByFailure(d) {
			return d.version
		}
		break
	}
	return w.lastSuccessful()
}

func (w *world) isStoppedByFailure(d *deploy) bool {
	asksToStop := d.version == secondVersion && w.phase.update["on_failure"] == "stop"
	return d.State == failed && (asksToStop || d.keepsData)
}
