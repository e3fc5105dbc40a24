package guarantees

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	routing "github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// observe applies the writes of a step, and checks them.
func (w *world) observe(writes []core.Write) {
	if len(writes) == 0 {
		return
	}
	previous, wasScaling := w.rollout, w.awaitsScaling()
	w.rollout, _ = w.journal[rolloutKey].(*record.Rollout)
	if previous.IsPausedByFailure() && w.rollout.GetDeploy() == previous.Deploy && !w.rollout.IsPaused() {
		clear(w.latest().failures[:]) // the user has accepted them
		w.latest().lostAgents, w.latest().failuresOfGone = 0, 0
	}
	for _, write := range writes {
		if j, ok := write.Record.(*record.Job); ok && j.Key == serviceKey {
			w.observeJob(j)
		}
		if m, ok := write.Record.(*record.HeldMachine); ok && w.batch == nil {
			w.observeHold(m)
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
		t.serves = w.routeOf(t).IsReadyEndpoint()
	}
	w.traceTasks(writes)
	w.checkStep(previous)
	if wasScaling {
		w.checkScaling()
	}
	w.remember()
}

// routeOf returns what routers are told about a task. They keep it whether or not its agent is connected.
func (w *world) routeOf(t *task) routing.Route { return routing.RouteOf(w.job, nil, t.Task) }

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
			progressAt: w.now, sizeBefore: w.sizeAtRequest, restoresSize: w.wasSteady})
	}
	d := w.deploys[rec.Number-1]
	w.observeData(d, rec)
	w.observeRollback(d, rec)
	d.Deploy = rec
	d.hasSucceeded = d.hasSucceeded || d.State == succeeded
	d.isUndone = d.isUndone || d.State == rollingBack || d.State == rolledBack || d.State == cancelled && !d.isRollback()
	w.tracef("  deploy %d of v%d: %s %s", d.Number, d.version, d.State, d.Reason)
}

func (w *world) observeTask(rec *record.Task) {
	if w.observePresumedLost(rec) {
		return
	}
	t := w.task(rec.Id)
	if t == nil && rec.State.Terminal() {
		return
	}
	if t == nil {
		t = &task{Task: rec, isNew: true}
		w.tasks = append(w.tasks, t)
		slices.SortStableFunc(w.tasks, func(a, b *task) int { return cmp.Compare(a.Instance, b.Instance) })
	}
	w.checkLoss(t, rec)
	t.Task = rec
	t.version = w.deploys[rec.Deploy-1].version
	if t.isNew {
		if w.isStarved(t.Instance) && !w.hasCapacity(t.Instance) {
			w.instances[t.Instance].starvedFor = t.version
		}
		t.isRequested = w.rollout != nil && t.version == w.target()
		if own := find(w.agents, func(a *agent) bool { return t.Pin != "" && a.id == t.Pin }); own != nil {
			w.instances[t.Instance].home = own // the number may have been another agent's
		}
	}
	if t.agent == nil && t.Host != "" {
		t.agent = w.agent(t.Host)
		t.agent.wasUsed = true
		t.agent.id = t.Agent
		w.observeOverlap(t)
	}
	if t.agent != nil && t.process == nil && (t.isUnreachable() || t.State == record.TaskState_TASK_STATE_LOST) {
		w.instances[t.Instance].mayHaveRun = t.version
	}
	if t.hasCrashed() {
		w.checkBlame(t)
		w.observeCrash(t)
	}
	if !w.isCrashing(t) {
		w.changedAt = w.now
	}
}

// observeOverlap notes a launch beside stopping tasks. It allows an overlap even if its process never starts.
func (w *world) observeOverlap(launched *task) {
	for _, t := range w.tasks {
		t.hasOverlapped = t.hasOverlapped || t.Instance == launched.Instance && t.wasStopping && !launched.isNew
	}
}

func (w *world) observeCrash(t *task) {
	w.instances[t.Instance].crashes[t.version]++
	if t.hasServed {
		w.instances[t.Instance].lastCrashed = t
	}
	if d := w.latest(); d.was == inProgress && d.owns(t) {
		d.failures[t.Instance]++
	}
	if d := w.latest(); d.was == rollingBack && t.version == w.lastSuccessful() {
		d.returnFailures[t.Instance]++
		d.mayHaveSkipped = d.mayHaveSkipped || d.returnFailures[t.Instance] > w.retries
	}
}

func (w *world) observeLoss(t *task) {
	if d := w.latest(); w.service.isPerAgent && d.owns(t) && !t.hasServed && !t.isStopping() && !t.hasLostAgent {
		d.lostAgents++
		t.hasLostAgent = true
	}
	if !slices.ContainsFunc(w.agents, (*agent).isUsable) {
		w.latest().hasLostAllAgents = true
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
	in.lastStarted, in.mayHaveRun = p.version, noVersion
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
