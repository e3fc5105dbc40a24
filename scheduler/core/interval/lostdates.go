package interval

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Loss is an interval that spans a change of schedule, with the dates that no run gets because of that: those between
// its own date and that of the next interval on which the new schedule is due.
type Loss struct {
	Since, Through int64
	Dates          []time.Time // in order, each as midnight UTC

	timeline *Timeline
	due      []int64 // an instant on each of the dates
}

const (
	// MaxFilledDates is how many lost dates a change of schedule gives a run: the latest ones.
	MaxFilledDates = 100
	// maxNamedRanges is how many ranges of dates a message names.
	maxNamedRanges = 20
)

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
	l := &Loss{Since: since, Through: through, timeline: t}
	schedule, zone := t.eras[t.eraAt(through)].schedule, t.Zone(through)
	for date, end := dateOf(since, t.Zone(since)), dateOf(through, zone); ; {
		next := schedule.Next(time.Unix(startOf(date.AddDate(0, 0, 1), zone)-1, 0))
		date = dateOf(next.Unix(), zone)
		if next.IsZero() || !date.Before(end) {
			break
		}
		// In a zone further east, the due time may precede the interval, and even the whole date may.
		if at := max(next.Unix(), since+1); dateOf(at, zone).Equal(date) {
			l.Dates, l.due = append(l.Dates, date), append(l.due, at)
		}
	}
	if len(l.Dates) == 0 {
		return nil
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

// Split returns a timeline in which each date of a loss has its own interval. It records them as incomplete in c,
// which may be nil.
func (t *Timeline) Split(l *Loss, c *record.Coverage) *Timeline {
	head, tail := slices.Clone(t.eras[:t.eraAt(l.Since)+1]), slices.Clone(t.eras[t.eraAt(l.Through):])
	filler := tail[0]
	filler.after, filler.until, filler.due = l.Since, max(tail[0].after, l.due[len(l.due)-1]), l.due
	head[len(head)-1].until, tail[0].after = filler.after, filler.until
	if c != nil {
		c.Since = KnownSince(c)
		SetComplete(c, l.due[0], l.Through, false)
	}
	return &Timeline{eras: slices.Concat(head, []era{filler}, tail)}
}

// latestLoss returns the loss of the latest change of schedule, nil if it has none. There must be a change.
func (t *Timeline) latestLoss() *Loss {
	changedAt := t.eras[len(t.eras)-2].until
	if losses := t.Losses(changedAt, changedAt+1); len(losses) > 0 {
		return losses[0]
	}
	return nil
}

// Fill returns a timeline in which the latest change of schedule loses no date, up to MaxFilledDates, and the instants
// that it has added for that. There must be a change. It adds none if the job had no schedule before it, since a user
// had then switched the job off.
func (t *Timeline) Fill() (filled *Timeline, added []int64) {
	l := t.latestLoss()
	wasSwitchedOff := t.eras[len(t.eras)-2].schedule == nil
	if l == nil || wasSwitchedOff {
		return t, nil
	}
	first := max(0, len(l.due)-MaxFilledDates)
	l.Dates, l.due = l.Dates[first:], l.due[first:]
	return t.Split(l, nil), l.due
}

// SplitCommand returns the command line that runs a workflow for the lost dates.
func (l *Loss) SplitCommand(job string) string {
	return l.timeline.Split(l, nil).BackfillCommand(job, l.due[0], l.Through) + " --split"
}

// Warning names the lost dates, the run that covers their time, and the remedy.
func (l *Loss) Warning(job string) string {
	n := len(l.Dates)
	return fmt.Sprintf("no run of %s gets the %s %s, because of a change of its schedule: %s. Tasks that rely on "+
		"PARAM_DATE miss %s; once that run has ended, `%s` runs %s", job, english.Agree(n, "date", "dates"),
		describeDates(l.Dates), l.timeline.DescribeRun(l.Since, l.Through), english.Agree(n, "that day", "those days"),
		l.SplitCommand(job), english.Agree(n, "it", "them"))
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

// ChangeWarnings says which runs the latest change of a workflow's schedule adds or leaves out. There must be a change.
func (t *Timeline) ChangeWarnings(job string) (warnings []string) {
	if t.RemovedAt() != 0 {
		return []string{t.removalWarning(job)}
	}
	filled, added := t.Fill()
	if len(added) == 0 {
		if l := t.latestLoss(); l != nil {
			return []string{l.Warning(job)}
		}
		return nil
	}
	dates := make([]time.Time, len(added))
	for i, at := range added {
		dates[i] = dateOf(at, filled.Zone(at))
	}
	warnings = []string{fmt.Sprintf("the change of schedule adds %s of %s now, so that it does not leave out %s",
		english.Plural(len(added), "run", "runs"), job, describeDates(dates))}
	for _, rest := range filled.Losses(added[0]-1, added[0]) {
		warnings = append(warnings, rest.Warning(job))
	}
	return warnings
}

func (t *Timeline) removalWarning(job string) string {
	last := t.Before(t.RemovedAt() + 1)
	previous := t.Before(last)
	date := dateOf(last, t.Zone(last))
	if date.Equal(dateOf(previous, t.Zone(previous))) {
		date = date.AddDate(0, 0, 1)
	}
	return fmt.Sprintf("without a schedule, no run of %s covers the time from %s on, or gets the date %s or a "+
		"later one; existing runs keep their intervals. To stop for a while, use `perigee pause` instead",
		job, t.Format(last), date.Format(time.DateOnly))
}
