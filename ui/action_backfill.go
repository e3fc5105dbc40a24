package ui

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// inputTimeLayout is the time format of datetime-local inputs.
const inputTimeLayout = "2006-01-02T15:04"

// backfillAction returns the action that runs a workflow for the intervals in a range of time.
func backfillAction() *action {
	return &action{name: "backfill", operation: "backfill", label: "Backfill",
		explain: "Starts a run for each interval that starts in this range, is over, and has no successful run.",
		basis:   jobBasis(), fields: backfillFields, previewLabel: "Show what would run",
		preview: func(v *visit, form url.Values) ([]string, error) {
			plan, err := requestBackfill(v, form, true, client.WriteOptions{})
			if err != nil {
				return nil, err
			}
			lines := describeBackfill(plan)
			for _, warning := range plan.Warnings {
				lines = append(lines, "Warning: "+warning)
			}
			return lines, nil
		},
		do: func(v *visit, in submission) (result, error) {
			added, err := requestBackfill(v, in.Values, false, in.options())
			if err != nil {
				return result{}, err
			}
			lines, next := describeBackfill(added), ""
			if len(added.Runs) > 0 {
				lines[0] = "Added " + english.Count(len(added.Runs), "run") + "."
				next = runGroupPath(v.job(), added.Group)
			}
			return result{text: strings.Join(lines, " "), next: next}, nil
		}}
}

// backfillFields suggests the gap in the query, or else the last week.
func backfillFields(v *visit) ([]field, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return nil, err
	}
	zone := zoneOf(j.Spec)
	today := v.ui.Now().In(zone)
	today = time.Date(today.Year(), today.Month(), today.Day(), 0, 0, 0, 0, zone)
	kind, from, to := "datetime-local", today.AddDate(0, 0, -7).Format(inputTimeLayout), today.Format(inputTimeLayout)
	if v.query("start") != "" { // as text with an offset, since a local time may occur twice
		kind, from, to = "", v.query("start"), v.query("end")
	}
	return append([]field{
		{Name: "from", Label: "From (" + zone.String() + ")", Type: kind, Value: from, Required: true},
		{Name: "to", Label: "To (exclusive)", Type: kind, Value: to, Required: true},
		{Name: "limit", Label: "Runs at a time", Type: "number", Value: "1", Required: true},
		{Name: "again", Label: "Also intervals whose run has succeeded", Type: "checkbox"},
	}, ignoreAfterFields(j.Spec)...), nil
}

func requestBackfill(v *visit, form url.Values, plan bool, o client.WriteOptions) (*api.Backfilled, error) {
	j, err := v.Job(v.ctx(), v.job())
	if err != nil {
		return nil, err
	}
	b := api.Backfill{Plan: plan, Again: form.Get("again") != "", IgnoreAfter: form.Get("ignore_after") != ""}
	b.From, err = parseBound(form, "from", zoneOf(j.Spec))
	if err != nil {
		return nil, err
	}
	b.To, err = parseBound(form, "to", zoneOf(j.Spec))
	if err != nil {
		return nil, err
	}
	b.Limit, err = formInt(form, "limit")
	if err != nil {
		return nil, err
	}
	return v.Backfill(v.ctx(), v.job(), b, o)
}

func parseBound(form url.Values, name string, zone *time.Location) (time.Time, error) {
	for _, layout := range []string{inputTimeLayout, time.RFC3339, time.DateOnly} {
		if at, err := time.ParseInLocation(layout, form.Get(name), zone); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fieldError{name, "enter a date and a time, such as 2026-01-31T00:00"}
}

// describeBackfill returns a line with the dates that run, followed by omissions.
func describeBackfill(b *api.Backfilled) []string {
	const maxDates = 12
	lines := []string{"Nothing to run."}
	switch n := len(b.Intervals); {
	case n > maxDates:
		lines[0] = fmt.Sprintf("%d runs: the first for %s, the last for %s.",
			n, b.Intervals[0].Label(), b.Intervals[n-1].Label())
	case n > 0:
		dates := make([]string, n)
		for i, interval := range b.Intervals {
			dates[i] = interval.Label()
		}
		lines[0] = english.Plural(n, "run", "runs") + ": " + strings.Join(dates, ", ") + "."
	case b.Complete+b.Unfinished == 0:
		lines[0] = "Nothing to run: no interval in that range is over."
	}
	if b.Complete > 0 {
		lines = append(lines,
			"Left out: "+english.Plural(b.Complete, "interval", "intervals")+" with a successful run.")
	}
	if b.Unfinished > 0 {
		lines = append(lines,
			"Left out: "+english.Plural(b.Unfinished, "interval", "intervals")+" with an unfinished run.")
	}
	return lines
}
