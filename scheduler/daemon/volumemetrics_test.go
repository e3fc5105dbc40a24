package daemon

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestVolumeMetrics_HaveTheFullestCurrentMeasurements(t *testing.T) {
	t.Parallel()
	now := time.Now().UnixMilli()
	all := []*record.Volume{
		{Id: "unknown"}, {Id: "old", MeasuredAt: now - 31*60_000}, {Id: "lost", MeasuredAt: now, Wiped: true},
		{Id: "unreachable", MeasuredAt: now, UnreachableAt: now},
		{Id: "empty", MeasuredAt: now, Size: 1000, FreeBytes: 1 << 30},
	}
	for i := range maxVolumeSeries {
		all = append(all, &record.Volume{Id: fmt.Sprint(i), MeasuredAt: now, Size: 1000, UsedBytes: 7, FreeBytes: 5})
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		collectVolumeUsage(out, slices.Values(all))
	}))
	families, err := registry.Gather()
	require.NoError(t, err)
	for i, want := range []float64{5, 7} {
		require.Len(t, families[i].Metric, maxVolumeSeries)
		for _, m := range families[i].Metric {
			require.Equal(t, want, m.Gauge.GetValue(), m.Label)
		}
	}
}
