package interval

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Loss is an interval that spans a change of schedule, with the dates that no run gets because of that: those between
// its own date and that of the next interval on which the old or the new schedule is due.
type Loss struct {
	Since, Through int64
	Dates          []time.Time // in order, each as midnight UTC

	timeline *Timeline
	filler   era            // gives each of the dates an instant
	spans    []*record.Span // the intervals of each date after a split
}

const (
	midnights = "0 0 * * *"
	// maxNamedRanges is how many ranges of dates a warning names.
	maxNamedRanges = 20
)

// utcMidnights is midnights, parsed.
var utcMidnights, _ = cron.Parse(midnights, "")

// Losses returns the losses whose intervals overlap the time from one second up to another, in order.
func (t *Timeline) Losses(from, to int64) (losses []*Loss) {
	seen := minTime
	for _, e := range t.eras[:len(t.eras)-1] {
		if e.until < seen {
			continue // the same interval spans this change too
		}
		last, next := t.Latest(minTime, e.until, 1), t.Next(e.until)
		if len(last) == 0 || next == 0 {
			continue
		}
		seen = next
		if last[0] >= to || next <= from {
			continue
		}
		if loss := t.lossOf(last[0], next); loss != nil {
			losses = append(losses, loss)
		}
	}
	return losses
}

// lossOf returns the loss of an interval, nil if it loses no date.
func (t *Timeline) lossOf(since, through int64) *Loss {
	before, after := t.eras[t.eraAt(since)], t.eras[t.eraAt(through)]
	l := &Loss{Since: since, Through: through, timeline: t}
	first, end := dateOf(since, t.Zone(since)).AddDate(0, 0, 1), dateOf(through, t.Zone(through))
	l.Dates = slices.Concat(before.dueDates(first, end), after.dueDates(first, end))
	slices.SortFunc(l.Dates, time.Time.Compare)
	l.Dates = slices.CompactFunc(l.Dates, time.Time.Equal)
	if len(l.Dates) == 0 {
		return nil
	}
	for _, filler := range []era{after, before, after.atMidnights(), before.atMidnights()} {
		zone := filler.schedule.Location()
		filler.after, filler.until = max(startOf(first, zone)-1, since), min(startOf(end, zone), through)-1
		if spans := filler.spansOf(l.Dates, through); len(spans) > len(l.spans) {
			l.filler, l.spans = filler, spans
		}
	}
	return l
}

