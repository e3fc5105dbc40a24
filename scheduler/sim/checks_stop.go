package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkStops checks the serving tasks that a step stops before their replacements serve, and the drains that it starts.
func (d *decision) checkStops() {
	maps.DeleteFunc(d.drained, func(at slot, h *drain) bool {
		r := d.layout().reservationOf(at)
		return !d.wants(at) || d.isServed(at) || r == nil || r.agent.host != h.host || d.quarantined[at.job]
	})
	for _, wr := range d.Writes {
		switch m := wr.Record.(type) {
		case *record.Task:
			d.checkReadiness(m)
			if m.StopAt == 0 || d.taskBefore(m).GetStopAt() != 0 {
				continue
			}
			cause := d.causeOf(m)
			d.c.tasks.stops[taskStop{m.Id, m.StopAt}] = cause
			d.c.tasks.instancesAfterStop[m.Id] = d.job(m.Job).GetInstances()
			if cause.isVoluntary() {
				d.checkVoluntaryStop(m, cause)
			}
		case *record.HeldMachine:
			if queue := d.holdBefore(m.Host).Queue; queue != nil && d.hold(m.Host).Batch() == queue.BatchId {
				d.checkNextMachine(m.Host, queue)
			}
		}
	}
}

func (d *decision) checkVoluntaryStop(t *record.Task, cause stopCause) {
	l, j := d.layout(), d.job(t.Job)
	target := l.targetOf(j)
	isDeployed := d.rollout(t.Job) != nil || d.previous[record.RolloutKey(t.Job)] != nil
	if d.drainOf(t.Host) != nil {
		d.c.w.cover("instance leaves a drained machine")
	}
	// A deploy has its own bound, see checkUnavailable. Per-agent instances do not stand in for each other.
	served, keeps := d.servedInstances(j)-d.absentInstances(t), target.Keeps(int(j.Instances))
	for _, e := range d.Events { // preemption comes later in a step, and may disregard availability
		if e.Type == "task.preempted" && e.Job == t.Job && !isProduction(t.Job) && wasServing(d.task(e.Task)) {
			served++
		}
	}
	if served < keeps && !isDeployed && !target.PerAgent {
		d.c.fail("no voluntary stop unless the job can spare the task: without %s, %d instances of %s serve, "+
			"and %d should (%s)", t.Id, served, t.Job, keeps, t.GetStopReason())
	}
	if cause == stopForEviction {
		if !target.PerAgent {
			d.c.w.cover("drain stops an instance with volumes")
			d.drained[slotOf(t)] = d.drainOf(t.Host)
		}
		return
	}
	d.displaced[slotOf(t)] = t
	d.c.w.cover("task stops before its replacement starts")
	d.checkReplaceable(t, cause)
	d.checkSystemsWork(t)
}

// checkReplaceable checks that the replacement of a stopped task could start.
func (d *decision) checkReplaceable(t *record.Task, cause stopCause) {
	l := d.layout()
	obstacle := d.replacementObstacle(t, l.targetOf(d.job(t.Job)))
	if obstacle != "" && cause == stopForRestart {
		obstacle = d.replacementObstacle(t, l.specOf(t)) // it stays on its spec
	}
	if before, _ := d.previous[record.JobKey(t.Job)].(*record.Job); obstacle != "" && before != nil {
		obstacle = d.replacementObstacle(t, l.targetOf(before)) // the step may have changed the target after the stop
	}
	if obstacle != "" {
		d.c.fail("no voluntary stop without a possible replacement: %s of %s is stopped (%s), and the next task "+
			"fits nowhere: %s", t.Id, t.Job, t.GetStopReason(), obstacle)
	}
}

// replacementObstacle returns "" if the next task of an instance may fit somewhere once all stopping tasks have ended,
// and otherwise why it fits on no agent.
func (d *decision) replacementObstacle(stopped *record.Task, spec *parsedSpec) string {
	for _, t := range d.live.slots[slotOf(stopped)] {
		if t.StopAt == 0 && t.State != taskPending {
			return ""
		}
	}
	obstacle := d.obstacleBeside(nil, stopped, spec)
	for _, r := range d.layout().residents { // a task that it has to be near need not make room
		mayStay := r.task != nil && r.task.StopAt == 0 && !d.isNew(r)
		if obstacle != "" && len(spec.Near) > 0 && mayStay && d.obstacleBeside(r.task, stopped, spec) == "" {
			return ""
		}
	}
	return obstacle
}

