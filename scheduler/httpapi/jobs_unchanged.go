package httpapi

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/staleness"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// unchangedWarnings says why the tasks of a service may not be those of its spec. A request that changes nothing
// succeeds without waiting for them, although it may be the retry of one that gave up waiting.
func (s *handlerDeps) unchangedWarnings(v *engine.View, job string) (warnings []string) {
	r := v.Job(job)
	if r == nil || r.Removing {
		return nil
	}
	facts := s.finder.FactsOf(v, r)
	if facts.Kind != api.KindService {
		return nil
	}
	if _, surplus := countInstances(v, r); surplus > 0 {
		warnings = append(warnings, fmt.Sprintf("%s not stopped yet: `perigee explain %s` shows the current state",
			english.Plural(surplus, "surplus task has", "surplus tasks have"), job))
	}
	counts := facts.Tasks.Counts
	counts.Unconfirmed = len(unconfirmedTasks(v, job))
	if warning := staleness.UnconfirmedWarning(job, counts); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// unscaledWarnings returns the unchangedWarnings of those specs of a group whose number of instances has stayed as it
// was before the request.
func (s *handlerDeps) unscaledWarnings(before *engine.View, specs []api.Spec) (warnings []string) {
	v := s.Scheduler.View()
	for i := range specs {
		job := specs[i].Job
		if before.Job(job).GetInstances() == v.Job(job).GetInstances() {
			warnings = append(warnings, s.unchangedWarnings(v, job)...)
		}
	}
	return warnings
}
