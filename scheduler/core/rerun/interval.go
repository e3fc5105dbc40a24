package rerun

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/internal/english"
)

// intervalWarnings warns if a rerun repeats tasks that took values from the interval, with a definition that cannot
// name it. repeated has the names of the tasks that run.
func (w Workflow) intervalWarnings(repeated []string) []string {
	if w.Earlier.Instant == 0 || w.Graph.Spec.Schedule != nil {
		return nil
	}
	var fields []string
	for _, t := range w.Tasks {
		if field := t.IntervalInput(); field != "" && slices.Contains(repeated, t.Name) {
			fields = append(fields, field)
		}
	}
	if len(fields) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s came from the run's interval, but the workflow has no schedule any more: now only "+
		"tasks with a command get the interval, as PARAM_START, PARAM_END and PARAM_DATE",
		english.List(fields, maxNamedTasks))}
}