// obstacleBeside is replacementObstacle if all tasks that could make room do so, except for neighbor, which may be nil.
func (d *decision) obstacleBeside(neighbor, stopped *record.Task, spec *parsedSpec) string {
	l := d.layout()
	f := fit{slot: slotOf(stopped), spec: spec, needs: needsOf(spec, nil), layout: l.without(func(t *record.Task) bool {
		return t != neighbor && (t.StopAt != 0 || t.Run != "" || slices.Contains(d.launched, t) ||
			d.isQuarantined(t.Job) || l.mayPreempt(stopped.Job, spec.MesosRole, int32(spec.Priority), t))
	})}
	f.earlier = d.previous
	if isProduction(stopped.Job) && d.c.w.has(withPreemption) {
		f.layout = f.afterYield()
	}
	// Placement follows the stop, and a spec without volumes gets what was reserved with them.
	f.residents = slices.DeleteFunc(f.residents, func(r *resident) bool {
		return d.isNew(r) || r.slot == f.slot && !spec.IsStateful()
	})
	if spec.PerAgent && l.targetOf(l.job(stopped.Job)).PerAgent {
		f.pin = stopped.Pin
	}
	var reasons []string
	for _, at := range d.sites() {
		if f.pin != "" && f.pin != at.id {
			continue
		}
		f.offered, f.freedPorts = d.offered(at.id), 0
		if at.id == stopped.Agent {
			f.freedPorts = len(stopped.Ports)
			f.offered = f.offered.Plus(needsOf(l.specOf(stopped), stopped))
		}
		obstacle := f.obstacle(at)
		// A per-agent job also pins the tasks of its earlier specs.
		isPinned := spec.PerAgent || at.id == stopped.Agent && l.targetOf(l.job(stopped.Job)).PerAgent
		if d.isBarred(at.host) && !isPinned && f.ownVolumes() == nil {
			obstacle = "the machine is held"
		}
		if obstacle == "" {
			return ""
		}
		reasons = append(reasons, at.host+": "+obstacle)
	}
	return fmt.Sprintf("%q", reasons)
}

// checkNextMachine checks that a batched drain counts a machine until its instances with volumes serve again.
func (d *decision) checkNextMachine(next string, request *record.HoldRequest) {
	recovering := map[string]bool{}
	for at, h := range d.drained {
		mayBeBroken := func(t *record.Task) bool {
			return t.QuickFailures > 0 || t.GetReadyCheck() != "" && d.now >= t.RunningAt+10*time.Minute.Milliseconds() ||
				t.State == taskPending && d.now >= t.CreatedAt+time.Minute.Milliseconds()
		}
		if !isProduction(at.job) && slices.ContainsFunc(d.live.slots[at], mayBeBroken) {
			continue
		}
		if h.Batch() == request.BatchId && h.Kind() != hold.Decommission && h.host != next {
			recovering[h.host] = true
		}
	}
	if len(recovering) >= int(request.BatchSize) {
		d.c.fail("a batched drain waits for instances with volumes: it starts on %s, and those of %v do not serve",
			next, slices.Sorted(maps.Keys(recovering)))
	}
}

// absentInstances counts the other instances of a task's job whose agents the leader knows to be disconnected.
func (d *decision) absentInstances(t *record.Task) (n int) {
	for _, i := range instancesOf(d.job(t.Job)) {
		tasks := d.live.slots[slot{t.Job, i}]
		if len(tasks) == 1 && isServing(tasks[0]) && d.absent[tasks[0].Agent] && !d.absent[t.Agent] {
			n++
		}
	}
	return n
}

