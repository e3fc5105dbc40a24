package history

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

func usageBucket(minute, covered int64, jobs int) *rollup.Bucket {
	k, all := rollup.MinuteAt(at(0)+minute*rollup.Minute), rollup.Jobs{}
	for n := range jobs {
		all.Of(fmt.Sprint("web/prod/job-", n)).TaskTime = float64(covered)
	}
	return rollup.NewBucket(rollup.Header{Key: k, Covered: covered, First: k.Start(), Through: k.Start() + covered,
		Version: k.End()}, all)
}

func (s *scheduler) loadUsage(shard int, keys ...rollup.Key) (all []*rollup.Bucket) {
	s.p.Helper()
	require.NoError(s.p, s.LoadUsage(s.p.Context(), keys, shard, func(b *rollup.Bucket) error {
		all = append(all, b)
		return nil
	}))
	return all
}

func TestUsageKeepsTheBestVersionOfEachBucket(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		best, empty := usageBucket(0, 30_000, 3), usageBucket(1, 60_000, 0)
		for _, b := range []*rollup.Bucket{usageBucket(0, 15_000, 500), best, best, usageBucket(0, 20_000, 9), empty} {
			require.NoError(p, s.PutUsage(p.Context(), b))
		}
		headers, err := s.UsageHeaders(p.Context())
		require.NoError(p, err)
		require.ElementsMatch(p, []rollup.Header{best.Header, empty.Header}, headers)
		require.Equal(p, []*rollup.Bucket{best, empty}, s.loadUsage(rollup.AllShards, best.Key, empty.Key, empty.Key+4))
		for shard, body := range best.Shards {
			want := rollup.Bucket{Header: best.Header}
			want.Shards[shard] = body
			require.Equal(p, []*rollup.Bucket{&want}, s.loadUsage(shard, best.Key))
		}
		require.EqualValues(p, 2, s.State(p.Context()).Rows[usageTable])

		for _, k := range []rollup.Key{best.Key, best.Key, empty.Key} {
			require.NoError(p, s.DeleteUsage(p.Context(), k))
		}
		require.Equal(p, "0", s.queryText(`SELECT count(*) FROM usage_shards`))
		require.Zero(p, s.State(p.Context()).Bytes)
	})
}

// The tables of usage are added to the first schema, and a version that knows only that one can still use the history.
func TestUsageSurvivesADowngrade(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.withSchemas(upTo(1)).start()
		s.Record(loadedEntry(1))
		s.Record(pair(2))
		s.waitThrough(2)
		require.NoError(p, s.stop())

		s = p.start()
		b := usageBucket(0, 60_000, 3)
		s.db()
		require.NoError(p, s.PutUsage(p.Context(), b))
		require.Equal(p, "1", s.queryText(`SELECT value FROM meta WHERE name = 'schema'`), "which releases check")
		require.NoError(p, s.stop())

		s = p.withSchemas(upTo(1)).start()
		s.Record(pair(3))
		s.waitThrough(3)
		require.NoError(p, s.stop())

		s = p.start()
		s.requireEachOnce(2, 3)
		require.Equal(p, []*rollup.Bucket{b}, s.loadUsage(rollup.AllShards, b.Key))
	})
}

func TestTasksSinceIncludesUnwrittenTasks(t *testing.T) {
	onBoth(t, func(p *env) {
		s, err := p.open()
		require.NoError(p, err)
		defer s.Close()
		const job = "web/prod/shop"
		s.Record(loadedEntry(1))
		s.Record(entry(2, task(job, 1, finished), task(job, 2, finished), task(job, 3, failed)))
		s.writeAll()
		s.Record(entry(3, task(job, 4, finished)))
		var got []string
		require.NoError(p, s.TasksSince(p.Context(), task(job, 2, finished).EndedAt, func(t *record.Task) {
			got = append(got, t.Job+" "+t.Id)
		}))
		require.ElementsMatch(p, []string{job + " b1x7-000002", job + " b1x7-000003", job + " b1x7-000004"}, got)
	})
}
