package rungrid_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/rungrid"
)

func day(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

// run returns a run for a day, or without a date for day 0.
func run(id string, date int, state string) api.Run {
	r := api.Run{ID: id, State: state}
	if date != 0 {
		r.Interval = &api.RunInterval{Start: day(date), End: day(date + 1)}
	}
	if state != "active" {
		r.EndedAt = new(day(30))
	}
	return r
}

func TestColumns(t *testing.T) {
	t.Parallel()
	rerun := func(id, of string) api.Run {
		r := run(id, 0, "succeeded")
		r.RerunOf = of
		return r
	}
	for name, c := range map[string]struct {
		runs      []api.Run // in the order of their creation
		attention string
		want      []string
	}{
		"a repair counts": {[]api.Run{run("a", 1, "failed"), run("b", 1, "succeeded")}, "", []string{"b"}},
		"a cancelled rerun does not": {
			[]api.Run{run("a", 1, "succeeded"), run("b", 1, "cancelled")}, "", []string{"a"}},
		"a success does not hide an unresolved failure": {
			[]api.Run{run("a", 1, "failed"), run("b", 1, "succeeded")}, "a", []string{"a"}},
		"a repair in progress counts": {[]api.Run{run("a", 1, "failed"), run("b", 1, "active")}, "a", []string{"b"}},
		"a backfill displaces no later date": {
			[]api.Run{run("a", 8, "succeeded"), run("b", 9, "succeeded"), run("c", 1, "succeeded")}, "",
			[]string{"a", "b"}},
		"an old failure is added": {
			[]api.Run{run("a", 8, "succeeded"), run("b", 9, "succeeded"), run("c", 1, "failed")}, "c",
			[]string{"c", "a", "b"}},
		"an old failure stays while it is being repaired": {
			[]api.Run{run("a", 8, "succeeded"), run("b", 9, "succeeded"), run("c", 1, "failed"), run("d", 1, "active")},
			"c", []string{"d", "a", "b"}},
		"reruns without a date share a column": {
			[]api.Run{run("a", 0, "failed"), rerun("b", "a"), rerun("c", "b"), run("d", 0, "failed")}, "",
			[]string{"c", "d"}},
	} {
		for i := range c.runs {
			c.runs[i].CreatedAt = day(10 + i)
		}
		var got []string
		for _, column := range rungrid.Columns(c.runs, 2, map[string]bool{c.attention: true}) {
			got = append(got, column.Run.ID)
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestBetween(t *testing.T) {
	t.Parallel()
	column := func(date int) rungrid.Column { return rungrid.Column{Run: run("a", date, "failed")} }
	_, ok := rungrid.Between(column(1), column(2))
	assert.False(t, ok)
	between, ok := rungrid.Between(column(1), column(5))
	assert.True(t, ok)
	assert.Equal(t, api.RunInterval{Start: day(2), End: day(5)}, between)
}
