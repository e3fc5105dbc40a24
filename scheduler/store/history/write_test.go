package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// countRows counts the rows of a table.
func (s *scheduler) countRows(table string) (n int) {
	s.p.Helper()
	s.queryValue("SELECT count(*) FROM "+table, &n)
	return n
}

func TestStoresRecordedEntries(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		at, _ := s.Through()
		require.Zero(p, at)
		s.Record(loadedEntry(3))
		for i := range uint64(30) {
			s.Record(entry(4+i, task("web/prod/shop", int(i), finished), task("web/prod/cart", 100+int(i), failed)))
		}
		s.waitThrough(33)
		require.Equal(p, 60, s.countRows("tasks"))
		require.NoError(p, s.stop())

		// A new process continues where the last one stopped.
		s = p.start()
		at, _ = s.Through()
		require.Zero(p, at, "of which incarnation the journal is, is not known")
		s.Record(loadedEntry(33))
		s.waitThrough(33)
		s.Record(entry(33, task("web/prod/shop", 500, finished)))
		s.Record(entry(34, task("web/prod/shop", 501, finished)))
		s.waitThrough(34)
		require.Equal(p, 61, s.countRows("tasks"), "what is there already is passed by")
	})
}

func TestRecordIsIdempotent(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		s.Record(loadedEntry(1))
		first := entry(2, task("web/prod/shop", 1, finished), task("web/prod/shop", 2, finished))
		s.Record(first)
		s.waitThrough(2)
		newer := task("web/prod/shop", 1, finished)
		newer.Message = "of a newer version"
		d := loadedEntry(9, first)
		d.Finished[0] = newer
		s.Record(d)
		s.waitThrough(9)
		require.Equal(p, 2, s.countRows("tasks"))
	})
}

func TestKeysThatCollide(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		d := loadedEntry(1)
		for i := range 3000 { // all with the same end
			task := task("web/prod/shop", i, finished)
			task.EndedAt = at(0)
			d.Finished = append(d.Finished, task)
		}
		s.Record(d)
		s.waitThrough(1)
		require.Equal(p, 3000, s.countRows("tasks"))
		second := loadedEntry(2)
		second.Finished = d.Finished
		s.Record(second)
		s.waitThrough(2)
		require.Equal(p, 3000, s.countRows("tasks"))
	})
}

// Of records that arrive more than once in a batch, the last version is stored.
func TestDuplicatesInBatch(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		newer := task("web/prod/shop", 1, failed)
		newer.Message = "as last reported"
		s.Record(loadedEntry(1))
		s.Record(entry(2, task("web/prod/shop", 1, finished), task("web/prod/shop", 2, finished)))
		s.Record(entry(3, newer))
		s.Record(entry(3, newer)) // as after a reload of the journal
		s.Record(entry(2, task("web/prod/shop", 1, finished), task("web/prod/shop", 2, finished)))
		s.Record(entry(4, task("web/prod/shop", 3, finished)))
		s.waitThrough(4)
		require.Equal(p, 3, s.countRows("tasks"))
		found, err := s.FindTask(p.Context(), newer.Id)
		require.NoError(p, err)
		require.Equal(p, "as last reported", found.Message)
		require.Equal(p, "2-0 2-1 3-0 4-0", s.readInOrder(engine.EventID{}, 10))
		require.EqualValues(p, 3, s.State(p.Context()).Rows["tasks"])
	})
}

// More jobs than combinedSearchSQL's threshold are searched with one plan.
func TestSearchesManyJobs(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		d := loadedEntry(1)
		const jobs = 60
		for i := range 2 * jobs {
			state := finished
			if i >= jobs {
				state = failed
			}
			d.Finished = append(d.Finished,
				task(fmt.Sprintf("web/prod/job-%02d", i%jobs), i, state, withMessage("of many")),
				task(fmt.Sprintf("etl/prod/job-%02d", i%jobs), 1000+i, finished))
		}
		s.Record(d)
		s.waitThrough(1)
		list := func(f api.HistoryFilter) (ids []string) {
			f.Limit = 50
			for {
				page, next, err := s.Tasks(p.Context(), f)
				require.NoError(p, err)
				for _, t := range page {
					require.True(p, strings.HasPrefix(t.Job, "web/"), t.Job)
					ids = append(ids, t.Id)
				}
				f.Cursor = next
				if next == "" {
					return ids
				}
			}
		}
		all := list(api.HistoryFilter{Team: "web"})
		require.Len(p, all, 2*jobs)
		require.True(p, slices.IsSortedFunc(all, func(a, b string) int { return strings.Compare(b, a) }),
			"newest first")
		require.Len(p, list(api.HistoryFilter{Job: "web/prod/*", States: []string{"failed"}}), jobs)
		require.Len(p, list(api.HistoryFilter{Team: "web", Text: "many"}), jobs)
		require.Len(p, list(api.HistoryFilter{Team: "web", From: minute(10), To: minute(20)}), 2*jobs-10,
			"those that ran by then")
	})
}

// Common and rare words give the same kind of results.
func TestFindsCommonAndRareWords(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		d := loadedEntry(1)
		const many = 2_500 // more than maxSortedMatches
		for i := range many {
			reason := "of something common"
			if i%1000 == 7 {
				reason += ", and rare"
			}
			d.Finished = append(d.Finished, task("web/prod/shop", i, failed, withMessage(reason)),
				task("web/prod/shop", many+i, finished))
		}
		s.Record(d)
		s.waitThrough(1)
		list := func(f api.HistoryFilter) (ids []string) {
			f.Limit = 500
			for {
				page, next, err := s.Tasks(p.Context(), f)
				require.NoError(p, err)
				for _, t := range page {
					ids = append(ids, t.Id)
				}
				f.Cursor = next
				if next == "" {
					return ids
				}
			}
		}
		common := list(api.HistoryFilter{Text: "common"})
		require.Len(p, common, many)
		require.True(p, slices.IsSortedFunc(common, func(a, b string) int { return strings.Compare(b, a) }),
			"newest first")
		require.Equal(p, []string{"b1x7-002007", "b1x7-001007", "b1x7-000007"},
			list(api.HistoryFilter{Text: "rare COMMON"}))
		require.Len(p, list(api.HistoryFilter{Text: "common", Job: "web/prod/shop"}), many)
		require.Len(p, list(api.HistoryFilter{Text: "common", From: minute(many - 100)}), 100)
		require.Empty(p, list(api.HistoryFilter{Text: "common", States: []string{"finished"}}))
		require.Empty(p, list(api.HistoryFilter{Text: "nowhere"}))
	})
}
