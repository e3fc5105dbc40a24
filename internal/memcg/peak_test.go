package memcg

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeakBetween(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	reading := func(needed, cache, mark, faulted uint64) Reading {
		return Reading{Usage: (needed + cache) * mib, Reclaimable: cache * mib, Mark: mark * mib,
			Faulted: faulted * mib, Limit: 512 * mib}
	}
	for name, c := range map[string]struct {
		before, after Reading
		want          uint64
	}{
		"a burst between readings":     {reading(10, 0, 10, 0), reading(10, 0, 310, 0), 310},
		"files that are read":          {reading(10, 0, 10, 0), reading(10, 400, 410, 0), 10},
		"files that fill the limit":    {reading(10, 502, 512, 0), reading(10, 502, 512, 0), 10},
		"files that are deleted":       {reading(10, 400, 410, 0), reading(10, 0, 410, 0), 10},
		"a burst that evicts files":    {reading(10, 502, 512, 0), reading(10, 202, 512, 0), 310},
		"idle below an old mark":       {reading(10, 0, 410, 50), reading(10, 0, 410, 51), 11},
		"a burst below an old mark":    {reading(10, 0, 410, 50), reading(10, 0, 410, 350), 310},
		"many faults below a mark":     {reading(10, 0, 60, 50), reading(10, 0, 60, 950), 60},
		"a tmpfs file below a mark":    {reading(10, 0, 410, 50), reading(210, 0, 410, 50), 210},
		"a burst without a mark":       {reading(10, 0, 0, 50), reading(10, 0, 0, 350), 310},
		"an idle cache without a mark": {reading(10, 400, 0, 50), reading(10, 400, 0, 50), 10},
	} {
		require.Equal(t, c.want, peakBetween(c.before, c.after)/mib, name)
	}
}
