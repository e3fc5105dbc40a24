package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkReruns returns an error if a run of a workflow would be continued twice. Callers look for reruns in history
// themselves. It returns the waiting runs that the new ones replace; see flow.CarriedFailure.
func (rn *runs) checkReruns(j *job, all []NewRun) (replaced []*run, err *Error) {
	if j.kind() != api.KindWorkflow {
		return nil, nil
	}
	repeated := map[string]bool{}
	for _, n := range all {
		if n.RerunOf == "" {
			continue
		}
		if repeated[n.RerunOf] {
			return nil, conflict("two of these runs repeat run %s of %s: repeat it once", n.RerunOf, j.rec.Key)
		}
		repeated[n.RerunOf] = true
	}
	if len(repeated) == 0 {
		return nil, nil
	}
	rn.charge((j.runs.n + j.finished.n + j.accepted.n) / visitsPerUnit)
	for rec := range j.allRuns {
		if repeated[rec.RerunOf] {
			return nil, conflict("run %s of %s is already continued by run %s", rec.RerunOf, j.rec.Key, rec.Id)
		}
	}
	for r := j.runs.first; r != nil; r = r.next {
		if !repeated[r.rec.Id] {
			continue
		}
		if flow.CarriedFailure(r.rec) == nil {
			return nil, conflict("run %s of %s has not ended yet: cancel it first, or wait for its end",
				r.rec.Id, j.rec.Key)
		}
		replaced = append(replaced, r)
	}
	return replaced, nil
}

// withoutRepeated returns a request without the reruns of runs that already have a rerun in the same group. Those of a
// workflow are left to checkReruns.
func (rn *runs) withoutRepeated(j *job, op StartRuns) StartRuns {
	if j.kind() == api.KindWorkflow {
		return op
	}
	type runInGroup struct{ group, id string }
	repeated := map[runInGroup]bool{}
	rn.charge((j.runs.n + j.finished.n + j.accepted.n) / visitsPerUnit)
	for rec := range j.allRuns {
		if rec.RerunOf != "" {
			repeated[runInGroup{rec.Group, rec.RerunOf}] = true
		}
	}
	isRepeated := func(n NewRun) bool { return repeated[runInGroup{n.Group, n.RerunOf}] }
	if slices.ContainsFunc(op.Runs, isRepeated) {
		op.Runs = slices.DeleteFunc(slices.Clone(op.Runs), isRepeated)
		op.Staged = nil // they no longer line up with the runs
	}
	return op
}

// allRuns yields the records of the job's accepted, unfinished and kept runs.
func (j *job) allRuns(yield func(*record.Run) bool) {
	for _, accepted := range j.accepted.records {
		for _, rec := range accepted.Runs {
			if !yield(rec) {
				return
			}
		}
	}
	for _, r := range []*run{j.runs.first, j.finished.first} {
		for ; r != nil; r = r.next {
			if !yield(r.rec) {
				return
			}
		}
	}
}
