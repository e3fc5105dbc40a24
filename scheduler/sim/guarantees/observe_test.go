package guarantees

import (
	"cmp"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// observe applies the writes of a step, and checks them.
func (w *world) observe(writes []core.Write) {
	if len(writes) == 0 {
		return
	}
	previous, wasScaling := w.rollout, w.awaitsScaling()
	w.rollout, _ = w.journal[rolloutKey].(*record.Rollout)
	if previous.GetPaused() && w.rollout.GetDeploy() == previous.Deploy && !w.rollout.Paused {
		clear(w.latest().failures[:]) // a resumed deploy gets its retries again
	}
	for _, write := range writes {
		if j, ok := write.Record.(*record.Job); ok && j.Key == serviceKey {
			w.observeJob(j)
		}
		if hold, ok := write.Record.(*record.Hold); ok && w.batch == nil {
			w.observeHold(hold)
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
		w.deploys = append(w.deploys, &deploy{version: versionIn(rec.Spec), beganPaused: w.job.GetPaused(),
			progressAt: w.now, sizeBefore: w.sizeAtRequest})
	}
	d := w.deploys[rec.Number-1]
	d.Deploy = rec
	d.hasSucceeded = d.hasSucceeded || d.State == succeeded
	d.isUndone = d.isUndone || d.State == rollingBack || d.State == rolledBack || d.State == cancelled
	w.tracef("  deploy %d of v%d: %s %s", d.Number, d.version, d.State, d.Reason)
}

func (w *world) observeTask(rec *record.Task) {
	t := w.task(rec.Id)
	if t == nil && rec.State.Terminal() {
		return
	}
	if t == nil {
		t = &task{Task: rec, isNew: true, wasStarved: w.isStarved(rec.Instance) && !w.hasCapacity(rec.Instance)}
		w.tasks = append(w.tasks, t)
		slices.SortStableFunc(w.tasks, func(a, b *task) int { return cmp.Compare(a.Instance, b.Instance) })
	}
	w.checkLoss(t, rec)
	t.Task = rec
	t.version = w.deploys[rec.Deploy-1].version
	if t.isNew {
		t.isRequested = w.rollout != nil && t.version == w.target()
	}
	if t.agent == nil && t.Host != "" {
		t.agent = w.agent(t.Host)
	}
	if t.hasCrashed() {
		w.observeCrash(t)
	}
	if !w.isCrashing(t) {
		w.changedAt = w.now
	}
}

func (w *world) observeCrash(t *task) {
	w.instances[t.Instance].crashes[t.version]++
	if d := w.latest(); d.was == inProgress && d.owns(t) {
		d.failures[t.Instance]++
	}
}

func (w *world) observeLoss(t *task) {
	if d := w.latest(); w.service.isPerAgent && d.owns(t) && !t.hasServed && !t.isStopping() {
		d.lostAgents++
	}
}

func (w *world) observeProcess(p *process) {
	w.checkLaunch(p.task)
	p.task.process = p
	for _, t := range w.tasks {
		t.hasOverlapped = t.hasOverlapped || t.Instance == p.task.Instance && t != p.task
	}
	in := &w.instances[p.task.Instance]
	in.lastLaunched = p.version
	in.floor = p.version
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
		w.rememberDeploy(d)
	}
	for _, t := range w.tasks {
		w.rememberTask(t)
	}
	w.tasks = slices.DeleteFunc(w.tasks, func(t *task) bool { return t.State.Terminal() })
	endpoint := find(w.tasks, (*task).isServing)
	for i := range uint32(maxInstances) {
		in := &w.instances[i]
		if !w.isServed(i) {
			in.servedSince = time.Time{}
		} else if in.servedSince.IsZero() {
			in.servedSince = w.now
		}
		in.isResuming = in.isResuming || w.job.Paused
		if !w.job.HasInstance(i) {
			in.readyOn = noVersion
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
	if t.hasProcess() && !t.wasStopping {
		w.latest().hadRoom[t.Instance] = true
	}
	if d := w.latest(); d.isUndone && t.serves && t.Deploy < d.Number {
		d.isSwitchedBack = true
	}
	if w.isReaching(t) {
		w.latest().reached[t.Instance] = true
	}
	t.wasDrained = t.wasDrained || t.isLaunched() && t.agent.isDrained
	if t.isStopping() && !t.wasStopping {
		t.hasOverlapped = w.hasTask(t.Instance, (*task).isPlaced)
	}
	t.isNew = false
	if t.State.Terminal() {
		in.lastEnded = t
	}
	if t.Ready && t.serves {
		in.readyOn = t.version
		in.isResuming = false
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
		t.wasReadyAtStop = t.wasReady && t.isStopping() && t.process.passesCheck()
	}
	if w.isStoppedFirst(t) {
		in.madeWayFor = w.target()
	}
	t.wasServing = t.serves
	t.wasReady = t.Ready
	t.wasStopping = t.isStopping()
}

func (w *world) rememberDeploy(d *deploy) {
	hasEnded := d.State != d.was && d.State.Terminal() && d.State != superseded
	if d.State == rollingBack && d.was != rollingBack {
		d.progressAt = w.now
	}
	if d.State == inProgress {
		isReady := func(t *task) bool { return d.owns(t) && t.Ready && w.isInStep(t.Instance) }
		if n := w.instancesWith(isReady); n > d.mostReady {
			d.mostReady, d.progressAt = n, w.now
		}
	}
	d.was = d.State
	if !hasEnded {
		return
	}
	isRolledBack := (d.isUndone || d.AwaitsBefore()) && w.target() == w.lastSuccessful()
	isComplete := d.State != failed || d.AwaitsBefore() && isRolledBack
	for i := range w.instances {
		in := &w.instances[i]
		if isComplete {
			in.floor = min(in.floor, w.target())
		}
		if isRolledBack && w.job.Paused { // nothing serves, so the rollback reaches all instances at once
			in.lastServed = w.target()
		}
	}
}
