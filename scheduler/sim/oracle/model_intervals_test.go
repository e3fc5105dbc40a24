package oracle

import (
	"slices"
	"time"
)

// This file models "Data intervals" and "Dependencies between jobs".

// schedule is due every day at a minute, 0 or 30, of some hours.
type schedule struct {
	minute int
	hours  []int
	zone   *time.Location
}

// dueTimes scans the wall clock, and returns the times at which it first reaches or passes a scheduled time. Each is in
// the schedule's zone.
func (s *schedule) dueTimes(from, to time.Time) (due []time.Time) {
	const tick = 30 * time.Minute
	wall := func(t time.Time) time.Time {
		_, offset := t.In(s.zone).Zone()
		return t.UTC().Add(time.Duration(offset) * time.Second)
	}
	reached := wall(from)
	for t := from; t.Before(to); t = t.Add(tick) {
		for now := wall(t); reached.Before(now); {
			reached = reached.Add(tick)
			if reached.Minute() == s.minute && slices.Contains(s.hours, reached.Hour()) {
				due = append(due, t.In(s.zone))
			}
		}
	}
	return due
}

// interval is a data interval, or zero for a job without a schedule.
type interval struct{ start, end time.Time }

func (i interval) date() string { return i.start.Format(time.DateOnly) }

// reschedule replaces the future due times, and also the past ones if the job never had a run or a due time.
func (m *model) reschedule(j *job) {
	due := j.spec.schedule.dueTimes(m.origin.Add(-horizon/2), m.origin.Add(horizon))
	isDecided := len(j.endingWithin(j.decided, m.now)) == 0
	if isDecided {
		j.decided = m.now
	}
	if len(j.runs) == 0 && isDecided {
		j.due = due
		return
	}
	m.reach("schedule: changes")
	m.reachIf(j.paused, "schedule: changes in a pause")
	past, future := filter(j.due, func(t time.Time) bool { return !t.After(m.now) }), filter(due, m.now.Before)
	var added []time.Time
	if !j.isCron {
		added = dueOnLostDates(due, last(past), future[0])
	}
	j.due = slices.Concat(past, added, future)
	lost := j.endingWithin(last(past), j.decided)
	if n := len(lost) - j.maxCaughtUp(); j.paused && n > 0 {
		j.addRecord(interval{lost[0].start, lost[n-1].end}, missed)
		lost = lost[n:]
	}
	for _, i := range lost {
		m.reach("schedule: a lost date gets a run")
		j.add(j.newRun(i))
	}
}

// dueOnLostDates returns a time on each date between those of since and through on which a schedule is due.
func dueOnLostDates(due []time.Time, since, through time.Time) (added []time.Time) {
	date := func(t time.Time) string { return t.Format(time.DateOnly) }
	previous := since
	for _, t := range due {
		at := t
		if !t.After(since) {
			at = since.Add(time.Second).In(t.Location())
		}
		if date(at) == date(t) && date(previous) < date(t) && date(t) < date(through) {
			added, previous = append(added, at), at
		}
	}
	return added
}

func (j *job) intervals(match func(interval) bool) (all []interval) {
	for n := 1; n < len(j.due); n++ {
		if i := (interval{j.due[n-1], j.due[n]}); match(i) {
			all = append(all, i)
		}
	}
	return all
}

func (j *job) endingWithin(after, upTo time.Time) []interval {
	return j.intervals(func(i interval) bool { return i.end.After(after) && !i.end.After(upTo) })
}

// isBusy reports whether an interval has an unfinished run.
func (j *job) isBusy(i interval) bool {
	return !i.end.IsZero() && some(j.runs, func(r *run) bool { return r.end.Equal(i.end) && !hasEnded(r.state) })
}

func (j *job) isComplete(i interval) bool {
	r := last(filter(j.finished, func(r *run) bool { return r.end.Equal(i.end) }))
	return r != nil && r.state == succeeded
}

// isKnown reports whether this interval or an earlier one has a run or a record.
func (j *job) isKnown(i interval) bool {
	return some(j.runs, func(r *run) bool { return r.start.Before(i.end) })
}

// gaps returns the gaps, with adjacent intervals joined.
func (j *job) gaps() (gaps []interval) {
	for _, i := range j.endingWithin(time.Time{}, j.decided) {
		switch {
		case !j.isKnown(i) || j.isComplete(i) || j.isBusy(i):
		case last(gaps).end.Equal(i.start):
			gaps[len(gaps)-1].end = i.end
		default:
			gaps = append(gaps, i)
		}
	}
	return gaps
}

