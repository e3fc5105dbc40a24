package singularity

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// The positions of Quartz's fields.
const (
	secondField, dayField, weekdayField, yearField = 0, 3, 5, 6
)

var (
	weekdays = strings.Fields("SUN MON TUE WED THU FRI SAT")
	// cronWeekdays matches the weekdays that Singularity converts from cron's numbers. Quartz gets others unchanged.
	cronWeekdays = lazyregexp.New(`^0*[0-7]$|^[0-7]-[0-7]$|^([0-7],)+[0-7]?$`)
	digits       = lazyregexp.New(`[0-9]+`)
	everySeconds = lazyregexp.New(`^[*0]?/(1|2|3|4|5|6|10|12|15|20|30)( [*?]){5}$`)
)

// cronExpr returns the schedule in five fields. It goes through Quartz's format, as Singularity does.
func (r *Request) cronExpr(j *migrate.Job) (string, error) {
	text, typ := cmp.Or(r.QuartzSchedule, r.Schedule), strings.ToUpper(r.ScheduleType)
	fields := strings.Fields(strings.ToUpper(text))
	checkEnum(j, "scheduleType", typ, "CRON", "QUARTZ", "RFC5545")
	switch {
	case text == "":
		return "", invalidf("schedule is missing: a SCHEDULED request needs one")
	case typ == "RFC5545":
		return "", invalidf("schedule %q is in RFC 5545's format: write it as cron, with five fields", text)
	case strings.HasPrefix(text, "@"):
		return text, nil
	case len(fields) < 5:
		return "", invalidf("schedule %q has too few fields: write it with five", text)
	case len(fields) == 5 || r.QuartzSchedule == "" && typ != "QUARTZ":
		fields = toQuartz(j, fields)
	}
	expr := fromQuartz(j, fields)
	if _, err := cron.Parse(expr, ""); err != nil {
		return "", invalidf("schedule %q is invalid, or cron cannot express it: write it with five fields, "+
			"without W, #, a year, or L in the weekday", text)
	}
	return expr, nil
}

// toQuartz has the rules of SingularityValidator.getQuartzScheduleFromCronSchedule.
func toQuartz(j *migrate.Job, fields []string) []string {
	if len(fields) == 5 {
		fields = slices.Insert(fields, secondField, "0")
	}
	isAny := func(field string) bool { return field == "*" || field == "?" }
	days := fields[weekdayField]
	if !isAny(days) && !isAny(fields[dayField]) {
		fields[dayField] = "?"
		j.AddNote(migrate.Ignored, "schedule", "with a weekday, Singularity ignores the day of the month")
	}
	if cronWeekdays().MatchString(days) {
		fields[weekdayField] = digits().ReplaceAllStringFunc(strings.TrimSuffix(days, ","), func(day string) string {
			return weekdays[(day[len(day)-1]-'0')%7]
		})
	} else if digits().MatchString(days) {
		j.AddNote(migrate.Changed, "schedule", "in the weekdays %s, 1 is Sunday, as in Singularity", days)
	}
	return fields[:yearField]
}

// fromQuartz returns a cron expression, which is invalid if there is no equivalent.
func fromQuartz(j *migrate.Job, fields []string) string {
	if len(fields) > yearField && fields[yearField] != "*" {
		return ""
	}
	if m := everySeconds().FindStringSubmatch(strings.Join(fields[:yearField], " ")); m != nil {
		return "@every " + m[1] + "s"
	}
	if second, err := strconv.Atoi(fields[secondField]); err != nil {
		return ""
	} else if second != 0 {
		j.AddNote(migrate.Changed, "schedule", "runs start at the full minute, %d seconds earlier", second)
	}
	var out []string
	for i, f := range quartzFields {
		items := strings.Split(fields[i+1], ",")
		for n := range items {
			items[n] = f.convert(items[n])
		}
		out = append(out, strings.Join(items, ","))
	}
	return strings.Join(out, " ")
}

type quartzField struct {
	first, count int
	names        []string
	shift        int // from Quartz's numbers to cron's
}

// quartzFields has those from the minute to the weekday.
var quartzFields = []quartzField{
	{count: 60}, {count: 24}, {first: 1, count: 31},
	{first: 1, count: 12, names: strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")},
	{first: 1, count: 7, names: weekdays, shift: -1},
}

// convert returns an item of a list in cron's notation, or "". Quartz's ranges may wrap around, as FRI-MON does.
func (f quartzField) convert(item string) string {
	span, stepText, _ := strings.Cut(item, "/")
	suffix := item[len(span):]
	if item == "L" {
		return item
	} else if span == "*" || span == "?" || span == "" && suffix != "" {
		return "*" + suffix
	}
	fromText, toText, isRange := strings.Cut(span, "-")
	from, to := f.index(fromText), f.index(toText)
	step, _ := strconv.Atoi(cmp.Or(stepText, "1"))
	format := func(index int) string { return strconv.Itoa(index%f.count + f.first + f.shift) }
	switch {
	case from < 0 || isRange && to < 0 || step < 1 || step > f.count:
		return ""
	case !isRange:
		return format(from) + suffix
	case from <= to:
		return format(from) + "-" + format(to) + suffix
	}
	var values []string
	for i := from; i <= to+f.count; i += step {
		values = append(values, format(i))
	}
	return strings.Join(values, ",")
}

// index returns the position of a number or name among the field's values, or -1.
func (f quartzField) index(text string) int {
	if n, err := strconv.Atoi(text); err == nil && n >= f.first && n < f.first+f.count {
		return n - f.first
	}
	return slices.Index(f.names, text)
}
