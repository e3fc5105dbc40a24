package rollup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	began = 20_000 * Day
	shop  = "web/prod/shop"
)

// testArchive is an archive with a clock.
type testArchive struct {
	*testing.T
	Archive
	now int64
}

func newTestArchive(t *testing.T, maxBytes int64) *testArchive {
	a := &testArchive{T: t, now: began}
	a.Archive = Archive{Store: new(Memory), MaxBytes: maxBytes, Now: func() int64 { return a.now }}
	return a
}

// record records one task for a while, in buckets of a level.
func (a *testArchive) record(level int, length int64) {
	for end := a.now + length; a.now < end; {
		k := keyAt(level, a.now)
		h := Header{Key: k, Covered: k.width(), First: a.now, Through: k.End(), Version: a.now}
		require.NoError(a, a.PutUsage(a.Context(), NewBucket(h, Jobs{shop: {TaskTime: float64(k.width())}})))
		a.now = k.End()
		if a.now%Hour == 0 {
			require.NoError(a, a.Compact(a.Context()))
		}
	}
}

func (a *testArchive) counts() (n [len(levels)]int, bytes int64) {
	headers, err := a.UsageHeaders(a.Context())
	require.NoError(a, err)
	for _, h := range headers {
		n[h.Key.level()]++
		bytes += h.Bytes
	}
	return n, bytes
}

func (a *testArchive) taskTime(from, to int64) (int64, Period) {
	jobs, p, err := a.Totals(a.Context(), from, to)
	require.NoError(a, err)
	return int64(jobs.Of(shop).TaskTime), p
}

func TestArchive_IsBoundedAndKeepsTotals(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, 0)
	a.record(3, 380*Day)
	a.record(2, 36*Day)
	a.record(0, 3*Day)
	n, _ := a.counts()
	require.Equal(t, [...]int{180, 288, 840, 400}, n)

	// Consecutive periods add up, wherever they are cut.
	from, sum := a.now-300*Day, int64(0)
	for _, age := range []int64{100 * Day, 10 * Day, 30 * Hour, Hour, -Hour} {
		to := a.now - age + 7*Hour/10
		got, p := a.taskTime(from, to)
		require.Equal(t, p.To-p.From, got)
		require.Equal(t, Period{From: p.From, To: p.To, Since: p.From}, p)
		from, sum = to, sum+got
	}
	require.Equal(t, 300*Day, sum)

	for length, step := range map[int64]int64{
		Hour: Minute, Day: TenMinutes, 7 * Day: Hour, 30 * Day: 4 * Hour, 90 * Day: Day,
	} {
		s, err := a.Series(t.Context(), shop, a.now-length, Forever)
		require.NoError(t, err)
		require.Equal(t, step, s.Step)
		require.Len(t, s.Points, int(length/step))
		for _, p := range s.Points {
			require.Equal(t, Point{Start: p.Start, Covered: step, Sums: Sums{TaskTime: float64(step)}}, *p)
		}
	}
	s, err := a.Series(t.Context(), shop, a.now-10*Day, a.now-10*Day+2*Hour)
	require.NoError(t, err)
	require.Equal(t, Hour, s.Step, "minutes are no longer stored")
	require.Len(t, s.Points, 2)
}

func TestArchive_SizeLimit(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, 4000)
	a.record(0, 3*Day)
	_, bytes := a.counts()
	require.LessOrEqual(t, bytes, a.MaxBytes)
	got, _ := a.taskTime(began, Forever)
	require.Equal(t, 3*Day, got, "finer buckets go first")

	roomy := newTestArchive(t, 0)
	roomy.record(0, 3*Day)
	require.NoError(t, a.Pull(t.Context(), roomy))
	_, after := a.counts()
	require.Equal(t, bytes, after, "it does not copy what it would delete")
}

func TestArchive_WrongClockDeletesNothing(t *testing.T) {
	t.Parallel()
	a := newTestArchive(t, 0)
	a.record(0, Day)
	a.now += 365 * Day
	a.record(0, 5*Hour)
	a.now = began + Day
	a.record(0, 2*Hour)
	got, p := a.taskTime(began, Forever)
	require.Equal(t, Day+2*Hour, got)
	require.Zero(t, p.Missing)
	s, err := a.Series(t.Context(), shop, a.now-Hour, Forever)
	require.NoError(t, err)
	require.Len(t, s.Points, 60)
}

// Two schedulers that have each recorded a part of a day get all of it.
func TestArchive_PullMerges(t *testing.T) {
	t.Parallel()
	a, b := newTestArchive(t, 0), newTestArchive(t, 0)
	a.record(0, 10*Hour+25*Minute)
	b.now = a.now
	b.record(0, 20*Hour+35*Minute)
	a.now = b.now
	require.NoError(t, a.Compact(t.Context()))
	got, p := b.taskTime(began, Forever)
	require.Equal(t, 20*Hour+35*Minute, got)
	require.Equal(t, began+10*Hour+25*Minute, p.Since)
	_, p = a.taskTime(began, Forever)
	require.Equal(t, 20*Hour+35*Minute, p.Missing)

	require.NoError(t, a.Pull(t.Context(), b))
	require.NoError(t, b.Pull(t.Context(), a))
	for _, each := range []*testArchive{a, b} {
		got, p = each.taskTime(began, Forever)
		require.Equal(t, 31*Hour, got+p.Missing)
		require.Equal(t, 5*Minute, p.Missing, "the minutes of the ten that they shared are no longer kept")
	}
}

func TestArchive_RejectsCorruptBuckets(t *testing.T) {
	t.Parallel()
	a, b := newTestArchive(t, 0), newTestArchive(t, 0)
	bucket := NewBucket(Header{Key: MinuteAt(began), Covered: 1}, Jobs{shop: {}})
	shard := &bucket.Shards[shardOf(shop)]
	*shard = (*shard)[:len(*shard)-1]
	require.NoError(t, b.PutUsage(t.Context(), bucket))
	require.ErrorIs(t, a.Pull(t.Context(), b), errCorrupt)
}
