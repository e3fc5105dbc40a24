package interval

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestCoverage_AgreesWithASet(t *testing.T) {
	t.Parallel()
	const end = 40
	rng, c, complete := rand.New(rand.NewPCG(1, 2)), &record.Coverage{}, map[int64]bool{}
	for range 500 {
		since, value := rng.Int64N(end), rng.IntN(2) == 0
		through := since + 1 + rng.Int64N(5)
		SetComplete(c, since, through, value)
		gaps := &record.Coverage{Spans: Gaps(slices.Clone(c.Spans), 0, end)}
		for at := int64(1); at <= end; at++ {
			if since < at && at <= through {
				complete[at] = value
			}
			require.Equal(t, complete[at], SpanAt(c, at) != nil)
			require.Equal(t, complete[at], SpanAt(gaps, at) == nil)
		}
	}
}

func TestCoverage_ForgetsTheOldestGaps(t *testing.T) {
	t.Parallel()
	c := &record.Coverage{Since: 1}
	for i := range int64(MaxSpans + 1) {
		require.EqualValues(t, 1, KnownSince(c))
		SetComplete(c, 10+2*i, 11+2*i, true)
	}
	require.Len(t, c.Spans, MaxSpans)
	require.EqualValues(t, 12, KnownSince(c), "a forgotten success must not look like a gap")
}
