package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A job's record has the results of its runs, so that a failure stays visible after retention has dropped its run.
// docs/operators/monitoring.md lists what resolves a failure.

// These limits keep the results to about 12 KiB, since each change writes the whole record of the job.
const (
	maxFailedGroups      = 5
	maxFailedRuns        = 20 // of a set
	maxExplainedFailures = 3  // of a set
	maxFailureReason     = 320
	maxFailureParameters = 100
)

// recordResult adds a run that has just ended to its group, and to the results of its job.
func (s *state) recordResult(r *run) {
	j, rec := r.job, r.rec
	s.countInGroup(rec)
	if rec.Parent != nil || j.rec.Removing {
		return
	}
	switch rec.State {
	case runFailed, runMissed:
		addFailure(s.editResults(j), rec, r.date())
	case runCancelled:
		s.recordCancellation(j, rec)
	case runSucceeded:
		s.recordSuccess(j, rec)
	case runWaiting, runActive, runSkipped:
	}
}

func (s *state) editResults(j *job) *record.Results {
	rec := s.editJob(j)
	if rec.Results == nil {
		rec.Results = &record.Results{}
	}
	return rec.Results
}

func (s *state) recordCancellation(j *job, r *record.Run) {
	if r.RerunOf == "" && isGroupCancelled(j.rec.Results, r.Group) {
		return
	}
	results := s.editResults(j)
	results.Last = resultOfRun(r)
	for _, set := range results.Failures {
		if i := indexOfOriginal(set, r); i >= 0 {
			set.Runs[i].CancelledRerun = r.Id
		}
	}
}

// recordSuccess adds a successful run to its job's results, and removes the failures that it resolves.
func (s *state) recordSuccess(j *job, r *record.Run) {
	group := s.runGroups.of(r).record()
	if group.Unfinished() > 0 && r.RerunOf == "" && j.cron == nil {
		return // most runs of a build cost no write
	}
	results := s.editResults(j)
	if j.cron != nil && (r.Instant == 0 || r.Instant >= j.rec.LastRunAt || r.MaxParallel == 0 && r.RerunOf == "") {
		results.SucceededAt = r.EndedAt
	}
	// A rerun is only as recent as the failure that it repeats.
	requestedAt := r.CreatedAt
	if r.RerunOf != "" {
		requestedAt = removeOriginal(results, r)
	}
	for _, set := range results.Failures {
		set.Runs = slices.DeleteFunc(set.Runs, func(f *record.FailedRun) bool {
			if f.Instant == 0 || r.Instant == 0 {
				return false
			}
			// A backfill is there to fill each of its intervals, so a later interval does not make up for one.
			return f.Instant <= r.Instant && (set.Group == "" || f.Instant > r.Since)
		})
	}
	if set := results.FailuresOf(r.Group); set != nil && group.HasSucceeded() {
		set.Runs, set.Overflow = nil, 0
	}
	if r.Group == "" || group.HasSucceeded() {
		results.Last = resultOfRun(r)
		for _, set := range results.Failures {
			supersedeFailures(set, r, requestedAt)
		}
	}
	dropResolved(results)
}

// supersedeFailures removes the failures that are outdated because a later run, or its whole group, has succeeded.
func supersedeFailures(set *record.FailureSet, r *record.Run, requestedAt int64) {
	isInterval := func(f *record.FailedRun) bool { return f.Instant != 0 }
	switch {
	case set.Group == "":
		// Runs that overlap a failure are its siblings, not another attempt.
		set.Runs = slices.DeleteFunc(set.Runs, func(f *record.FailedRun) bool {
			return (f.Instant == 0 || r.Instant == 0) && f.EndedAt <= requestedAt
		})
	case slices.ContainsFunc(set.Runs, isInterval):
		if r.Instant == 0 { // the workflow no longer has a schedule
			set.Runs, set.Overflow = nil, 0
		}
	case r.Group != "" && set.CreatedAt < requestedAt:
		set.Runs, set.Overflow = nil, 0
	}
}

