package usage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSeries_HasDiskOnlyInPeriodsThatMeasuredIt(t *testing.T) {
	t.Parallel()
	without, with := Sample{CPUs: 1, Memory: 64, Disk: -1}, Sample{CPUs: 2, Memory: 128, Disk: 4096}
	var s series
	hourAfter := func(at time.Time, u Sample) Hour {
		s.add(at, u)
		return s.hour(at)
	}
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	require.Equal(t, Hour{Points - 1: without}, hourAfter(start, without))
	require.Equal(t, Hour{Points - 2: without, Points - 1: with}, hourAfter(start.Add(Width), with))
	require.Equal(t, Hour{Points - 1: without}, hourAfter(start.Add(Width+time.Hour), without))
}
