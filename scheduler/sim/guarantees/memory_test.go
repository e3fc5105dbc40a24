package guarantees

import (
	"slices"
	"time"
)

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
			in.readyOn, in.lastCrashed = noVersion, nil
			w.latest().hadRoom[i] = false
			w.forgetFailuresOfAgent(i)
		}
		standsIn := func(t *task) bool { return t.serves || t.hasServed && t.isActive() }
		if !w.phase.isBlueGreen && !w.job.HasInstance(i) && !w.hasTask(i, standsIn) {
			in.isAdded = true
			if !w.service.isPerAgent { // whose instances return with their agents
				in.lastServed = noVersion
			}
		}
		if w.hasSets() && endpoint != nil { // a set has the traffic as a whole
			in.lastServed = endpoint.version
		}
	}
}

// forgetFailuresOfAgent drops the failures of a per-agent instance that is gone. Its number may go to another agent.
func (w *world) forgetFailuresOfAgent(instance uint32) {
	if d := w.latest(); w.service.isPerAgent && d.State == inProgress {
		d.failuresOfGone += d.failures[instance]
		d.failures[instance] = 0
	}
}

func (w *world) rememberDeploy(d *deploy) {
	hasEnded := d.State != d.was && d.State.Terminal() && d.State != superseded
	if d.State == rollingBack && d.was != rollingBack {
		d.progressAt = w.now
	}
	d.mayHaveSkipped = d.isRollingBack() && w.mayHaveSkipped(d)
	if d.State == inProgress {
		isReady := func(t *task) bool { return d.owns(t) && t.Ready && w.isInStep(t.Instance) }
		if n := w.instancesWith(isReady); n > d.maxReady {
			d.maxReady, d.progressAt = n, w.now
		}
	}
	d.was = d.State
	if !hasEnded {
		return
	}
	isRolledBack := (d.isUndone || d.AwaitsBefore()) && w.target() == w.lastSuccessful()
	isComplete := d.State != failed && !d.isStoppedRollback() || d.AwaitsBefore() && isRolledBack
	leavesMix := d.hasLeftInstances() || !d.isUndone && d.Number > 1 && w.deploys[d.Number-2].hasLeftInstances()
	for i := range w.instances {
		in := &w.instances[i]
		if isComplete {
			in.floor = min(in.floor, w.target())
		}
		if isRolledBack && w.job.Paused && !leavesMix { // nothing serves, so the rollback reaches all instances at once
			in.lastServed = w.target()
		}
	}
}

func (w *world) rememberTask(t *task) {
	in := &w.instances[t.Instance]
	if t.hasProcess() && !t.wasStopping {
		w.latest().hadRoom[t.Instance] = true
	}
	if t.isPlaced() {
		w.latest().hadPlace[t.Instance] = true
	}
	isUndone := w.latest().isRollingBack() || w.latest().State == failed && w.latest().isUndone
	isReturning := isUndone && t.version == w.target() && t.isActive() && !t.hasServed &&
		(t.isRequested || !w.service.hasVolumes)
	if isReturning && !w.hasTask(t.Instance, func(o *task) bool { return o != t && o.isActive() }) {
		in.returnedTo = t.version
	}
	givesWay := t.isStopping() && !t.wasStopping && (t.isStoppedFor(w.latest()) || t.isStoppedForReturn())
	if w.latest().isRollingBack() && givesWay && !w.hasTask(t.Instance, (*task).isActive) {
		in.returnedTo = w.target()
	}
	if w.isReaching(t) {
		w.latest().reached[t.Instance] = true
	}
	t.wasDrained = t.wasDrained || t.isLaunched() && t.agent.isDrained
	if t.isStopping() && !t.wasStopping {
		t.hasOverlapped = w.hasTask(t.Instance, (*task).isPlaced)
		t.wasReplaced = w.isServed(t.Instance)
		t.wasAlone = !w.hasTask(t.Instance, func(o *task) bool { return o != t && o.isLaunched() })
	}
	hasLackedRoom := t.isPending() && w.since(time.UnixMilli(max(t.CreatedAt, t.NotBefore))) >= quietTime
	if hasLackedRoom && t.isStoppedFor(w.latest()) {
		in.starvedFor = w.target()
	}
	t.isNew = false
	if t.State.Terminal() {
		in.lastEnded = t
	}
	if t.Ready && t.serves {
		in.readyOn, in.readyIn = t.version, t.Deploy
		in.isResuming = false
	}
	if t.serves && !t.wasServing {
		t.hasServed = true
		in.lastServed = t.version
		in.madeWayFor = noVersion
		in.returnedTo = noVersion
		in.wasStoppedFirst = false
		w.latest().wasDown[t.Instance] = false
		in.isAdded = false
		in.isAddedByDeploy = false
	}
	if t.wasServing && !t.serves {
		t.leftAt = w.now
		t.wasReadyAtStop = t.wasReady && t.isStopping() && t.process.passesCheck()
	}
	in.wasStoppedFirst = in.wasStoppedFirst || w.isStoppedFirst(t)
	givesUpRestart := t.hasProcess() && !t.wasStopping && !w.isServed(t.Instance) && t.isStoppedFor(w.latest())
	if w.isStoppedFirst(t) || givesUpRestart {
		in.madeWayFor = w.target()
		in.wasMoved = t.isMarked()
	}
	t.wasServing = t.serves
	t.wasReady = t.Ready
	t.wasStopping = t.isStopping()
}
