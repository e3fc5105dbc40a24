package daemon

import (
	"iter"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var (
	volumesDesc = prometheus.NewDesc("perigee_volumes",
		"Persistent volumes, by state.", []string{"state"}, nil)
	volumeBytesDesc = prometheus.NewDesc("perigee_volume_bytes",
		"Total size of persistent volumes, by state.", []string{"state"}, nil)
	volumeLabels   = []string{"team", "stage", "job", "volume"}
	volumeUsedDesc = prometheus.NewDesc("perigee_volume_used_bytes",
		"Disk space of the files in a persistent volume; absent without a recent measurement.", volumeLabels, nil)
	volumeAvailableDesc = prometheus.NewDesc("perigee_volume_available_bytes",
		"Rest of a persistent volume's size, or the free space of its disk if that is less.", volumeLabels, nil)
)

// maxVolumeSeries is how many volumes have metrics of their own: the fullest ones.
const maxVolumeSeries = 10_000

// volumeMetrics exports the persistent volumes in the view that it returns.
type volumeMetrics func() *engine.View

func (volumeMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- volumesDesc
	out <- volumeBytesDesc
	out <- volumeUsedDesc
	out <- volumeAvailableDesc
}

func (view volumeMetrics) Collect(out chan<- prometheus.Metric) {
	counts, sizes := map[api.VolumeState]float64{}, map[api.VolumeState]float64{}
	view().Volumes("", func(r *record.Volume) bool {
		counts[r.Status()]++
		sizes[r.Status()] += float64(placement.BytesOf(r.Size))
		return true
	})
	for _, state := range []api.VolumeState{api.VolumeCreating, api.VolumeReady, api.VolumeOrphaned,
		api.VolumeUnreachable, api.VolumeLost, api.VolumeRemoving} {
		out <- prometheus.MustNewConstMetric(volumesDesc, prometheus.GaugeValue, counts[state], string(state))
		out <- prometheus.MustNewConstMetric(volumeBytesDesc, prometheus.GaugeValue, sizes[state], string(state))
	}
	if v := view(); v.Leads { // so that sums over schedulers are correct
		collectVolumeUsage(out, func(yield func(*record.Volume) bool) { v.Volumes("", yield) })
	}
}

func collectVolumeUsage(out chan<- prometheus.Metric, volumes iter.Seq[*record.Volume]) {
	type measured struct {
		*api.VolumeUsage
		labels []string
	}
	var all []measured
	for r := range volumes {
		if u := r.Usage(time.Now()); u != nil && !u.Stale {
			team, stage, _ := api.JobKey(r.Job).Split()
			all = append(all, measured{u, []string{team, stage, r.Job, r.Id}})
		}
	}
	slices.SortStableFunc(all, func(a, b measured) int { return b.Percent() - a.Percent() })
	for _, m := range all[:min(len(all), maxVolumeSeries)] {
		used, available := float64(m.UsedBytes), float64(m.AvailableBytes)
		out <- prometheus.MustNewConstMetric(volumeUsedDesc, prometheus.GaugeValue, used, m.labels...)
		out <- prometheus.MustNewConstMetric(volumeAvailableDesc, prometheus.GaugeValue, available, m.labels...)
	}
}
