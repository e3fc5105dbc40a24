// Package interval has the rules of data intervals: how a job's schedules tile time, and which intervals are complete.
// All times are Unix seconds. An interval is named by its instant, the due time at which it ends.
//
// Like core, it is deterministic and has no side effects.
package interval

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxPastSchedules is how many replaced schedules a job remembers.
const MaxPastSchedules = 100

// Timeline has the instants of a job across all changes of its schedule.
type Timeline struct{ eras []era }

// era is the time in (after, until] whose instants one schedule gives.
type era struct {
	schedule     *cron.Schedule // nil if there was none
	after, until int64
	cron, zone   string  // the text of schedule
	due          []int64 // if set, the only instants, in order; see Timeline.Split
}

// next returns the era's first instant after a time, 0 if there is none.
func (e era) next(after int64) int64 {
	if e.due != nil {
		if i, _ := slices.BinarySearch(e.due, after+1); i < len(e.due) {
			return e.due[i]
		}
		return 0
	}
	if e.schedule == nil {
		return 0
	}
	if at := e.schedule.Next(time.Unix(max(after, e.after), 0)); !at.IsZero() && at.Unix() <= e.until {
		return at.Unix()
	}
	return 0
}

// latest returns the era's last instants in (after, through] in order, at most limit of them.
func (e era) latest(after, through int64, limit int) (instants []int64) {
	if e.due != nil {
		first, _ := slices.BinarySearch(e.due, after+1)
		end := sort.Search(len(e.due), func(i int) bool { return e.due[i] > through })
		return e.due[min(max(first, end-limit), end):end]
	}
	if e.schedule == nil {
		return nil
	}
	from, to := time.Unix(max(after, e.after), 0), time.Unix(min(through, e.until), 0)
	for _, at := range e.schedule.Latest(from, to, limit) {
		instants = append(instants, at.Unix())
	}
	return instants
}

// minTime is before every instant.
var minTime = time.Time{}.Unix()

// NewTimeline returns the timeline of a job. current may be nil. It parses only the schedules that none of the known
// timelines has.
func NewTimeline(past []*record.PastSchedule, current *api.Schedule, known ...*Timeline) (*Timeline, error) {
	t, after := &Timeline{}, minTime
	for _, p := range append(slices.Clip(past), Retire(current, math.MaxInt64)) {
		e := era{after: after, until: p.Until, cron: p.Cron, zone: p.Zone, due: p.Due, schedule: findSchedule(known, p)}
		if p.Cron != "" && e.schedule == nil {
			var err error
			e.schedule, err = cron.Parse(p.Cron, p.Zone)
			if err != nil {
				return nil, err
			}
		}
		t.eras, after = append(t.eras, e), p.Until
	}
	return t, nil
}

func findSchedule(timelines []*Timeline, p *record.PastSchedule) *cron.Schedule {
	for _, t := range timelines {
		if t == nil {
			continue
		}
		for _, e := range t.eras {
			if e.cron == p.Cron && e.zone == p.Zone {
				return e.schedule
			}
		}
	}
	return nil
}

// Retire returns the record of a schedule that ends at a time. s may be nil.
func Retire(s *api.Schedule, until int64) *record.PastSchedule {
	if s == nil {
		return &record.PastSchedule{Until: until}
	}
	return &record.PastSchedule{Cron: s.Cron, Zone: s.Zone, Until: until}
}

// IsChange reports whether two schedules differ in their due times or zones. Either may be nil.
func IsChange(a, b *api.Schedule) bool {
	if a == nil || b == nil {
		return a != b
	}
	return a.Cron != b.Cron || a.Zone != b.Zone
}

// PastSchedules returns the records of the latest replaced schedules.
func (t *Timeline) PastSchedules() (past []*record.PastSchedule) {
	for _, e := range t.eras[:len(t.eras)-1] {
		past = append(past, &record.PastSchedule{Cron: e.cron, Zone: e.zone, Until: e.until, Due: e.due})
	}
	return past[max(0, len(past)-MaxPastSchedules):]
}

// RemovedAt returns since when there is no schedule, 0 if there is one.
func (t *Timeline) RemovedAt() int64 {
	if current := t.eras[len(t.eras)-1]; current.schedule == nil {
		return current.after
	}
	return 0
}

func (t *Timeline) eraAt(at int64) int {
	return sort.Search(len(t.eras)-1, func(i int) bool { return t.eras[i].until >= at })
}

// Next returns the first instant after a time, 0 if there is none.
func (t *Timeline) Next(after int64) int64 {
	for _, e := range t.eras[t.eraAt(after+1):] {
		if at := e.next(after); at != 0 {
			return at
		}
	}
	return 0
}

// Before returns the last instant before a time: for an instant, the start of its interval.
func (t *Timeline) Before(at int64) int64 {
	if earlier := t.Latest(minTime, at-1, 1); len(earlier) > 0 {
		return earlier[0]
	}
	return at - 1
}

// Between returns the first instants in (after, through], at most limit of them, and how many more there are, up to
// cron.MoreCap.
func (t *Timeline) Between(after, through int64, limit int) (instants []int64, more int) {
	for at := t.Next(after); at != 0 && at <= through && more < cron.MoreCap; at = t.Next(at) {
		if len(instants) < limit {
			instants = append(instants, at)
		} else {
			more++
		}
	}
	return instants, more
}

// Latest returns the last instants in (after, through] in order, at most limit of them.
func (t *Timeline) Latest(after, through int64, limit int) (instants []int64) {
	for _, e := range slices.Backward(t.eras[:t.eraAt(through)+1]) {
		if e.until <= after || len(instants) == limit {
			break
		}
		for _, at := range slices.Backward(e.latest(after, through, limit-len(instants))) {
			instants = append(instants, at)
		}
	}
	slices.Reverse(instants)
	return instants
}

// Zone returns the time zone of the schedule at a time.
func (t *Timeline) Zone(at int64) *time.Location {
	if s := t.eras[t.eraAt(at)].schedule; s != nil {
		return s.Location()
	}
	return time.UTC
}

// Format formats a time for people, in the zone of its schedule.
func (t *Timeline) Format(at int64) string {
	layout := "2006-01-02 15:04 MST"
	if at%60 != 0 {
		layout = time.DateTime + " MST"
	}
	return time.Unix(at, 0).In(t.Zone(at)).Format(layout)
}

// Describe formats the time from one instant to another for people.
func (t *Timeline) Describe(since, through int64) string {
	return t.Format(since) + " to " + t.Format(through)
}

// DescribeRun says which date the run of an interval has.
func (t *Timeline) DescribeRun(since, through int64) string {
	return fmt.Sprintf("the run dated %s covers %s", dateOf(since, t.Zone(since)).Format(time.DateOnly),
		t.Describe(since, through))
}

// BackfillCommand returns the command line that runs a workflow for the intervals in (since, through].
func (t *Timeline) BackfillCommand(job string, since, through int64) string {
	format := func(at int64) string { return time.Unix(at, 0).In(t.Zone(at)).Format(time.RFC3339) }
	return fmt.Sprintf("perigee workflow backfill %s --from %s --to %s", job, format(since), format(through))
}
