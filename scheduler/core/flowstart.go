package core

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/admit"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Limits of active runs. A run counts with the number of its workflow's tasks, which is what it costs to keep and to
// advance. Further runs wait, but the schedule of each workflow always gets one.
const (
	maxActiveTasks     = 100_000 // of a workflow
	maxTeamActiveTasks = 500_000
)

// retryEvery is how often to check a condition whose end wakes nobody, ms.
const retryEvery = 1000

// reconcileWorkflow lets a workflow begin and time out runs when it is its team's turn.
func (fs *flows) reconcileWorkflow(j *job) {
	if j.reconciles > maxReconciles/2 { // each run ends as soon as it starts, since nothing in it can
		fs.touchAt(j, fs.now+1)
	} else if j.runs.n > 0 {
		fs.tenants.postpone(work{job: j})
	}
}

// beginRuns begins the waiting runs of a workflow that may begin, oldest first, until the turn is over. It reports
// whether it is done. A run that cannot begin is parked until its obstacle changes, so it costs nothing meanwhile.
func (fs *flows) beginRuns(j *job) bool {
	q := &j.runs
	for !j.rec.Paused && !j.rec.Removing {
		if fs.hasTurn(j) {
			q.promote(&q.turn)
		}
		if fs.hasCapacity(j) {
			q.promote(&q.overflow)
		}
		w := q.candidates.first()
		if w == nil {
			break
		}
		fs.beginOrPark(w)
		q.promoteBackfill(w)
		if fs.turnOver() {
			return false
		}
	}
	if q.turn.Len()+q.overflow.Len() > 0 && fs.tenants.of(j).activeTasks >= maxTeamActiveTasks {
		fs.touchAt(j, fs.now+retryEvery)
	}
	return true
}

// beginOrPark begins a run, or records what it waits for. One that waits for other jobs does not keep later ones from
// beginning.
func (fs *flows) beginOrPark(w *run) {
	j, q := w.job, &w.job.runs
	fs.charge(unitsPerParking)
	why, on := fs.awaits(w)
	switch backfill := q.backfillOf(w); {
	case why != "":
		q.await(w, on)
	case backfill == nil && !fs.hasTurn(j):
		q.enqueue(w, &q.turn)
	case backfill != nil && backfill.active >= int(w.rec.Abreast):
		q.enqueue(w, &backfill.waiting)
	case backfill != nil && !fs.hasCapacity(j):
		q.enqueue(w, &q.overflow)
	default:
		fs.beginFlow(w)
		return
	}
	if why = cmp.Or(why, "waits for its turn, since earlier runs are active"); w.rec.Reason != why {
		fs.editRun(w).Reason = why
	}
}

// hasCapacity reports whether a workflow is within the limits of active runs.
func (fs *flows) hasCapacity(j *job) bool {
	return j.parts.activeTasks < maxActiveTasks && fs.tenants.of(j).activeTasks < maxTeamActiveTasks
}

// hasTurn reports whether a workflow may begin another run that belongs to no backfill.
func (fs *flows) hasTurn(j *job) bool {
	limit := api.MaxItems
	if s := j.target().class.spec.Schedule; s != nil {
		if limit = 1; s.Overlap == api.OverlapAllow {
			limit = s.MaxRuns
		}
	}
	return j.runs.active == 0 || j.runs.active < limit && fs.hasCapacity(j)
}

// awaits returns why a run of a workflow waits for another job, "" if it does not, and what it waits for.
func (fs *flows) awaits(w *run) (string, awaited) {
	if w.rec.Unawaited {
		return "", awaited{}
	}
	for _, a := range w.class().spec.After {
		fs.charge(unitsPerInstant)
		j, on := fs.jobByKey[a.Job], awaited{job: a.Job}
		if fs.quarantined.jobs[a.Job] != nil {
			return fmt.Sprintf("waits for %s, which is quarantined", a.Job), on
		}
		if j == nil {
			return fmt.Sprintf("waits for %s, which does not exist", a.Job), on
		}
		if !j.target().class.spec.MayDepend(w.rec.Job) {
			return fmt.Sprintf("waits for %s, whose owners do not allow that any more", a.Job), on
		}
		if a.Interval == api.IntervalLatest || w.rec.Instant == 0 {
			if fs.coverageOf(j).Latest == "" {
				return fmt.Sprintf("waits for a successful run of %s", a.Job), on
			}
			continue
		}
		if on.instant = fs.missing(j, w.rec.Since, w.rec.Instant); on.instant != 0 {
			due := time.Unix(on.instant, 0).UTC().Format("2006-01-02 15:04 UTC")
			return fmt.Sprintf("waits for the run of %s that is due at %s", a.Job, due), on
		}
	}
	return "", awaited{}
}

// missing returns the first instant of a job in an interval whose run has not succeeded, 0 if there is none. If no run is due
// in the interval, the next one after it counts. What was due before the first known success does not: the job may not have
// existed, or nobody kept a record.
func (s *state) missing(j *job, since, through int64) int64 {
	if j.cron == nil {
		return through
	}
	if spans := s.coverageOf(j).Spans; len(spans) > 0 {
		since = max(since, spans[0].Since)
	} else if last := Before(j.cron, through+1); last > since {
		return last
	}
	first := j.cron.Next(time.Unix(since, 0))
	for at := first; !at.IsZero() && (at.Unix() <= through || at == first); {
		s.charge(unitsPerInstant)
		span := spanAt(s.coverageOf(j), at.Unix())
		if span == nil {
			return at.Unix()
		}
		at = j.cron.Next(time.Unix(span.Through, 0))
	}
	return 0
}

