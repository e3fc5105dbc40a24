package core

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The executor of a run reports its outcome before hooks and uploads. Only that executor's terminal update replaces the
// outcome. If the task ends in any other way, the outcome stands, so the command is not repeated.

// exitKilled is the exit status after SIGKILL.
const exitKilled = 128 + 9

// recordOutcome records the outcome and the values in a report about a run's task.
func (m *master) recordOutcome(t *task, r *api.Report) {
	if t.run == nil {
		return
	}
	hasResult := r.Outcome != nil || r.Phase == api.PhaseEnd
	hasOwnValues := t.run.rec.Values != nil && !t.run.rec.StaleValues
	if values := reportedValues(r); values != nil || hasResult && hasOwnValues {
		m.runs.setValues(t.run, values)
	}
	if hasResult {
		m.editTask(t).Outcome = outcomeRecord(r.Outcome)
	}
}

func outcomeRecord(o *api.ReportedOutcome) *record.Moment {
	if o == nil {
		return nil
	}
	state := taskFailed
	if o.Succeeded {
		state = taskFinished
	}
	return &record.Moment{State: state, Message: redactedText(o.Message), Reason: validText(o.Reason)}
}

// hasFailedByItself reports whether an update ends a run's task with a failure that preceded any stop. Executors report
// TASK_KILLED if the stop came first, whatever the exit status.
func (t *task) hasFailedByItself(u *Update) bool {
	isOwnResult := u.Source == SourceExecutor && u.Report != nil && u.Report.Phase == api.PhaseEnd
	return t.run != nil && isOwnResult && u.State == MesosFailed && u.Reason != reasonResize
}

// applyOutcome takes the end of a task that has an outcome, and returns the state, message and reason to record.
func (ts *tasks) applyOutcome(
	t *task, state record.TaskState, message, reason string,
) (record.TaskState, string, string) {
	rec := ts.editTask(t)
	outcome := rec.Outcome
	if state == taskFinished { // nothing was interrupted, but reconciliation has overtaken the executor's update
		rec.Outcome = nil
		return state, outcome.Message, reason
	}
	ts.markOutputsUnconfirmed(t)
	if state == taskFailed && reason == reasonMemory && rec.ExitCode == exitKilled {
		return state, message, reason // only Mesos knows why the command was killed
	}
	message = outcome.Message + "; " + interruptedWork(t.class.spec) + ": " + message
	return outcome.State, strings.TrimSuffix(message, ": "), outcome.Reason
}

func interruptedWork(spec *api.Spec) string {
	switch hasHooks, hasOutputs := len(spec.After) > 0, len(spec.Outputs) > 0; {
	case hasHooks && hasOutputs:
		return "its hooks or uploads were interrupted, so outputs may be missing"
	case hasOutputs:
		return "its upload was interrupted, so outputs may be missing"
	case hasHooks:
		return "its hooks were interrupted"
	}
	return "its cleanup was interrupted"
}

// successNote returns the reason to show for a run whose task has finished.
func (t *task) successNote() string {
	if t.rec.Outcome != nil {
		return t.rec.Message
	}
	var notes []string
	if note := t.run.memoryNote(); note != "" {
		notes = append(notes, note)
	}
	processes := t.processes()
	for _, hook := range t.class.spec.After {
		if p := processes[hook.Name]; p.State == api.ProcessFailed {
			notes = append(notes, "hook "+p.Name+": "+p.Message)
		}
	}
	return clip(strings.Join(notes, "; "), maxTaskReason)
}
