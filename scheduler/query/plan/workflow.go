package plan

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/interval"
)

// tasksNamed is how many tasks a warning names.
const tasksNamed = 5

// planWorkflow plans the task jobs of a workflow, and merges their warnings.
func (p *planner) planWorkflow(cancelled func() error) {
	if p.Action == api.PlanNone {
		return
	}
	p.Fit = api.PlanFit{Fits: true, Summary: "each of its tasks fits now"}
	var warnings []string
	tasks := map[string][]string{} // by warning: tasks are mostly alike
	for _, name := range p.submitted.TaskNames() {
		taskSpec := p.submitted.Part(name)
		if taskSpec == nil || cancelled() != nil {
			continue
		}
		taskPlan := Of(cancelled, p.state, p.observed, taskSpec, p.images)
		p.Containers = append(p.Containers, taskPlan.Containers...)
		for _, warning := range taskPlan.Warnings {
			if tasks[warning] = append(tasks[warning], name); len(tasks[warning]) == 1 {
				warnings = append(warnings, warning)
			}
		}
		if p.Fit.Fits && taskPlan.Fit.Summary != "" && !taskPlan.Fit.Fits {
			p.Fit = taskPlan.Fit
			p.Fit.Summary = fmt.Sprintf("%s: %s", name, taskPlan.Fit.Summary)
		}
	}
	slices.Sort(p.Containers)
	p.Containers = slices.Compact(p.Containers)
	for _, warning := range warnings {
		p.warnf("%s: %s", english.List(tasks[warning], tasksNamed), warning)
	}
	if p.old != nil && p.old.Schedule != nil && p.spec.Schedule != nil &&
		interval.IsChange(p.old.Schedule, p.spec.Schedule) {
		p.warnf(
			"the schedule changes: the next interval starts where the last one ended, so it may be longer or shorter " +
				"than later ones, and share its date with another")
	}
	for _, warning := range p.submitted.JobWarnings() {
		p.warnf("%s", warning)
	}
	p.suggestTeardowns()
	p.warnOfRetriedSetups()
	if p.isPaused() {
		p.warnf("the job is paused: nothing starts until it is resumed")
	}
}
