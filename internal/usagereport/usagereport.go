// Package usagereport presents totals of usage in the same way on the command line and in the web interface.
package usagereport

import (
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Hours formats a number of hours with at least three significant digits, down to a ten-thousandth.
func Hours(n float64) string {
	switch {
	case n == 0:
		return "0"
	case n < 0.0001:
		return "<0.0001"
	}
	return strconv.FormatFloat(n, 'f', min(max(2-int(math.Floor(math.Log10(n))), 0), 4), 64)
}

// Cells returns the requested and used CPU-hours, the same for GiB-hours, and the measured share of a total.
func Cells(t api.UsageTotal) []string {
	usedCPU, usedMemory := "-", "-"
	if t.Used != nil {
		usedCPU, usedMemory = Hours(t.Used.CPUHours), Hours(t.Used.GiBHours)
	}
	return []string{Hours(t.Requested.CPUHours), usedCPU, Hours(t.Requested.GiBHours), usedMemory,
		fmt.Sprintf("%.0f%%", math.Floor(t.Measured*100+1e-9))}
}

// Gaps says which time of a period is not recorded, with times in a zone. It returns "" if all of it is.
func Gaps(p api.UsagePeriod, zone *time.Location) string {
	if p.Since == nil {
		return "No usage is recorded for this period."
	}
	var all []string
	if p.Since.After(p.From) {
		all = append(all, "Nothing in this period is recorded before "+Time(*p.Since, zone)+".")
	}
	if p.Missing > 0 {
		all = append(all, fmt.Sprintf("The totals leave out %s for which no usage is recorded.",
			api.Duration(max(p.Missing.Std().Round(time.Second), time.Second))))
	}
	return strings.Join(all, " ")
}

// Time formats an end of a period.
func Time(t time.Time, zone *time.Location) string { return t.In(zone).Format("2006-01-02 15:04 MST") }

// WriteCSV writes a row for each item. Each has the period and how much of it is recorded, so that no row can be taken
// for more than it is. Usage that was never measured is empty.
func WriteCSV(w io.Writer, totals *api.UsageTotals) error {
	number := func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }
	p, unrecorded := totals.Period, totals.Period.To.Sub(totals.Period.From)
	if p.Since != nil {
		unrecorded = p.Since.Sub(p.From) + p.Missing.Std()
	}
	rows := [][]string{{"team", "job", "removed", "from", "to", "unrecorded_hours", "task_hours", "cpu_hours_requested",
		"cpu_hours_used", "gib_hours_requested", "gib_hours_used", "measured_share"}}
	for _, t := range totals.Items {
		var usedCPU, usedMemory string
		if t.Used != nil {
			usedCPU, usedMemory = number(t.Used.CPUHours), number(t.Used.GiBHours)
		}
		rows = append(rows, []string{asText(t.Team), asText(t.Job), strconv.FormatBool(t.Removed),
			p.From.UTC().Format(time.RFC3339), p.To.UTC().Format(time.RFC3339),
			number(math.Round(unrecorded.Hours()*1e6) / 1e6), number(t.TaskHours),
			number(t.Requested.CPUHours), usedCPU, number(t.Requested.GiBHours), usedMemory, number(t.Measured)})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

const monthPattern = `(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|` +
	`nov(ember)?|dec(ember)?)`

// changedBySpreadsheets matches the names that a spreadsheet shows as something else: as a rounded number or one without
// its zeros, or as a date. A plain number stays the same.
var changedBySpreadsheets = lazyregexp.New(`^(0\d+|\d{12,}|\d+e-?\d+|\d+-\d+(-\d+)?|` +
	monthPattern + `-?\d+|\d+-?` + monthPattern + `(-?\d+)?)$`)

// asText keeps a spreadsheet from converting a cell, or evaluating it as a formula. No valid name is a formula, but the
// command line cannot know that a response has only those.
func asText(cell string) string {
	isFormula := cell != "" && strings.ContainsAny(cell[:1], "=+-@\t\r\n")
	if isFormula || changedBySpreadsheets().MatchString(cell) {
		return "'" + cell
	}
	return cell
}
