package interval

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestLosses(t *testing.T) {
	t.Parallel()
	until := func(cron, zone, utc string) *record.PastSchedule {
		at, err := time.Parse("2006-01-02 15:04", utc)
		require.NoError(t, err)
		return &record.PastSchedule{Cron: cron, Zone: zone, Until: at.Unix()}
	}
	type past = []*record.PastSchedule
	// 2026-01-05 is a Monday.
	for name, c := range map[string]struct {
		past       past
		cron, zone string
		lost       string
	}{
		"earlier":        {past{until("0 6 * * *", "UTC", "2026-01-06 04:00")}, "0 2 * * *", "UTC", "2026-01-06"},
		"earlier, ahead": {past{until("0 6 * * *", "UTC", "2026-01-06 01:00")}, "0 2 * * *", "UTC", ""},
		"later":          {past{until("0 2 * * *", "UTC", "2026-01-06 04:00")}, "0 6 * * *", "UTC", ""},
		"over a weekend": {past{until("0 6 * * 1-5", "UTC", "2026-01-10 04:00")}, "0 2 * * 1-5", "UTC", ""},
		"to another zone": {past{until("0 23 * * *", "America/New_York", "2026-01-06 05:00")},
			"0 1 * * *", "Asia/Tokyo", "2026-01-06"},
		"to weekly": {past{until("0 2 * * *", "UTC", "2026-01-07 12:00")},
			"0 2 * * 1", "UTC", ""},
		"to daily": {past{until("0 2 * * 1", "UTC", "2026-01-08 12:00")},
			"0 2 * * *", "UTC", "2026-01-06 through 2026-01-08"},
		"to hourly": {past{until("0 2 * * 1", "UTC", "2026-01-07 12:00")}, "0 * * * *", "UTC", "2026-01-06"},
		"to another weekday": {past{until("0 2 * * 1", "UTC", "2026-01-08 12:00")},
			"0 2 * * 3", "UTC", "2026-01-07"},
		"removed and added": {
			past{until("0 2 * * 1-5", "UTC", "2026-01-07 12:00"), until("", "", "2026-01-13 12:00")},
			"0 2 * * 1-5", "UTC", "2026-01-08 through 2026-01-09, 2026-01-12 through 2026-01-13"},
		"changed back": {
			past{until("0 2 * * 1", "UTC", "2026-01-07 12:00"), until("0 2 * * *", "UTC", "2026-01-07 13:00")},
			"0 2 * * 1", "UTC", ""},
		"a day without midnight": {past{until("0 6 * * *", "America/Santiago", "2026-09-06 07:00")},
			"0 2 * * *", "America/Santiago", "2026-09-06"},
	} {
		t.Run(name, func(t *testing.T) {
			current := &api.Schedule{Cron: c.cron, Zone: c.zone}
			timeline, err := NewTimeline(c.past, current)
			require.NoError(t, err)
			losses := timeline.Losses(math.MinInt64, math.MaxInt64)
			if c.lost == "" {
				require.Empty(t, losses)
				require.Empty(t, timeline.ChangeWarnings("a/b/c"))
				return
			}
			require.Len(t, losses, 1)
			loss := losses[0]
			require.Equal(t, c.lost, describeDates(loss.Dates))
			require.Len(t, timeline.ChangeWarnings("a/b/c"), 1)
			filled, added := timeline.Fill()
			if wasSwitchedOff := c.past[len(c.past)-1].Cron == ""; wasSwitchedOff {
				require.Empty(t, added)
				require.Contains(t, timeline.ChangeWarnings("a/b/c")[0], "no run of a/b/c gets the dates "+c.lost)
			} else {
				require.Contains(t, timeline.ChangeWarnings("a/b/c")[0], "so that it does not leave out "+c.lost)
				require.Len(t, added, len(loss.Dates))
				require.Equal(t, added, filled.Latest(loss.Since, loss.Through-1, len(added)+1))
				require.Equal(t, added[len(added)-1], filled.Before(loss.Through))
			}

			coverage := &record.Coverage{Spans: []*record.Span{{Since: loss.Since, Through: loss.Through}}}
			split, err := NewTimeline(timeline.Split(loss, coverage).PastSchedules(), current)
			require.NoError(t, err)
			require.Empty(t, split.Losses(math.MinInt64, math.MaxInt64))
			require.Equal(t, timeline.Before(loss.Since), split.Before(loss.Since))
			require.Equal(t, timeline.Next(loss.Through), split.Next(loss.Through))
			var incomplete []time.Time
			for start := loss.Since; start != loss.Through; start = split.Next(start) {
				require.Less(t, start, loss.Through)
				if SpanAt(coverage, split.Next(start)) == nil {
					incomplete = append(incomplete, dateOf(start, split.Zone(start)))
				}
			}
			require.Equal(t, loss.Dates, slices.Compact(incomplete))
		})
	}
}

func TestFill_LeavesTheDatesBeyondItsLimitToASplit(t *testing.T) {
	t.Parallel()
	changedAt := time.Date(2026, time.January, 1+MaxFilledDates+2, 12, 0, 0, 0, time.UTC).Unix()
	timeline, err := NewTimeline([]*record.PastSchedule{{Cron: "@yearly", Zone: "UTC", Until: changedAt}},
		&api.Schedule{Cron: "@daily", Zone: "UTC"})
	require.NoError(t, err)
	filled, added := timeline.Fill()
	require.Len(t, added, MaxFilledDates)
	rest := filled.Losses(math.MinInt64, math.MaxInt64)
	require.Len(t, rest, 1)
	require.Equal(t, "2026-01-02 through 2026-01-03", describeDates(rest[0].Dates))
	require.Contains(t, timeline.ChangeWarnings("a/b/c"), rest[0].Warning("a/b/c"))
	require.Empty(t, filled.Split(rest[0], nil).Losses(math.MinInt64, math.MaxInt64))
}
