package admit

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file has the rules about the jobs and pools that a workflow names.

// tasksOf yields the tasks of a workflow, sorted by name.
func tasksOf(spec *api.Spec) iter.Seq2[string, *api.WorkflowTask] {
	return func(yield func(string, *api.WorkflowTask) bool) {
		for _, name := range slices.Sorted(maps.Keys(spec.Tasks)) {
			if !yield(name, spec.Tasks[name]) {
				return
			}
		}
	}
}

// awaitableJobs checks the jobs in a workflow's after. It gives the same message for a missing job and a forbidden one.
func awaitableJobs(c *checker, u *Unit) (fields []api.ProblemField) {
	if u.Spec.Kind != api.KindWorkflow {
		return nil
	}
	for i, a := range u.Spec.After {
		location, other := strict.Index("after", i), c.specOf(a.Job)
		if other == nil || !c.mayAwait(u, other) {
			fields = append(fields, problem(location+".job", a.Job,
				"there is no job %s that %s may wait for: if it exists, its owners must add this workflow to "+
					"that job's field dependents", a.Job, u.Spec.Job)...)
		} else if reason := flow.CheckAwaitable(other, a.Interval); reason != "" {
			fields = append(fields, problem(location, a.Job, "%s", reason)...)
		}
	}
	return fields
}

// mayAwait reports whether a workflow may wait for another job, which reveals when that job's runs succeed. The job's
// dependents allow it. Within a team, so does a role that lets the caller see the job, or the workflow's current
// deploy.
func (c *checker) mayAwait(u *Unit, other *api.Spec) bool {
	switch {
	case other.NamesDependent(u.Spec.Job):
		return true
	case !other.MayDepend(u.Spec.Job):
		return false
	case c.Caller.Sees(other.Job):
		return true
	}
	current := c.current(u)
	return current != nil && slices.ContainsFunc(current.After, func(a api.Hook) bool { return a.Job == other.Job })
}

// runnableJobs checks that the jobs that tasks name in run exist, fit the task, and may be run by the caller.
func runnableJobs(c *checker, u *Unit) (fields []api.ProblemField) {
	for name, t := range tasksOf(u.Spec) {
		if t.Run == "" {
			continue
		}
		reason := "you may not run " + t.Run + ": that takes the deployer role in its team and stage"
		if record.SameStage(t.Run, u.Spec.Job) || c.mayChange(t.Run) {
			reason = flow.CheckRunnable(c.specOf(t.Run), t)
		}
		if reason != "" {
			fields = append(fields, problem(strict.Join("tasks", name)+".run", t.Run, "%s", reason)...)
		}
		if len(fields) > strict.MaxProblems {
			break
		}
	}
	return fields
}

// usablePools keeps one stage from taking the slots of another. A pool without stages belongs to the whole team, so a
// workflow starts to use it only at the request of somebody with a role in all stages.
func usablePools(c *checker, u *Unit) (fields []api.ProblemField) {
	if u.Spec.Kind != api.KindWorkflow {
		return nil
	}
	team, stage, _ := api.JobKey(u.Spec.Job).Split()
	inUse := map[string]bool{}
	if current := c.current(u); current != nil {
		for _, t := range current.Tasks {
			inUse[t.Pool] = true
		}
	}
	for task, t := range tasksOf(u.Spec) {
		if t.Pool == "" {
			continue
		}
		name, location := team+"/"+t.Pool, strict.Join("tasks", task)+".pool"
		switch pool := cmp.Or(c.Pools[name], c.cluster.Pool(name)); {
		case pool == nil, excludesStage(pool, stage) && !c.Caller.spansTeam(access.Viewer, team):
			fields = append(fields, problem(location, t.Pool,
				"there is no pool %s for the stage %s: create it with `perigee pool set %s SLOTS --stages %s`",
				name, stage, name, stage)...)
		case excludesStage(pool, stage):
			fields = append(fields, problem(location, t.Pool,
				"the pool %s is not for the stage %s: use another pool, or add the stage with `perigee pool set`",
				name, stage)...)
		case len(pool.Stages) == 0 && !inUse[t.Pool] && !c.Caller.spansTeam(c.role(), team):
			fields = append(fields, problem(location, t.Pool,
				"the pool %s belongs to all stages of %s, and you have a role in only some: "+
					"a deployer of all stages opens it to %s with `perigee pool set %s %d --stages %s`",
				name, team, stage, name, pool.Slots, stage)...)
		}
	}
	return fields
}

func excludesStage(pool *record.Pool, stage string) bool {
	return len(pool.Stages) > 0 && !slices.Contains(pool.Stages, stage)
}
