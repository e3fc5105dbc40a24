package marathon

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

var (
	repetitionSyntax = lazyregexp.New(`^R(\d*)/(.*)/(P.*)$`)
	periodSyntax     = lazyregexp.New(`^P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)W)?(?:(\d+)D)?` +
		`(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.0+)?S)?)?$`)
	offsetZone = lazyregexp.New(`^GMT([+-])(\d\d?):?(\d\d)?$`)
	// javaZones has common short IDs of Java that the IANA database lacks.
	javaZones = map[string]string{
		"PST": "America/Los_Angeles", "CST": "America/Chicago", "JST": "Asia/Tokyo", "IST": "Asia/Kolkata",
	}
)

// period is an ISO 8601 duration. Months and days follow the calendar, and the rest is elapsed time: across a change
// of daylight saving time, P1D differs from PT24H.
type period struct {
	months, days int
	elapsed      time.Duration
}

// parsePeriod parses a duration of up to 100 years.
func parsePeriod(text string) (period, bool) {
	match := periodSyntax().FindStringSubmatch(strings.ToUpper(text))
	if match == nil {
		return period{}, false
	}
	var n [7]float64
	for i := range n {
		n[i], _ = strconv.ParseFloat(match[i+1], 64) // 0 if it is missing
	}
	months, days, seconds := 12*n[0]+n[1], 7*n[2]+n[3], 3600*n[4]+60*n[5]+n[6]
	if months/12+(days+seconds/day.Seconds())/365 > 100 {
		return period{}, false
	}
	return period{int(months), int(days), time.Duration(seconds) * time.Second}, true
}

func (p period) length() time.Duration { return time.Duration(30*p.months+p.days)*day + p.elapsed }

// parseStart parses the start of a repetition. Like Joda-Time, it takes fields of one digit, and a time without a
// date, which is on the first day of 1970.
func parseStart(text string) (start time.Time, hasOffset, ok bool) {
	if strings.HasPrefix(strings.ToUpper(text), "T") {
		text = "1970-01-01" + text
	}
	for _, clock := range []string{"T15:4:5", "T15:4", "T15", "T", ""} {
		for _, offset := range []string{"Z07:00", "Z0700", "Z07", ""} {
			if t, err := time.ParseInLocation("2006-1-2"+clock+offset, strings.ToUpper(text), time.UTC); err == nil {
				return t, offset != "", true
			}
		}
	}
	return time.Unix(0, 0).UTC(), true, text == ""
}

// loadZone returns nil for an unknown zone. A fixed offset has no name.
func loadZone(name string) *time.Location {
	if m := offsetZone().FindStringSubmatch(name); m != nil {
		offset, _ := time.ParseDuration(m[1] + m[2] + "h0" + m[3] + "m") // they are digits
		return time.FixedZone("", int(offset.Seconds()))
	}
	schedule, err := cron.Parse("@daily", cmp.Or(javaZones[name], name))
	if err != nil {
		return nil
	}
	return schedule.Location()
}

// isoSchedule translates a repeating interval such as R/2024-03-01T02:30:00Z/P1D.
func (b *builder) isoSchedule(v, zone value) (api.Schedule, bool) {
	const example = "R/START/PERIOD, such as R/2024-03-01T02:30:00Z/P1D, with a period from 1 second to 100 years"
	match := repetitionSyntax().FindStringSubmatch(strings.TrimSpace(v.text()))
	if match == nil {
		v.failType(example)
		return api.Schedule{}, false
	}
	start, hasOffset, isValid := parseStart(match[2])
	p, _ := parsePeriod(match[3])
	switch location := loadZone(zone.text()); {
	case match[1] != "":
		b.dropSchedule(v, "has a number of repetitions")
	case !isValid || p.length() == 0:
		v.failType(example)
	case match[2] == "":
		b.note(migrate.Decide, v, "has no start, so Chronos counted from when the job was added: check the times")
		return b.scheduleOf(v, start, p)
	case zone.text() == "":
		if !hasOffset {
			b.note(migrate.Decide, v, "has no time zone, and becomes UTC: Chronos used that of its machine")
		}
		return b.scheduleOf(v, start, p)
	case location == nil:
		b.dropSchedule(zone, "is not an IANA time zone")
	default: // the zone replaces the offset
		year, month, date := start.Date()
		start = time.Date(year, month, date, start.Hour(), start.Minute(), start.Second(), 0, location)
		return b.scheduleOf(v, start, p)
	}
	return api.Schedule{}, false
}

