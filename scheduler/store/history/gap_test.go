package history

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func id(index uint64, ordinal int) engine.EventID {
	return engine.EventID{Incarnation: "b1x7", Index: index, Ordinal: ordinal}
}

// readInOrder reads all events after the given one, as a consumer does. It marks gaps and continues after them.
func (s *scheduler) readInOrder(after engine.EventID, limit int) string {
	s.p.Helper()
	var out []string
	for range 1000 {
		events, err := s.Events(s.p.Context(), after, limit)
		if gap, ok := errors.AsType[*GapError](err); ok {
			after = gap.Next
			out = append(out, "gap")
			continue
		}
		require.NoError(s.p, err)
		if len(events) == 0 {
			return strings.Join(out, " ")
		}
		for _, e := range events {
			out = append(out, strings.TrimPrefix(e.ID.String(), "b1x7-"))
		}
		after = events[len(events)-1].ID
	}
	s.p.Fatal("events without end")
	return ""
}

func TestReturnsEventsInOrder(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		s.Record(loadedEntry(1))
		two := func(n int) []record.Message {
			return []record.Message{task("web/prod/shop", 2*n, finished), task("web/prod/shop", 2*n+1, finished)}
		}
		for i := range 4 {
			s.Record(entry(uint64(i+2), two(i)...))
			s.waitThrough(uint64(i + 2))
		}
		const all = "2-0 2-1 3-0 3-1 4-0 4-1 5-0 5-1"
		require.Equal(p, all, s.readInOrder(engine.EventID{}, 3))
		require.Equal(p, all, s.readInOrder(id(1, 0), 100))
		require.Equal(p, all[12:], s.readInOrder(id(3, 0), 1))
		require.Equal(p, "", s.readInOrder(id(5, 1), 1))
		require.Equal(p, "gap "+all, s.readInOrder(engine.EventID{Incarnation: "none", Index: 7}, 5),
			"of no known incarnation of the journal")
	})
}

// Events that left the journal while the history was down are reported as a gap.
func TestReportsGaps(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		s.Record(loadedEntry(1))
		s.Record(entry(2, task("web/prod/shop", 1, finished)))
		s.Record(entry(3, task("web/prod/shop", 2, finished), task("web/prod/shop", 3, finished)))
		s.waitThrough(3)
		require.NoError(p, s.stop())

		s = p.start()
		later := loadedEntry(9, entry(8, task("web/prod/shop", 4, finished)),
			entry(9, task("web/prod/shop", 5, finished)))
		later.Before = id(7, 1)
		s.Record(later)
		s.waitThrough(9)
		require.Equal(p, "2-0 3-0 3-1 gap 8-0 9-0", s.readInOrder(engine.EventID{}, 2))
		require.Equal(p, "gap 8-0 9-0", s.readInOrder(id(5, 0), 2), "in the gap")
		require.NoError(p, s.stop())

		s = p.start() // entries without events leave no gap
		later = loadedEntry(12, entry(12, task("web/prod/shop", 6, finished)))
		later.Before = id(9, 1<<31-1)
		s.Record(later)
		s.waitThrough(12)
		require.Equal(p, "2-0 3-0 3-1 gap 8-0 9-0 12-0", s.readInOrder(engine.EventID{}, 2))
		state := s.State(p.Context())
		require.Len(p, state.Gaps, 1)
		require.Equal(p, "b1x7-3-1", state.Gaps[0].After)
		require.Equal(p, "b1x7-7-1", state.Gaps[0].Through)
		require.Equal(p, began.UnixMilli()+3*60_000, state.Gaps[0].From.UnixMilli())
	})
}

// Events from before a new history's first journal entry are not in it.
func TestBeginsInTheMiddle(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		d := loadedEntry(9, entry(9, task("web/prod/shop", 1, finished)))
		d.Before = id(7, 3)
		s.Record(d)
		s.waitThrough(9)
		require.Equal(p, "9-0", s.readInOrder(engine.EventID{}, 2))
		require.Equal(p, "gap 9-0", s.readInOrder(id(2, 0), 2))
		require.Equal(p, "9-0", s.readInOrder(id(7, 3), 2))
		require.Empty(p, s.State(p.Context()).Gaps)
	})
}

// A restore from a backup begins a new incarnation of the journal. Earlier records stay readable, and a
// record that ends again gets its latest version.
func TestNewIncarnation(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		s.Record(loadedEntry(1))
		s.Record(entry(2, task("web/prod/shop", 1, finished), task("web/prod/shop", 2, finished)))
		s.waitThrough(2)
		restored := engine.Durable{
			Reloaded:    true,
			Incarnation: "c2y8",
			Index:       1,
			Finished:    []record.Message{task("web/prod/shop", 1, finished)},
		}
		s.Record(restored)
		second := entry(2, task("web/prod/shop", 2, failed, ranOn(0, 50, "h17")))
		second.Incarnation = "c2y8"
		second.Events[0].ID.Incarnation = "c2y8"
		s.Record(second)
		s.waitThrough(2)
		p.eventually("the later incarnation's events are there", func() bool {
			return s.readInOrder(engine.EventID{}, 5) == "2-0 2-1 c2y8-2-0"
		})
		require.Equal(p, "c2y8-2-0", s.readInOrder(id(2, 1), 5))
		last, err := s.FindTask(p.Context(), "b1x7-000002")
		require.NoError(p, err)
		require.Equal(p, failed, last.State)

		// A scheduler of the earlier incarnation must no longer write.
		old := entry(3, task("web/prod/shop", 3, finished))
		s.Record(old)
		p.eventually("it says why not", func() bool {
			return strings.Contains(s.State(p.Context()).Problem, "another cluster of the same name uses this history")
		})
	})
}