func dateOf(at int64, zone *time.Location) time.Time {
	year, month, day := time.Unix(at, 0).In(zone).Date()
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// startOf returns the first second of a date in a zone.
func startOf(date time.Time, zone *time.Location) int64 {
	start := time.Date(date.Year(), date.Month(), date.Day(), 0, 0, 0, 0, zone)
	if dateOf(start.Unix(), zone).Before(date) { // daylight saving time skips midnight
		_, start = start.ZoneBounds()
	}
	return start.Unix()
}

// nextFrom returns the first due time of the era's schedule at or after a time, even outside the era; 0 if none.
func (e era) nextFrom(at int64) int64 {
	next := e.schedule.Next(time.Unix(at-1, 0))
	if next.IsZero() {
		return 0
	}
	return next.Unix()
}

// dueDates returns the dates from first and before end on which the era's schedule is due.
func (e era) dueDates(first, end time.Time) (dates []time.Time) {
	zone := e.schedule.Location()
	for date := first; date.Before(end); date = date.AddDate(0, 0, 1) {
		at := e.nextFrom(startOf(date, zone))
		if at == 0 || !dateOf(at, zone).Before(end) {
			break
		}
		date = dateOf(at, zone)
		dates = append(dates, date)
	}
	return dates
}

// atMidnights returns an era that is due on every date, in the same zone.
func (e era) atMidnights() era {
	return era{schedule: utcMidnights.In(e.schedule.Location()), cron: midnights, zone: e.zone}
}

// spansOf returns the time that the era's intervals cover for each date that has any. The last one ends at through.
func (e era) spansOf(dates []time.Time, through int64) (spans []*record.Span) {
	zone := e.schedule.Location()
	for _, date := range dates {
		start := e.nextFrom(max(startOf(date, zone), e.after+1))
		if start == 0 || start > e.until || !dateOf(start, zone).Equal(date) {
			continue
		}
		end := e.nextFrom(startOf(date.AddDate(0, 0, 1), zone))
		if end == 0 || end > e.until {
			end = through
		}
		spans = append(spans, &record.Span{Since: start, Through: end})
	}
	return spans
}

// Split returns a timeline in which each date of a loss has its own intervals. It records them as incomplete in c,
// which may be nil.
func (t *Timeline) Split(l *Loss, c *record.Coverage) *Timeline {
	if len(l.spans) == 0 {
		return t
	}
	head, tail := slices.Clone(t.eras[:t.eraAt(l.Since)+1]), slices.Clone(t.eras[t.eraAt(l.Through):])
	head[len(head)-1].until, tail[0].after = l.Since, l.Through-1
	middle := []era{{after: l.Since, until: l.filler.after}, l.filler, {after: l.filler.until, until: l.Through - 1}}
	middle = slices.DeleteFunc(middle, func(e era) bool { return e.after == e.until })
	if c != nil {
		c.Since = KnownSince(c)
		for _, span := range l.spans {
			SetComplete(c, span.Since, span.Through, false)
		}
	}
	return &Timeline{eras: slices.Concat(head, middle, tail)}
}

// SplitCommand returns the command line that runs a workflow for the lost dates. It is "" if the zones are a day apart,
// so that no time has such a date.
func (l *Loss) SplitCommand(job string) string {
	if len(l.spans) == 0 {
		return ""
	}
	split := l.timeline.Split(l, nil)
	return split.BackfillCommand(job, l.spans[0].Since, l.spans[len(l.spans)-1].Through) + " --split"
}

// Warning names the lost dates, the run that covers their time, and the remedy.
func (l *Loss) Warning(job string) string {
	t := l.timeline
	text := fmt.Sprintf("no run of %s gets the %s %s, because of a change of its schedule: %s. Tasks that rely on "+
		"PARAM_DATE miss %s", job, english.Agree(len(l.Dates), "date", "dates"), describeDates(l.Dates),
		t.DescribeRun(l.Since, l.Through), english.Agree(len(l.Dates), "that day", "those days"))
	if command := l.SplitCommand(job); command != "" {
		text += fmt.Sprintf("; once that run has ended, `%s` runs %s",
			command, english.Agree(len(l.Dates), "it", "them"))
	}
	return text
}

// describeDates lists dates, with consecutive ones as ranges.
func describeDates(dates []time.Time) string {
	var ranges []string
	for len(dates) > 0 {
		n := 1
		for n < len(dates) && dates[n].Equal(dates[0].AddDate(0, 0, n)) {
			n++
		}
		text := dates[0].Format(time.DateOnly)
		if n > 1 {
			text += " through " + dates[n-1].Format(time.DateOnly)
		}
		ranges, dates = append(ranges, text), dates[n:]
	}
	return english.List(ranges, maxNamedRanges)
}

// ChangeWarnings names the dates that a workflow loses by the latest change of its schedule. There must be one.
func (t *Timeline) ChangeWarnings(job string) (warnings []string) {
	changedAt := t.eras[len(t.eras)-2].until
	for _, loss := range t.Losses(changedAt, changedAt+1) {
		warnings = append(warnings, loss.Warning(job))
	}
	if t.RemovedAt() == 0 {
		return warnings
	}
	last := t.Before(changedAt + 1)
	previous := t.Before(last)
	date := dateOf(last, t.Zone(last))
	if date.Equal(dateOf(previous, t.Zone(previous))) {
		date = date.AddDate(0, 0, 1)
	}
	return []string{fmt.Sprintf("without a schedule, no run of %s covers the time from %s on, or gets the date %s or a "+
		"later one; existing runs keep their intervals. To stop for a while, use `perigee pause` instead",
		job, t.Format(last), date.Format(time.DateOnly))}
}
