package sim

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// stopCause is why a task was stopped, as derived from the inputs, events and records of that step.
type stopCause int

const (
	// These leave an instance without a serving task, at a time that core chooses.
	stopForDeploy   stopCause = iota
	stopForRestart            // also to move it off a draining machine
	stopForEviction           // it stays down until its drained machine is back

	stopByUser
	stopByPreemption
	stopAtDeadline
	stopWithoutGap // it does not serve, is not wanted, or has been replaced
)

func (c stopCause) isVoluntary() bool { return c <= stopForEviction }

// taskStop identifies a decision to stop a task. A deposed leader may make another one.
type taskStop struct {
	task string
	at   int64
}

// wasStopped reports whether a task was stopped for a cause.
func (c *checks) wasStopped(t *record.Task, cause stopCause) bool {
	return t.StopAt != 0 && c.tasks.stops[taskStop{t.Id, t.StopAt}] == cause
}

func (d *decision) causeOf(t *record.Task) stopCause {
	isAbout := func(e *record.Event) bool {
		return e.Task == t.Id || d.volumeRecords[record.VolumeKey(e.Job, e.Object)].GetTask() == t.Id
	}
	isKill := func(in core.Input) bool {
		r, _ := in.(core.Request)
		kill, _ := r.Op.(core.KillTask)
		return kill.Task == t.Id
	}
	switch drain := d.drainOf(t.Host); {
	case d.hasEvent("task.preempted", isAbout):
		return stopByPreemption
	case slices.ContainsFunc(d.inputs, isKill), d.hasEvent("volume.abandoned", isAbout):
		return stopByUser
	case drain != nil && drain.Deadline != 0 && drain.Deadline <= d.now:
		return stopAtDeadline
	case !d.leavesGap(t):
		return stopWithoutGap
	}
	return d.voluntaryCauseOf(t)
}

func (d *decision) voluntaryCauseOf(t *record.Task) stopCause {
	isAbout := func(e *record.Event) bool { return e.Task == t.Id }
	isUpdated := func(o *record.Task) bool { // t, or the replacement that has just taken over from it
		generation := d.deploy(t.Job, t.Deploy).TaskGeneration()
		return o.StopAt == t.StopAt && o.Successor != 0 && o.Successor != generation
	}
	switch {
	case d.drainOf(t.Host) != nil && d.isEvicted(t):
		return stopForEviction
	case slices.ContainsFunc(d.live.slots[slotOf(t)], isUpdated):
		return stopForDeploy
	case d.taskBefore(t).Replace, d.hasEvent("task.restart_asked", isAbout):
		return stopForRestart
	}
	return stopForDeploy
}

// isEvicted reports whether an instance on a draining machine goes with it. A per-agent one does after all other tasks.
func (d *decision) isEvicted(t *record.Task) bool {
	l := d.layout()
	isPerAgent := func(job string) bool { // a deploy may have come later in the step
		before, _ := d.previous[record.JobKey(job)].(*record.Job)
		return l.targetOf(l.job(job)).PerAgent || (before != nil && l.targetOf(before).PerAgent)
	}
	if !isPerAgent(t.Job) {
		return l.specOf(t).IsStateful() && t.Infrastructure
	}
	return !slices.ContainsFunc(l.residents, func(r *resident) bool {
		return r.task.GetHost() == t.Host && !isPerAgent(r.job) && !d.isNew(r)
	})
}

// leavesGap reports whether the step stops the only serving task of an instance that is still wanted.
func (d *decision) leavesGap(t *record.Task) bool {
	return t.Run == "" && d.taskBefore(t).GetReady() && wasServing(t) && d.isOnlyTask(t)
}

// isOnlyTask reports whether a task's instance is still wanted, and no other task serves it.
func (d *decision) isOnlyTask(t *record.Task) bool {
	if d.wasUnwanted(t) {
		return false
	}
	before, _ := d.previous[record.JobKey(t.Job)].(*record.Job)
	after := d.job(t.Job)
	getsTraffic := func(j *record.Job) bool { return j.HasInstance(t.Instance) && inEndpoints(j, t) }
	return d.wants(slotOf(t)) && !d.isServed(slotOf(t)) && getsTraffic(cmp.Or(before, after)) && getsTraffic(after)
}

// wasUnwanted reports whether a request of the step has given up a task's instance. A later one may want it again.
func (d *decision) wasUnwanted(t *record.Task) bool {
	return d.hasEvent("job.paused", func(e *record.Event) bool { return e.Job == t.Job }) ||
		d.hasEvent("deploy.started", func(e *record.Event) bool {
			started := d.deploy(e.Job, e.Deploy)
			if e.Job != t.Job || started == nil {
				return false
			}
			s := d.c.specOf(started)
			return s.Instances != nil && *s.Instances <= int(t.Instance) ||
				s.Autoscale != nil && s.Autoscale.Max <= int(t.Instance)
		}) ||
		slices.ContainsFunc(d.inputs, func(in core.Input) bool {
			r, _ := in.(core.Request)
			scale, _ := r.Op.(core.ScaleJob)
			auto, _ := r.Op.(core.Autoscale)
			return scale.Job == t.Job && scale.Instances <= int(t.Instance) ||
				auto.Job == t.Job && auto.To <= int(t.Instance) && auto.From > int(t.Instance)
		})
}

// drain is the state of a machine whose tasks are moved.
type drain struct {
	host string
	hold.State
}

// drainOf returns the drain that a machine has had at some point of the step, or nil.
func (d *decision) drainOf(host string) *drain {
	for _, s := range []hold.State{d.hold(host), d.holdBefore(host)} {
		if s.MovesTasks() {
			return &drain{host, s}
		}
	}
	if d.hasEvent("agent.draining", func(e *record.Event) bool { return e.Host == host }) {
		return &drain{host: host}
	}
	return nil
}

func (d *decision) hasEvent(typ string, matches func(*record.Event) bool) bool {
	return slices.ContainsFunc(d.Events, func(e *record.Event) bool { return e.Type == typ && matches(e) })
}
