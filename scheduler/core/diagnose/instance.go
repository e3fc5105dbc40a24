package diagnose

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// restartPeriod is how long after its launch a task is still judged by the failure of the one before it, in ms.
const restartPeriod = 60_000

// CheckServerSet is the next step if tasks are not announced.
const CheckServerSet = "Check that ZooKeeper is available, that Perigee may write to the ServerSet's path, " +
	"and that no other team's jobs are announced there."

// Instance is an instance of a service that does not serve, or a run that does not end.
type Instance struct {
	// Live is its live task, and Ended the one that ended last. Both may be nil.
	Live, Ended *record.Task
	// Pending is why placement finds no agent for Live. It is zero if the task only waits for its turn or its backoff.
	Pending api.Diagnosis
}

// Diagnose returns what keeps the instance from serving at now, in Unix ms. The result is zero if nothing is known.
func (i Instance) Diagnose(now int64) api.Diagnosis {
	t, lastFailure := i.Live, OfEnded(i.Ended)
	switch {
	case t == nil:
		return lastFailure
	case t.State == record.TaskState_TASK_STATE_PENDING:
		return cmp.Or(i.Pending, lastFailure)
	case t.State == record.TaskState_TASK_STATE_UNREACHABLE:
		return OfUnreachable(t)
	case t.StopAt != 0:
		return api.Diagnosis{Cause: Detailed("A task is still stopping", t.GetStopReason()),
			NextStep: "Wait for it, or cut its grace period short.", Command: killPrefix + t.Id + " --grace 0s"}
	case t.Proven:
		return api.Diagnosis{Cause: "The task is healthy, but its ServerSet or its load balancer does not have it yet.",
			NextStep: "Check the system that the job waits for.", Command: "perigee explain " + t.Job}
	case t.QuickFailures > 0 && now-t.LaunchedAt < restartPeriod && lastFailure.Cause != "":
		return lastFailure
	}
	return cmp.Or(OfCredentialWait(t), ofReadyWait(t), OfChecks(t), ofSlowStart(t))
}

func ofReadyWait(t *record.Task) api.Diagnosis {
	if t.State != record.TaskState_TASK_STATE_RUNNING || t.ReadyWait() == "" {
		return api.Diagnosis{}
	}
	return cmp.Or(OfSidecars(t), api.Diagnosis{Cause: Sentence("The task is running, but " + t.ReadyWait()),
		NextStep: "Look at the task's processes.", Command: showCommand(t)})
}

func ofSlowStart(t *record.Task) api.Diagnosis {
	if t.State == record.TaskState_TASK_STATE_RUNNING {
		return api.Diagnosis{}
	}
	return api.Diagnosis{Cause: Detailed("The task has not finished starting", t.Message),
		NextStep: "Look at which part of its startup takes so long.", Command: showCommand(t)}
}
