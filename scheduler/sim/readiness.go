package sim

import (
	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// All readiness checks depend on one database, which is down for the first outageLength of every outagePeriod seconds.
const outagePeriod, outageLength = 300, 60

// checkReadiness simulates a readiness check, which fails during outages, and sometimes for one task alone.
func (x *executorProcess) checkReadiness() {
	w := x.a.w
	if !x.running || x.ending {
		return
	}
	isReady := w.calm || w.now.Unix()%outagePeriod >= outageLength && !w.chance(30)
	if isReady != x.isReady {
		x.isReady = isReady
		x.update(mesosapi.TASK_RUNNING, "", &isReady)
	}
	if !w.calm {
		x.after(10_000, x.checkReadiness)
	}
}

// addReadiness adds the state of both checks to a report, and returns whether they allow the task to serve.
func (x *executorProcess) addReadiness(r *api.Report) bool {
	r.Successes = 0
	if x.wasHealthy {
		r.Successes = x.def.Spec.Ready.Successes
	}
	if x.wasHealthy && !x.isHealthy {
		r.Failures, r.Check = 1, "no response"
	}
	if !x.isReady {
		r.ReadyFailures, r.ReadyCheck = 3, "no database"
	}
	return x.isReady && (x.isHealthy || x.def.Spec.Health == nil)
}

// checkReadiness checks that a task that a step writes does not serve while its readiness check fails, and is not
// stopped for that.
func (d *decision) checkReadiness(t *record.Task) {
	before, j := d.taskBefore(t), d.job(t.Job)
	if !t.ChecksReadiness || before == nil || j == nil || d.quarantined[t.Job] {
		return
	}
	if (t.Ready || t.Proven) && (t.GetReadyCheck() != "" || !t.HasHealth) && !j.SkipHealth {
		d.c.fail("no traffic while a readiness check fails: %s of %s serves", t.Id, t.Job)
	}
	switch {
	case !before.IsUnready():
	case t.Ready:
		d.c.w.cover("unready instance serves again")
	case t.StopAt != 0 && t.State == taskRunning && d.causeOf(t) == stopWithoutGap:
		d.checkUnreadyStop(t, j)
	}
}

// checkUnreadyStop checks the stop of an unready task that no user, deadline or preemption has forced.
func (d *decision) checkUnreadyStop(t *record.Task, j *record.Job) {
	served, keeps := d.servedInstances(j), d.layout().targetOf(j).Keeps(int(j.Instances))
	if served < keeps && d.isUnprompted(t) {
		d.c.fail("an unready task stops no sooner than a ready one: without %s, %d instances of %s serve, "+
			"and %d should (%s)", t.Id, served, t.Job, keeps, t.GetStopReason())
	}
	if cause := d.voluntaryCauseOf(t); d.isOnlyTask(t) && cause != stopForEviction {
		d.checkReplaceable(t, cause)
	}
}

// isUnprompted reports whether nothing but a drain can be the reason for stopping an instance.
func (d *decision) isUnprompted(t *record.Task) bool {
	spec := d.layout().specOf(t)
	isMarked := d.taskBefore(t).Replace ||
		d.hasEvent("task.restart_asked", func(e *record.Event) bool { return e.Task == t.Id })
	return d.wants(slotOf(t)) && !d.wasUnwanted(t) && !d.isServed(slotOf(t)) && !spec.PerAgent &&
		d.rollout(t.Job) == nil && d.previous[record.RolloutKey(t.Job)] == nil &&
		(!isMarked || d.hold(t.Host).MovesTasks())
}
