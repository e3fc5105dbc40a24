package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

var (
	quotaLabels    = []string{"team", "stages", "resource"}
	quotaLimitDesc = prometheus.NewDesc("perigee_quota_limit", "Limit of a team's quota, for the stages production "+
		"or other, by resource: cpus, memory_bytes, disk_bytes, gpus, ports; absent if unlimited.", quotaLabels, nil)
	quotaUsedDesc = prometheus.NewDesc("perigee_quota_used",
		"Requested resources that count against the quota of a team that has one.", quotaLabels, nil)
	poolLabels    = []string{"team", "pool"}
	poolSlotsDesc = prometheus.NewDesc("perigee_pool_slots", "Slots of a pool.", poolLabels, nil)
	poolUsedDesc  = prometheus.NewDesc("perigee_pool_slots_used", "Slots of a pool that runs use.", poolLabels, nil)
	poolQueueDesc = prometheus.NewDesc("perigee_pool_waiting_tasks",
		"Tasks of workflow runs that wait for a slot of a pool. A task with items counts once.", poolLabels, nil)
)

// quotaMetrics exports quotas and pools. Only the leader does, so that sums over schedulers are correct.
type quotaMetrics struct {
	leads func() bool
	api   *httpapi.Server
}

func (quotaMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{quotaLimitDesc, quotaUsedDesc, poolSlotsDesc, poolUsedDesc, poolQueueDesc} {
		out <- d
	}
}

func (m quotaMetrics) Collect(out chan<- prometheus.Metric) {
	if !m.leads() {
		return
	}
	for _, q := range m.api.Quotas() {
		collectQuota(out, q.Team, "production", q.Production, q.ProductionUsed, q.ProductionPorts)
		collectQuota(out, q.Team, "other", q.Other, q.OtherUsed, q.OtherPorts)
	}
	for _, p := range m.api.PoolStats() {
		for d, n := range map[*prometheus.Desc]int{
			poolSlotsDesc: p.Slots, poolUsedDesc: p.Used, poolQueueDesc: p.Waiting,
		} {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n),
				api.JobKey(p.Name).Team(), p.Name)
		}
	}
}

func collectQuota(out chan<- prometheus.Metric, team, stages string, l *api.Allowance, used api.Resources, ports int) {
	if l == nil {
		l = new(api.Allowance)
	}
	collectResource(out, l.CPUs, used.CPUs, team, stages, "cpus")
	collectResource(out, l.Memory, used.Memory, team, stages, "memory_bytes")
	collectResource(out, l.Disk, used.Disk, team, stages, "disk_bytes")
	collectResource(out, l.GPUs, used.GPUs, team, stages, "gpus")
	collectResource(out, l.Ports, ports, team, stages, "ports")
}

func collectResource[T int | float64 | api.Bytes](out chan<- prometheus.Metric, limit *T, used T, labels ...string) {
	out <- prometheus.MustNewConstMetric(quotaUsedDesc, prometheus.GaugeValue, float64(used), labels...)
	if limit != nil {
		out <- prometheus.MustNewConstMetric(quotaLimitDesc, prometheus.GaugeValue, float64(*limit), labels...)
	}
}