// addFailure adds a failed or missed run to results, and trims them to the limits.
func addFailure(results *record.Results, r *record.Run, date string) {
	f := &record.FailedRun{Id: r.Id, Instant: r.Instant, Date: date, EndedAt: r.EndedAt, Missed: r.State == runMissed,
		DueAt:      cmp.Or(r.Instant*1000, removeOriginal(results, r), r.CreatedAt),
		Parameters: givenParameters(r), Reason: clip(r.Reason, maxFailureReason)}
	if f.Instant != 0 { // an interval counts once
		for _, set := range results.Failures {
			set.Runs = slices.DeleteFunc(set.Runs, func(old *record.FailedRun) bool { return old.Instant == f.Instant })
		}
	}
	set := results.FailuresOf(r.Group)
	if set == nil {
		set = &record.FailureSet{Group: r.Group, CreatedAt: r.CreatedAt}
		results.Failures = append(results.Failures, set)
	}
	set.Runs, set.FailedAt = append(set.Runs, f), r.EndedAt
	slices.SortStableFunc(set.Runs, func(a, b *record.FailedRun) int { return cmp.Compare(a.DueAt, b.DueAt) })
	if len(set.Runs) > maxFailedRuns {
		set.Runs = slices.Delete(set.Runs, 0, 1)
		if set.Group != "" {
			set.Overflow++
		}
	}
	for _, old := range set.Runs[:max(len(set.Runs)-maxExplainedFailures, 0)] {
		old.Parameters, old.Reason = "", ""
	}
	dropResolved(results)
	groups := 0
	for i, set := range slices.Backward(results.Failures) {
		if set.Group == "" {
			continue
		}
		if groups++; groups > maxFailedGroups {
			results.Failures = slices.Delete(results.Failures, i, i+1)
		}
	}
}

// removeOriginal removes the failure that r is a rerun of. It returns when that run was due, or 0 if there is none.
func removeOriginal(results *record.Results, r *record.Run) (dueAt int64) {
	for _, set := range results.Failures {
		if i := indexOfOriginal(set, r); i >= 0 {
			dueAt = set.Runs[i].DueAt
			set.Runs = slices.Delete(set.Runs, i, i+1)
			return dueAt
		}
	}
	// The IDs of further failures are unknown, so any other rerun in their group counts for one of them.
	if set := results.FailuresOf(r.Group); r.RerunOf != "" && set.GetOverflow() > 0 {
		set.Overflow--
		return set.CreatedAt
	}
	return 0
}

func indexOfOriginal(set *record.FailureSet, r *record.Run) int {
	if r.RerunOf == "" {
		return -1
	}
	return slices.IndexFunc(set.Runs, func(f *record.FailedRun) bool {
		return f.Id == r.RerunOf || f.CancelledRerun == r.RerunOf
	})
}

func dropResolved(results *record.Results) {
	results.Failures = slices.DeleteFunc(results.Failures, func(set *record.FailureSet) bool {
		return set.Count() == 0
	})
}

func isGroupCancelled(results *record.Results, group string) bool {
	return group != "" && results.GetLast().GetGroup() == group && results.Last.Cancelled
}

func resultOfRun(r *record.Run) *record.Result {
	result := &record.Result{Group: r.Group, Cancelled: r.State == runCancelled, EndedAt: r.EndedAt}
	if r.Group == "" {
		result.Run = r.Id
	}
	return result
}

// givenParameters formats the short parameters that a run was started with. They distinguish the runs of a build.
func givenParameters(r *record.Run) string {
	var pairs []string
	space := maxFailureParameters
	for _, name := range r.Given {
		value, ok := r.Parameters[name]
		if size := len(name) + len(value) + len("= "); ok && size <= space {
			pairs, space = append(pairs, name+"="+secret.MaskValue(name, value)), space-size
		}
	}
	return strings.Join(pairs, " ")
}