// coverageOf returns for which times a job has done its work. The record must not be changed.
func (s *state) coverageOf(j *job) *record.Coverage {
	if j.coverage == nil {
		return &record.Coverage{Job: j.rec.Key}
	}
	return j.coverage
}

func covers(c *record.Coverage, instant int64) bool { return spanAt(c, instant) != nil }

// spanAt returns the span that has an instant, nil if there is none.
func spanAt(c *record.Coverage, instant int64) *record.Span {
	i, _ := slices.BinarySearchFunc(c.Spans, instant, func(s *record.Span, at int64) int { return cmp.Compare(s.Through, at) })
	if i < len(c.Spans) && c.Spans[i].Since < instant {
		return c.Spans[i]
	}
	return nil
}

// maxSpans is how many separate spans of time a job's coverage has at most. The oldest ones go first.
const maxSpans = 1000

// cover adds a span to those of a job, which may touch or overlap others.
func cover(c *record.Coverage, since, through int64) {
	all := append(slices.Clone(c.Spans), &record.Span{Since: since, Through: through})
	slices.SortFunc(all, func(a, b *record.Span) int { return cmp.Compare(a.Since, b.Since) })
	joined := all[:1]
	for _, next := range all[1:] {
		last := joined[len(joined)-1]
		if next.Since > last.Through {
			joined = append(joined, next)
		} else if next.Through > last.Through {
			joined[len(joined)-1] = &record.Span{Since: last.Since, Through: next.Through}
		}
	}
	c.Spans = joined[max(0, len(joined)-maxSpans):]
}

// noteOutcome records what the end of a run means for workflows that wait for its job, and wakes them.
func (s *state) noteOutcome(r *run) {
	j, c := r.job, &record.Coverage{Job: r.job.rec.Key}
	if r.rec.State == runSkipped || r.rec.State == runMissed {
		return
	}
	if j.coverage == nil && len(s.dependents[j.rec.Key]) == 0 && !s.hasFeature(admit.FeatureWorkflows) {
		return // a scheduler that notes nothing may lead next, which would leave a gap
	}
	if old := j.coverage; old != nil {
		c.Spans, c.Latest = old.Spans, old.Latest
	}
	before, at := c.Spans, int64(0)
	if r.rec.State != runSucceeded {
		if c.Latest == "" {
			return
		}
		c.Latest = ""
	} else if j.cron == nil && c.Latest != "" {
		return // nobody waits for another success
	} else {
		c.Latest = r.rec.Id
		if j.cron != nil {
			if at = r.rec.Instant; at == 0 { // a user has started it, for what was due last
				at = Before(j.cron, r.rec.CreatedAt/1000+1)
			}
			cover(c, Before(j.cron, at), at)
		}
	}
	j.coverage = c
	s.put(record.CoverageKey(c.Job), c)
	s.charge(len(c.Spans))
	if len(c.Spans) > 0 && (len(before) == 0 || c.Spans[0].Since > before[0].Since) {
		s.touchDependents(j) // what was due before the first span does not count any more
		return
	}
	for _, other := range s.dependents[j.rec.Key] {
		other.runs.release(awaited{j.rec.Key, at})
		other.runs.release(awaited{job: j.rec.Key})
		s.touch(other)
	}
}

// Before returns the instant of a schedule before another one, which begins the interval that ends with that.
func Before(c *cron.Schedule, instant int64) int64 {
	if earlier := c.Latest(time.Time{}, time.Unix(instant-1, 0), 1); len(earlier) > 0 {
		return earlier[0].Unix()
	}
	return instant - 1
}

// dependents has the workflows that wait for a job or run it, by the job's name, in any of their deploys: a run may keep an old one.
// The lists are sorted.
type dependents map[string][]*job

// note notes the jobs that a deploy of a workflow waits for or runs.
func (ds dependents) note(j *job, d *deploy) {
	for _, key := range flow.OtherJobs(d.class.spec) {
		list := ds[key]
		if i, is := slices.BinarySearchFunc(list, j.rec.Key, func(o *job, key string) int { return cmpString(o.rec.Key, key) }); !is {
			ds[key] = slices.Insert(list, i, j)
		}
	}
}

// forget forgets what a removed workflow needed.
func (ds dependents) forget(j *job) {
	if j.kind() != api.KindWorkflow {
		return
	}
	for key, list := range ds {
		ds[key] = slices.DeleteFunc(list, func(o *job) bool { return o == j })
	}
}

// touchDependents lets workflows look again at a job that was deployed or removed.
func (s *state) touchDependents(j *job) {
	for _, other := range s.dependents[j.rec.Key] {
		other.runs.releaseAll(j.rec.Key)
		s.touch(other)
	}
}

// resume continues the runs of workflows that an earlier leader has begun.
func (fs *flows) resume() {
	for _, key := range sortedKeys(fs.jobByKey) {
		for w := fs.jobByKey[key].runs.first; w != nil; w = w.next {
			if w.flow == nil {
				continue
			}
			fs.trace.job(w.job, Loading)
			if w.rec.StartedAt > fs.now { // by a clock that was ahead
				fs.editRun(w).StartedAt = fs.now
			}
			if fitted, changed := fitReasons(w, w.rec.Settled); changed { // earlier versions kept all
				fs.editRun(w).Settled = fitted
			}
			for s := range w.flow.reached {
				if s.task.Pool != "" {
					fs.pools.get(poolOf(w, s)).used += s.active
				}
			}
			fs.wakeFlow(w)
			fs.setDeadline(w)
		}
	}
}
