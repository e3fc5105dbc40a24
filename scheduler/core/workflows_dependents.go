package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
)

// dependents maps a job's key to the workflows that wait for it or run it in any of their deploys, since a run may use
// an old one. The lists are sorted.
type dependents map[string][]*job

// add registers a workflow as a dependent of the jobs that its deploy d waits for or runs.
func (ds dependents) add(j *job, d *deploy) {
	for _, key := range flow.OtherJobs(d.class.spec) {
		list := ds[key]
		if i, ok := slices.BinarySearchFunc(list, j.rec.Key,
			func(o *job, key string) int { return cmpString(o.rec.Key, key) }); !ok {
			ds[key] = slices.Insert(list, i, j)
		}
	}
}

// remove unregisters a removed workflow.
func (ds dependents) remove(j *job) {
	if j.kind() != api.KindWorkflow {
		return
	}
	for key, list := range ds {
		ds[key] = slices.DeleteFunc(list, func(o *job) bool { return o == j })
	}
}

// touchDependents makes dependent workflows recheck a job that was deployed or removed.
func (s *state) touchDependents(j *job) {
	for _, other := range s.dependents[j.rec.Key] {
		other.runs.releaseAll(j.rec.Key)
		s.touch(other)
	}
}

// dependentRun returns an unfinished run of another workflow that runs j or one of its task jobs, or nil. To restore
// that run, the next leader needs the job's runs even if they have ended.
func (s *state) dependentRun(j *job) *run {
	all := []*job{j}
	if j.kind() == api.KindWorkflow {
		all = append(all, s.taskJobsOf(j)...)
	}
	for _, needed := range all {
		if w := s.dependents.activeRunUsing(needed); w != nil {
			return w
		}
	}
	return nil
}

// activeRunUsing returns an unfinished workflow run with a task that names j in its run field, and has run it or still
// may. The workflow that j belongs to does not count, since they are removed together.
func (ds dependents) activeRunUsing(j *job) *run {
	for _, workflow := range ds[j.rec.Key] {
		if workflow == j.workflow {
			continue
		}
		for _, w := range workflow.runs.begun.runs {
			for _, n := range w.workflow.graph.TasksThatRun(j.rec.Key) {
				if s := w.workflow.tasks[n.Index]; !w.workflow.state(n).Ended() || s != nil && len(s.runs) > 0 {
					return w
				}
			}
		}
	}
	return nil
}
