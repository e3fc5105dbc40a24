package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/scheduler/core/interval"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// dueTimeOf returns the instant that a run stands for, 0 if there is none.
func dueTimeOf(rec *record.Run) int64 { return cmp.Or(rec.Instant, rec.CountsFor) }

// isNewest reports whether a run is newer than the newest finished one of its job.
func isNewest(c *record.Coverage, rec *record.Run) bool {
	if at, newest := dueTimeOf(rec), c.GetNewestInstant(); at != 0 && newest != 0 && at != newest {
		return at > newest
	}
	return cmp.Or(cmp.Compare(rec.CreatedAt, c.GetNewestCreatedAt()), cmp.Compare(rec.Id, c.GetNewestRun())) >= 0
}

// updateCoverage updates a job's coverage when a run is created or ends, and wakes the workflows that wait for the job.
func (s *state) updateCoverage(r *run) {
	j, rec, old := r.job, r.rec, r.job.coverage
	hasDependents, succeeded := len(s.dependents[j.rec.Key]) > 0, rec.State == runSucceeded
	switch {
	case j.cron == nil && rec.Since == 0 &&
		(!rec.State.Terminal() || !hasDependents && succeeded == (old.GetLatest() != "")):
		return // a batch job may end thousands of runs a second
	}
	if c := j.coverageWith(rec); c != nil {
		j.coverage = c
		s.put(record.CoverageKey(c.Job), c)
		s.charge(len(c.Spans))
	}
	if !hasDependents {
		return
	}
	if rec.Missed > 1 || interval.KnownSince(old) != interval.KnownSince(j.coverage) {
		s.touchDependents(j)
		return
	}
	flipped := (old.GetLatest() == "") != (j.coverage.GetLatest() == "")
	mayBeReady := flipped || rec.State.Terminal() && !j.isBusy(&s.ledger)
	for _, other := range s.dependents[j.rec.Key] {
		if at := dueTimeOf(rec); at != 0 {
			other.runs.release(dependency{j.rec.Key, at})
		}
		if mayBeReady {
			other.runs.release(dependency{job: j.rec.Key})
		}
		s.touch(other)
	}
}

// coverageWith returns the coverage of a job once a run is in its current state, or nil if that does not change it.
func (j *job) coverageWith(rec *record.Run) *record.Coverage {
	old, instant, since := j.coverage, dueTimeOf(rec), rec.Since
	known := interval.KnownSince(old)
	succeeded := rec.State == runSucceeded
	hasResult := succeeded || rec.State == runFailed || rec.State == runCancelled && rec.StartedAt != 0
	isEarliest := instant != 0 && (known == 0 || instant <= known)
	if !hasResult && !isEarliest {
		return nil
	}
	if since == 0 && rec.Missed > 1 { // of a cron: it stands for all instants that are still undecided, up to its own
		since = j.cron.Before(j.rec.DecidedThrough + 1)
	} else if since == 0 && instant != 0 && j.cron != nil {
		since = j.cron.Before(instant)
	}
	c := &record.Coverage{Job: j.rec.Key, Spans: old.GetSpans(), Since: known, Latest: old.GetLatest(),
		NewestInstant: old.GetNewestInstant(), NewestCreatedAt: old.GetNewestCreatedAt(), NewestRun: old.GetNewestRun()}
	if isEarliest {
		c.Since = since
	}
	if hasResult && since != 0 && (succeeded || rec.StartedAt != 0) {
		interval.SetComplete(c, since, instant, succeeded)
	}
	if hasResult && isNewest(old, rec) {
		c.NewestInstant, c.NewestCreatedAt, c.NewestRun, c.Latest = instant, rec.CreatedAt, rec.Id, ""
		if succeeded {
			c.Latest = rec.Id
		}
	}
	return c
}

func (rn *runs) setCoverage(j *job, coverage *record.Coverage) {
	j.coverage = coverage
	rn.put(record.CoverageKey(j.rec.Key), coverage)
}

func (rn *runs) dropCoverage(j *job) {
	if j.coverage != nil {
		rn.delete(record.CoverageKey(j.rec.Key))
	}
}