func (b *builder) dropSchedule(v value, reason string) {
	b.note(migrate.Missing, v, "`%s` %s, so this schedule is left out: use `perigee run`, or write `schedule`",
		v.text(), reason)
}

func (b *builder) scheduleOf(v value, start time.Time, p period) (api.Schedule, bool) {
	if name := start.Location().String(); p.elapsed != 0 && name != "" && name != "UTC" {
		b.note(migrate.Changed, v, "hours are elapsed time, as in Chronos, so the schedule is in UTC")
	}
	start = inCronZone(start, p)
	c := api.Schedule{Cron: cronOf(start, p), Zone: start.Location().String()}
	switch {
	case c.Cron != "" && c.Zone != "":
		if start.Second() != 0 {
			b.note(migrate.Changed, v, "runs start at the full minute")
		}
	case p.months != 0:
		b.dropSchedule(v, "has no cron expression")
		return c, false
	default:
		if start.Unix()%int64(p.length().Seconds()) != 0 || c.Zone != "UTC" {
			b.note(migrate.Decide, v, "`%s` keeps its period, but not its times: @every counts from 1970", v.text())
		}
		c = api.Schedule{Cron: "@every " + api.Duration(p.length()).String()}
	}
	// A running Chronos shows the next run as the start.
	if start.AddDate(0, -p.months, -p.days).Add(-p.elapsed).After(b.importer.Now) {
		b.note(migrate.Decide, v, "begins on %s, but Perigee's schedules begin with their deploy",
			start.Format(time.DateOnly))
	}
	return c, true
}

// inCronZone moves start to a zone with a name, if the period repeats there at the same instants.
func inCronZone(start time.Time, p period) time.Time {
	_, offset := start.Zone()
	isFixed := start.Location().String() == ""
	if p.elapsed != 0 || isFixed && (p.months == 0 || start.UTC().Day() == start.Day()) {
		return start.UTC()
	}
	// These names have the opposite sign.
	if zone := loadZone(fmt.Sprintf("Etc/GMT%+d", -offset/3600)); isFixed && offset%3600 == 0 && zone != nil {
		return start.In(zone)
	}
	return start
}

// cronOf returns the cron expression that is due at start and after each period, or "".
func cronOf(start time.Time, p period) string {
	clock := fmt.Sprintf("%d %d", start.Minute(), start.Hour())
	switch d := p.length(); {
	case p.months != 0:
		// Chronos moves a day that a month lacks to an earlier one, for good.
		if p.days == 0 && p.elapsed == 0 && 12%p.months == 0 &&
			(start.Day() <= 28 || p.months == 12 && start.Month() != time.February) {
			return fmt.Sprintf("%s %d %s *", clock, start.Day(), every(p.months, int(start.Month()), 1, 12))
		}
	case d == 7*day:
		return fmt.Sprintf("%s * * %d", clock, start.Weekday())
	case d%time.Hour == 0 && day%d == 0:
		return fmt.Sprintf("%d %s * * *", start.Minute(), every(int(d.Hours()), start.Hour(), 0, 23))
	case d%time.Minute == 0 && time.Hour%d == 0:
		return every(int(d.Minutes()), start.Minute(), 0, 59) + " * * * *"
	}
	return ""
}

// every returns the cron field with every nth value from low to high, one of which is at.
func every(n, at, low, high int) string {
	switch n {
	case 1:
		return "*"
	case high - low + 1:
		return strconv.Itoa(at)
	}
	return fmt.Sprintf("%d-%d/%d", low+(at-low)%n, high, n)
}
