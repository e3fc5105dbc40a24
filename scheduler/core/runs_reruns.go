package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/core/rungroup"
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

// resolveReruns applies a request's rule for runs that already have a rerun. In the result, each rerun names the run
// that it replaces, and those that the rule skips are left out.
func (rn *runs) resolveReruns(j *job, op StartRuns) (StartRuns, *Error) {
	isLeftToCheckReruns := j.kind() == api.KindWorkflow && op.Repeat != rungroup.RepeatNever
	if isLeftToCheckReruns || !slices.ContainsFunc(op.Runs, func(n NewRun) bool { return n.Replaces != nil }) {
		return op, nil
	}
	reruns := rungroup.Reruns{}
	rn.charge((j.runs.n + j.finished.n + j.accepted.n) / visitsPerUnit)
	for rec := range j.allRuns {
		reruns.Add(rec)
	}
	kept := make([]NewRun, 0, len(op.Runs))
	for _, n := range op.Runs {
		if n.Replaces == nil {
			kept = append(kept, n)
			continue
		}
		last := reruns.Last(n.Replaces)
		switch rn.decideRerun(j, op.Repeat, n, last) {
		case rungroup.Skip:
			op.Staged = nil // they no longer line up with the runs
			continue
		case rungroup.Refuse:
			return op, alreadyRepeated(j, n.RerunOf, last)
		case rungroup.Join:
			n.Replaces = nil
		case rungroup.Replace:
			if last.Group == n.Group {
				n.RerunOf, n.Replaces = last.Id, last
			}
		}
		reruns[n.RerunOf] = &record.Run{Group: n.Group} // the request may name it again
		kept = append(kept, n)
	}
	op.Runs = kept
	return op, nil
}

// decideRerun decides about a requested rerun. last is the last known run in the chain of the one that it repeats.
func (rn *runs) decideRerun(j *job, repeat rungroup.Repeat, n NewRun, last *record.Run) rungroup.Decision {
	g := rn.runGroups.find(j.rec.Key, n.Group)
	isOwnGroup := g != nil && n.Replaces.Group == n.Group
	if repeat != rungroup.RepeatNever || !isOwnGroup {
		return repeat.Decide(n.RerunOf, last)
	}
	// Retention drops reruns from the chain, but the group remembers that they have replaced the run.
	mayCount := g.counts(n.Replaces) || g.rec.Partial
	if rungroup.IsRepeated(n.RerunOf, n.Group, last) || !mayCount {
		return rungroup.Skip
	}
	return rungroup.Replace
}

// alreadyRepeated returns the error for a rerun of a run whose last rerun is unfinished or has succeeded.
func alreadyRepeated(j *job, id string, last *record.Run) *Error {
	const remedy = "to repeat it anyway, use --again, or `again` in the API"
	switch {
	case last.Id == "":
		return conflict("two of these runs repeat run %s of %s: %s", id, j.rec.Key, remedy)
	case last.State == runSucceeded:
		return conflict("run %s of %s was already repeated by run %s, which has succeeded: %s",
			id, j.rec.Key, last.Id, remedy)
	default:
		return conflict("run %s of %s is already being repeated by run %s: %s", id, j.rec.Key, last.Id, remedy)
	}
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