// catchUp gives each interval that is over a run, or a record of why it has none.
func (m *model) catchUp(j *job) {
	due := j.endingWithin(j.decided, m.now)
	noticed := m.now.Add(-j.postponedFor)
	j.decided, j.postponedFor = m.now, 0
	isLate := func(i interval) bool { return j.paused || noticed.Sub(i.end) > time.Minute }
	late := len(filter(due, isLate))
	caughtUp := j.maxCaughtUp()
	wouldDisplaceRun := late < len(due) && j.isCron && j.spec.overlap == "forbid"
	if wouldDisplaceRun && j.spec.missed == "" {
		caughtUp = 0
	}
	if n := late - caughtUp; n > 0 {
		m.reachIf(j.paused, "missed: in a pause")
		m.reachIf(n > 1, "missed: spans intervals")
		j.addRecord(interval{due[0].start, due[n-1].end}, missed)
		due = due[n:]
	}
	for _, i := range due {
		m.reachIf(i.start.IsDST() != i.end.IsDST(), "schedule: daylight saving")
		if isLate(i) {
			m.reach("missed: caught up")
			m.reachIf(j.spec.missed == "", "missed: caught up by default")
			j.add(j.newRun(i))
		} else {
			m.startScheduled(j, i)
		}
	}
}

// maxCaughtUp is how many late intervals still run.
func (j *job) maxCaughtUp() int {
	const defaultMaxMissed = 10
	switch {
	case j.spec.missed != "":
		return map[string]int{"skip": 0, "once": 1, "all": maxMissed}[j.spec.missed]
	case j.paused:
		return 0
	case j.isCron:
		return 1
	}
	return defaultMaxMissed
}

func (m *model) startScheduled(j *job, i interval) {
	others := filter(j.runs, func(r *run) bool { return !hasEnded(r.state) && r.backfill == nil })
	queued := filter(others, func(r *run) bool { return r.state == waiting })
	switch overlap := j.spec.overlap; {
	case overlap == "replace":
		for _, other := range filter(others, func(r *run) bool { return !r.onlyTeardowns }) {
			m.reach("overlap: replace")
			other.replaced = other.replaced || !other.cancelled
			other.cancel()
		}
	case overlap == "forbid" && len(others) > 0, overlap == "allow" && len(others)-len(queued) >= maxRuns,
		overlap == "queue" && len(queued) >= maxRuns:
		m.reach("overlap: skipped")
		j.addRecord(i, skipped)
		return
	}
	j.add(j.newRun(i))
}

// addRecord adds a placeholder run that only records why nothing ran.
func (j *job) addRecord(i interval, state string) {
	r := j.newRun(i)
	r.state = state
	for _, t := range r.tasks {
		t.state = skipped
	}
	j.add(r)
}

type backfill struct {
	from, to time.Time
	limit    int
	again    bool
}

func (m *model) planBackfill(j *job, b *backfill) []interval {
	return j.intervals(func(i interval) bool {
		switch {
		case i.start.Before(b.from) || !i.start.Before(b.to) || i.end.After(m.now):
			return false
		case j.isBusy(i):
			m.reach("backfill: leaves out unfinished")
			return false
		case j.isComplete(i):
			m.reachIf(b.again, "backfill: again")
			m.reachIf(!b.again, "backfill: leaves out complete")
			return b.again
		}
		return true
	})
}

// isUpstreamReady is the table of `after`.
func (m *model) isUpstreamReady(r *run) bool {
	up := r.spec.after
	switch {
	case up == nil, r.onlyTeardowns:
		return true
	case r.ignoreAfter:
		m.reach("after: ignored")
		return true
	case len(up.runs) == 0:
		return false
	case r.spec.afterInterval == "latest":
		return m.isLatestReady(up)
	}
	within := up.endingWithin(r.start, r.end)
	needed := filter(within, up.isKnown)
	m.reachIf(len(needed) < len(within), "after: unknown interval")
	m.reachIf(len(needed) > 1, "after: several intervals")
	if len(needed) == 0 {
		m.reach("after: the next interval")
		needed = up.intervals(func(i interval) bool { return i.end.After(r.end) && up.isKnown(i) })[:1]
	}
	for _, i := range needed {
		if !up.isComplete(i) || up.isBusy(i) {
			m.reach("after: incomplete interval")
			return false
		}
	}
	m.reach("after: same is ready")
	return true
}

func (m *model) isLatestReady(up *job) bool {
	newest := last(filter(up.runsByInterval(), func(r *run) bool { return r.begun && hasEnded(r.state) }))
	switch {
	case newest == nil || newest.state != succeeded:
		m.reach("after: latest has not succeeded")
		return false
	case some(up.runs, func(r *run) bool {
		return r.state == active || r.state == waiting && !r.end.Before(newest.end)
	}):
		m.reach("after: latest is unfinished")
		return false
	}
	m.reach("after: latest is ready")
	return true
}
