package attention

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// startupFailures is how often the readiness check of a new task may fail before that needs attention: about a minute
// at the default interval.
const startupFailures = 15

// failsToBecomeReady reports whether a task's readiness check has never passed, although its time to start is over.
func failsToBecomeReady(v *engine.View, t *record.Task) bool {
	if t.GetReadyCheck() == "" || t.ReadyAt != 0 || t.StopAt != 0 || t.State != record.TaskState_TASK_STATE_RUNNING {
		return false
	}
	return t.ReadyFailures >= startupFailures ||
		v.Deploy(t.Job, t.Deploy).GetState() == record.DeployState_DEPLOY_STATE_FAILED
}

// failingChecks collects the live tasks of a job whose health or readiness checks fail.
type failingChecks struct {
	first  *record.Task
	count  int
	ready  int             // how many of them still serve
	causes []api.Diagnosis // of the first ones
}

func (f *failingChecks) add(t *record.Task) {
	hasStarted := t.ReadyAt != 0 || t.ReadyFailures >= startupFailures || t.IsUnhealthy()
	if !hasStarted || t.CheckFailures+t.ReadyFailures == 0 || t.StopAt != 0 || t.CheckFailure() == "" {
		return
	}
	f.count++
	if t.Ready {
		f.ready++
	}
	if len(f.causes) < diagnose.MaxEvidence {
		f.causes = append(f.causes, diagnose.OfChecks(t))
	}
	if f.first == nil {
		f.first = t
	}
}

func (f *failingChecks) problems() []api.Attention {
	if f.first == nil {
		return nil
	}
	subject := "task " + f.first.Id
	if f.count > 1 {
		subject = english.Count(f.count, "task") + " fail checks, such as " + f.first.Id
	}
	consequence := english.Plural(f.count, "task is", "tasks are") + " not ready, or may soon stop serving."
	if f.ready == 0 {
		consequence = english.Plural(f.count, "task is", "tasks are") + " not ready."
	}
	return []api.Attention{{Reason: api.AttentionCheckFailing, Task: f.first.Id,
		Message:   Message(subject, f.first.CheckFailure()),
		Diagnosis: diagnose.Because(diagnose.Combine(f.causes), consequence)}}
}
