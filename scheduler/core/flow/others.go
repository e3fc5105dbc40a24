package flow

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// OtherJobs returns the jobs that a workflow waits for or runs.
func OtherJobs(workflow *api.Spec) (names []string) {
	if workflow.Kind != api.KindWorkflow {
		return nil
	}
	for _, a := range workflow.After {
		names = append(names, a.Job)
	}
	for _, name := range workflow.TaskNames() {
		if t := workflow.Tasks[name]; t.Run != "" {
			names = append(names, t.Run)
		}
	}
	return names
}

// CheckAwaitable returns why a workflow cannot wait for a job, or "".
func CheckAwaitable(other *api.Spec, interval api.Interval) string {
	switch {
	case other.Kind == api.KindService:
		return fmt.Sprintf("%s is a service, which has no runs to wait for", other.Job)
	case other.Schedule == nil && interval != api.IntervalLatest:
		return fmt.Sprintf("%s has no schedule, so its runs cover no intervals: write interval: latest", other.Job)
	}
	return ""
}

// CheckRunnable returns why a task of a workflow cannot run a job, or "". other is nil if there is no such job.
func CheckRunnable(other *api.Spec, t *api.WorkflowTask) string {
	switch {
	case other == nil:
		return fmt.Sprintf("there is no job %s: deploy it first", t.Run)
	case other.Kind != api.KindBatch:
		return fmt.Sprintf("%s is a %s job: a task runs batch jobs", t.Run, other.Kind)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Parameters)) {
		p, ok := other.Parameters[name]
		if !ok {
			return fmt.Sprintf("%s has no parameter %s", t.Run, name)
		}
		if in := t.Parameters[name]; in.From == "" {
			if _, err := p.Check(name, in.Value); err != nil {
				return err.Error()
			}
		}
	}
	var missing []string
	for name, p := range other.Parameters {
		if _, given := t.Parameters[name]; !given && p.Default == nil {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return fmt.Sprintf("%s needs the parameter %s", t.Run, slices.Min(missing))
	}
	return ""
}

// Breakages returns the reasons why a workflow could not run if job had the spec other, or was removed if other is nil.
// Each is a predicate to append to the workflow's name.
func Breakages(workflow *api.Spec, job string, other *api.Spec) (all []string) {
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	for _, a := range workflow.After {
		switch {
		case a.Job != job:
		case other == nil:
			add("waits for this job, so it will never start")
		case !other.MayDepend(workflow.Job):
			add("waits for this job, but no longer may: it will never start")
		default:
			if problem := CheckAwaitable(other, a.Interval); problem != "" {
				add("waits for this job, so it will never start: %s", problem)
			}
		}
	}
	for name, t := range workflow.Tasks {
		if t.Run == job {
			if problem := CheckRunnable(other, t); problem != "" {
				add("runs this job, and its task %s will fail: %s", name, problem)
			}
		}
	}
	slices.Sort(all)
	return all
}
