package guarantees

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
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
)

var rolloutKey = record.RolloutKey(serviceKey)

// view is what a user who watches the service has seen.
type view struct {
	job       *record.Job
	rollout   *record.Rollout
	deploys   []*deploy // by number
	tasks     []*task   // the live ones, by instance and age
	instances [maxInstances]instance
	changedAt time.Time // of the last change of a task that is not crash-looping

	upstreams       map[string]bool // of the load balancer, by task
	balancerRequest string          // the last one
}

type deploy struct {
	*record.Deploy
	version version
	was     record.DeployState // before this step

	hasSucceeded bool // even if it was rolled back or superseded later
	isUndone     bool // its rollback has begun
	beganPaused  bool // nothing ran, so it moves all instances at once
}

// isUnfinishedMove reports whether a deploy that replaces tasks was superseded.
func (d *deploy) isUnfinishedMove() bool {
	return d.State == superseded && d.Kind != record.DeployKind_DEPLOY_KIND_IN_PLACE
}

type task struct {
	*record.Task
	version     version
	process     *process // nil until it is launched
	mustRestart bool
	wasStarved  bool // when it was created, its instance had had no capacity since the deploy began

	serves      bool // it is in the endpoints
	wasServing  bool // before this step
	wasStopping bool // before this step
	hasServed   bool
	leftAt      time.Time // when it last left the endpoints
}

type instance struct {
	lastServed   version
	lastLaunched version
	placedAt     time.Time // when it was last seen with a process
	home         *agent    // of its last process
	madeWayFor   version   // the target when its task was stopped first, until another one serves
	servedSince  time.Time // zero while it has no endpoint

	isAdded         bool // and has not served since
	isAddedByDeploy bool // likewise
	hasBeenFirst    bool // and thus the canary; in a per-agent service, that changes as agents leave
}

func (t *task) isServing() bool  { return t.serves }
func (t *task) isStopping() bool { return t.StopAt != 0 }
func (t *task) isPlaced() bool   { return t.Host != "" && !t.isStopping() && !t.State.Terminal() }
func (t *task) isRunning() bool  { return t.process.isRunning() && !t.isStopping() }
func (t *task) failsCheck() bool { return t.isRunning() && !t.process.passesCheck() }

func (t *task) isJustPreempted() bool {
	return t.wasServing && t.isStopping() && t.process.agent.isTaken
}

// hadCapacity reports whether a task had a place on an agent until this step.
func (t *task) hadCapacity() bool {
	return t.process != nil && !t.wasStopping && !t.process.agent.isLost
}