// checkKeptPlaces checks that no task of another job takes the last room for an instance that was stopped first.
func (d *decision) checkKeptPlaces() {
	isReplacement := func(t *record.Task) bool { return t.StopAt == 0 && t.LaunchedAt != 0 }
	maps.DeleteFunc(d.displaced, func(at slot, old *record.Task) bool {
		return !d.wants(at) || d.now > old.StopAt+2*time.Minute.Milliseconds() ||
			slices.ContainsFunc(d.live.slots[at], isReplacement)
	})
	for _, taker := range d.launched {
		for at, old := range d.displaced {
			if taker.Agent != old.GetHeldAgent() || taker.Job == at.job || isProduction(taker.Job) && !isProduction(at.job) {
				continue
			}
			l, spec := d.layout(), d.layout().targetOf(d.job(at.job))
			if tasks := d.live.slots[at]; len(tasks) > 0 && tasks[len(tasks)-1].StopAt == 0 {
				spec = l.specOf(tasks[len(tasks)-1])
			} else if d.c.wasStopped(old, stopForRestart) && d.deploy(old.Job, old.Deploy) != nil {
				spec = l.specOf(old)
			}
			hasRoomWithout := func(other *record.Task) bool {
				rest := l.without(func(t *record.Task) bool {
					return t.StopAt != 0 || t == other || d.launchOrder(t) > d.launchOrder(taker) || d.hasFreedPorts(t)
				})
				f := fit{layout: rest, slot: at, spec: spec, needs: needsOf(spec, nil)}
				if other == nil {
					f.offered = d.offeredAfter(taker)
				}
				place := site{d.c.w.byHost[taker.Host], taker.Agent}
				return f.setAsideObstacle(place) == "" && f.roomObstacle(place, f.ownVolumes()) == ""
			}
			takesLastRoom := !l.specOf(taker).IsStateful() && hasRoomWithout(taker) && !hasRoomWithout(nil)
			if takesLastRoom && !d.returnsToOwnPlace(taker, old.StopAt) {
				d.c.fail("a stop keeps the place that it has counted on: %s of %s takes that of instance %d of %s",
					taker.Id, taker.Job, at.instance, at.job)
			}
		}
	}
}

// returnsToOwnPlace reports whether a task takes no more than its predecessor has left on the agent since a time. A
// stop at that time cannot have counted on that room, unless the predecessor was preempted.
func (d *decision) returnsToOwnPlace(t *record.Task, since int64) bool {
	l := d.layout()
	for _, old := range d.taskRecords {
		isPredecessor := t.Run == "" && slotOf(old) == slotOf(t) && old.StopAt != 0 && old.StateAt == t.CreatedAt
		hadPlace := old.Agent == t.Agent && old.StateAt >= since && !d.c.wasStopped(old, stopByPreemption)
		isKnown := d.deploy(old.Job, old.Deploy) != nil
		if isPredecessor && hadPlace && isKnown && covers(needsOf(l.specOf(old), old), needsOf(l.specOf(t), t)) {
			return true
		}
	}
	return false
}

// offeredAfter returns what is left of an agent's offers once a task of this step is launched. Offers can include the
// resources of a task whose last update is on the way.
func (d *decision) offeredAfter(taker *record.Task) placement.Amounts {
	l, left := d.layout(), d.offered(taker.Agent)
	for _, t := range d.launched {
		if t.Agent == taker.Agent && d.launchOrder(t) <= d.launchOrder(taker) {
			left = left.Minus(needsOf(l.specOf(t), t))
		}
	}
	return left
}

// hasFreedPorts reports whether Mesos offers the ports of an earlier task. It has ended, and its update is on the way.
func (d *decision) hasFreedPorts(t *record.Task) bool {
	if len(t.Ports) == 0 || slices.Contains(d.launched, t) {
		return false
	}
	hasPort := func(r placement.PortRange) bool { return r.First <= t.Ports[0] && t.Ports[0] <= r.Last }
	for _, o := range d.offers {
		if o.Agent == t.Agent && slices.ContainsFunc(o.Ports, hasPort) {
			return true
		}
	}
	return false
}

// launchOrder orders the launches of the step, since a task is not to blame for later ones. It is -1 for other tasks.
func (d *decision) launchOrder(t *record.Task) int {
	return slices.IndexFunc(d.Events, func(e *record.Event) bool { return e.Task == t.Id && e.Type == "task.launching" })
}
