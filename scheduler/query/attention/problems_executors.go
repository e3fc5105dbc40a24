package attention

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// hasUnsupportedExecutor reports whether a live task that is to keep running has an executor whose protocol has
// expired.
func hasUnsupportedExecutor(t *record.Task) bool {
	return t.Started && t.StopAt == 0 && !t.ExecutorRelease().Protocol.IsSupported()
}

// executorProblems returns the problem of a task with an unsupported executor. t may be nil.
func executorProblems(t *record.Task) []api.Attention {
	if t == nil {
		return nil
	}
	executor := "an executor (" + t.ExecutorRelease().String() + ") whose protocol is no longer supported"
	return []api.Attention{{
		Reason: api.AttentionExecutorUnsupported, Task: t.Id,
		Message: Message("task " + t.Id + " has " + executor + "; " + replacementAdvice(t)),
		Diagnosis: needsReplacement(t, "A task has "+executor+".",
			"It keeps running, but may miss new certificates, skip-health and exec."),
	}}
}