func (t *task) String() string {
	s := fmt.Sprintf("instance %d v%d %s %s %s", t.Instance, t.version, t.Id, t.Host, record.StateName(t.State))
	switch {
	case t.isStopping():
		return s + ", stopped: " + t.StopReason
	case t.Host == "" && t.NotBefore != 0:
		return fmt.Sprintf("%s, backs off until %.1fs", s, time.UnixMilli(t.NotBefore).Sub(epoch).Seconds())
	case t.serves:
		return s + ", serves"
	case t.Ready:
		return s + ", ready"
	}
	return s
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
		if d.State == succeeded || d.hasSucceeded && d.State == superseded {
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
	return d.State == failed && d.version == secondVersion && w.phase.update["on_failure"] == "stop"
}

// observe applies the writes of a step, and checks them.
func (w *world) observe(writes []core.Write) {
	if len(writes) == 0 {
		return
	}
	previous, wasScaling := w.rollout, w.awaitsScaling()
	w.rollout, _ = w.journal[rolloutKey].(*record.Rollout)
	for _, write := range writes {
		if j, ok := write.Record.(*record.Job); ok && j.Key == serviceKey {
			w.observeJob(j)
		}
		if d, ok := write.Record.(*record.Deploy); ok && d.Job == serviceKey {
			w.observeDeploy(d)
		}
	}
	if w.job == nil {
		return
	}
	for _, write := range writes {
		if t, ok := write.Record.(*record.Task); ok && t.Job == serviceKey {
			w.observeTask(t)
		} else if write.Record == nil {
			w.tasks = slices.DeleteFunc(w.tasks, func(t *task) bool { return record.TaskKey(t.Id) == write.Key })
		}
	}
	for _, t := range w.tasks {
		t.serves = engine.IsServing(w.job, t.Task)
	}
	w.traceTasks(writes)
	w.checkStep(previous)
	if wasScaling {
		w.checkScaling()
	}
	w.remember()
}

func (w *world) observeJob(j *record.Job) {
	for i := w.job.GetInstances(); i < j.Instances; i++ {
		w.instances[i].isAddedByDeploy = !w.isScaling && !w.service.isPerAgent
	}
	if j.Scaling.GetState() != w.job.GetScaling().GetState() {
		w.tracef("  scaling: %s %s", j.Scaling.GetState(), j.Scaling.GetReason())
	}
	w.job = j
}

func (w *world) observeDeploy(rec *record.Deploy) {
	if int(rec.Number) > len(w.deploys) {
		w.deploys = append(w.deploys, &deploy{version: versionIn(rec.Spec), beganPaused: w.job.GetPaused()})
	}
	d := w.deploys[rec.Number-1]
	d.Deploy = rec
	d.hasSucceeded = d.hasSucceeded || d.State == succeeded
	d.isUndone = d.isUndone || d.State == rollingBack || d.State == rolledBack || d.State == cancelled
	w.tracef("  deploy %d of v%d: %s %s", d.Number, d.version, d.State, d.Reason)
}

func (w *world) observeTask(rec *record.Task) {
	t := w.task(rec.Id)
	if t == nil {
		t = &task{Task: rec, wasStarved: w.isStarved(rec.Instance) && !w.hasCapacity(rec.Instance)}
		w.tasks = append(w.tasks, t)
		slices.SortStableFunc(w.tasks, func(a, b *task) int { return cmp.Compare(a.Instance, b.Instance) })
	}
	t.Task = rec
	t.version = w.deploys[rec.Deploy-1].version
	if !w.crashing.affects(t) {
		w.changedAt = w.now
	}
}

func (w *world) observeProcess(p *process) {
	w.checkLaunch(p.task)
	p.task.process = p
	in := &w.instances[p.task.Instance]
	in.lastLaunched = p.version
	in.home = p.agent
}

func (w *world) traceTasks(writes []core.Write) {
	if w.trace == nil {
		return
	}
	for _, t := range w.tasks {
		isWritten := slices.ContainsFunc(writes, func(write core.Write) bool { return write.Record == t.Task })
		if isWritten || t.serves != t.wasServing {
			w.tracef("  %s", t)
		}
	}
}

// remember makes the step part of the past.
func (w *world) remember() {
	for _, d := range w.deploys {
		hasEnded := d.State != d.was && d.State.Terminal() && d.State != superseded
		isRolledBack := hasEnded && (d.isUndone || d.AwaitsBefore()) && w.target() == w.lastSuccessful()
		if isRolledBack && w.job.Paused { // nothing serves, so the rollback reaches all instances at once
			for i := range w.instances {
				w.instances[i].lastServed = w.target()
			}
		}
		d.was = d.State
	}
	for _, t := range w.tasks {
		w.rememberTask(t)
	}
	w.tasks = slices.DeleteFunc(w.tasks, func(t *task) bool { return t.State.Terminal() })
	w.instances[w.job.InstanceAt(0)].hasBeenFirst = true
	endpoint := find(w.tasks, (*task).isServing)
	for i := range uint32(maxInstances) {
		in := &w.instances[i]
		if !w.isServed(i) {
			in.servedSince = time.Time{}
		} else if in.servedSince.IsZero() {
			in.servedSince = w.now
		}
		if !w.phase.isBlueGreen && !w.job.HasInstance(i) {
			in.isAdded = true
			if !w.service.isPerAgent { // whose instances return with their agents
				in.lastServed = noVersion
			}
		}
		if w.phase.isBlueGreen && endpoint != nil { // a set has the traffic as a whole
			in.lastServed = endpoint.version
		}
	}
}

func (w *world) rememberTask(t *task) {
	in := &w.instances[t.Instance]
	if t.hadCapacity() {
		in.placedAt = w.now
	}
	if t.serves && !t.wasServing {
		t.hasServed = true
		in.lastServed = t.version
		in.madeWayFor = noVersion
		in.isAdded = false
		in.isAddedByDeploy = false
	}
	if t.wasServing && !t.serves {
		t.leftAt = w.now
	}
	if w.isStoppedFirst(t) {
		in.madeWayFor = w.target()
	}
	t.wasServing = t.serves
	t.wasStopping = t.isStopping()
}
