package sim

import (
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// breakAgent makes a machine fail its new tasks for some minutes: they find its disk full, or exit with status 1.
func (w *world) breakAgent() {
	a := w.pickBusyAgent()
	a.brokenUntil = w.now.Add(w.randDuration(10 * time.Minute))
	a.hasFullDisk = w.chance(2)
	w.trace("%s is broken until %v, by a full disk: %v", a.name, a.brokenUntil, a.hasFullDisk)
}

func (a *agent) isBroken() bool { return !a.w.calm && a.w.now.Before(a.brokenUntil) }

// failOnFullDisk ends a task before its process starts.
func (x *executorProcess) failOnFullDisk() {
	x.a.w.cover("task finds a full disk")
	x.ending, x.taskEnded, x.foundFullDisk = true, true, true
	x.update(mesosapi.TASK_FAILED, "no space left on device", nil)
}

// checkBrokenAgents checks what a step makes of failures.
func (d *decision) checkBrokenAgents() {
	for _, in := range d.inputs {
		if u, ok := in.(core.Update); ok && u.Report != nil && u.Report.MachineFault {
			d.checkExcused(u.Task)
		}
	}
	for _, t := range d.launched {
		d.checkRetry(t)
	}
}

func (d *decision) checkExcused(id string) {
	const excused = 5
	t, _ := d.decoded[record.TaskKey(id)].(*record.Task)
	if t.GetState() != taskFailed || t.Reason != "" {
		return
	}
	failures := 0
	for _, x := range d.c.tasks.executors {
		if x.foundFullDisk && x.def.Job == t.Job && x.def.Run == t.Run {
			failures++
		}
	}
	if failures <= excused {
		d.c.fail("a full disk is no task's failure: %s is %s", id, describe(t))
	}
}

// checkRetry checks that a run does not return to the agent on which it has just exited with an error, while an empty
// agent that its job has never tried is on offer.
func (d *decision) checkRetry(t *record.Task) {
	if t.Run == "" || t.Attempt < 2 || !d.hasJustFailedOn(t) {
		return
	}
	l := d.layout()
	spec := l.specOf(t)
	if spec.IsStateful() || spec.NeedsImages() {
		return
	}
	f := fit{layout: l, slot: slotOf(t), spec: spec, needs: needsOf(spec, t), strict: true}
	for _, at := range d.sites() {
		isEmpty := !slices.ContainsFunc(l.residents, func(r *resident) bool { return r.agent == at.agent })
		if !isEmpty || d.c.tasks.hasRunOn[jobHost{t.Job, at.host}] || !d.isUsable(at) || f.avoids(at) {
			continue
		}
		isOnOffer := covers(d.offeredIn(at.id, spec.MesosRole), at.total)
		if f.obstacle(at) == "" && isOnOffer && !d.isContested(at, t.Job) {
			d.c.fail("a retry prefers another agent: %s returns to %s, although %s is idle", t.Id, t.Host, at.host)
		}
	}
}

// hasJustFailedOn reports whether the attempt before a run's task has exited with status 1 on the same agent.
func (d *decision) hasJustFailedOn(t *record.Task) bool {
	for id, x := range d.c.tasks.executors {
		if x.status != 1 || x.def.Run != t.Run || x.def.Job != t.Job {
			continue
		}
		last, _ := d.decoded[record.TaskKey(id)].(*record.Task)
		if last.GetState() == taskFailed && last.Attempt+1 == t.Attempt && last.Agent == t.Agent {
			return true
		}
	}
	return false
}

// isSuspect reports whether the scheduler shows an agent as suspect.
func (l *layout) isSuspect(at site) bool {
	a, _ := l.decoded[record.AgentKey(at.id)].(*record.Agent)
	return a.GetSuspicion() != nil
}
