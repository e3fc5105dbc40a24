package scale

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e/program"
)

// BenchmarkAutoscale measures the CPU time of a scheduler with 2,000 services of three instances: while they have a
// fixed size, and while both signals of each are evaluated. Prometheus is real, and the load is steady.
func BenchmarkAutoscale(b *testing.B) {
	const services, size, rounds = 2000, 3, 4
	perigee, err := program.Perigee("../..", b.TempDir())
	require.NoError(b, err)
	dir := b.TempDir()
	require.NoError(b, os.WriteFile(filepath.Join(dir, "prometheus.yml"), nil, 0o644))
	s := newCluster(b, perigee, services*size/tasksPerAgent, false).
		startScheduler("first", "--autoscale-prometheus-url", program.Prometheus(b, dir))
	deployAll := func(instances *int, autoscale *api.Autoscale) {
		for i := range services {
			s.deploy(api.Spec{Job: fmt.Sprintf("team-%d/prod/service-%d", i%teams, i), Kind: api.KindService,
				Instances: instances, Autoscale: autoscale, Resources: api.Resources{CPUs: 0.25, Memory: 256 * api.MiB}})
		}
		s.await("all tasks are ready and measured", time.Second, func() bool {
			return s.summary().Tasks.Ready == services*size && s.metrics()["perigee_usage_measured_tasks"] == services*size
		})
	}
	percentOfCore := func() float64 {
		before := s.metrics()["process_cpu_seconds_total"]
		elapsed := seconds(func() { <-time.After(rounds * 15 * time.Second) })
		return 100 * (s.metrics()["process_cpu_seconds_total"] - before) / elapsed
	}
	for b.Loop() {
		deployAll(new(size), nil)
		fixed := percentOfCore()
		deployAll(nil, &api.Autoscale{Max: 10, CPU: "70%",
			Query: &api.AutoscaleQuery{PromQL: fmt.Sprintf("vector(%d)", size), PerInstance: 1}})
		before := s.metrics()["perigee_autoscale_evaluations_total"]
		autoscaled := percentOfCore()
		m := s.metrics()
		require.GreaterOrEqual(b, m["perigee_autoscale_evaluations_total"]-before, 0.95*rounds*services)
		require.Zero(b, m["perigee_autoscale_incomplete_evaluations_total"])
		b.ReportMetric(fixed, "fixed-%-of-core")
		b.ReportMetric(autoscaled, "autoscaled-%-of-core")
	}
	b.ReportMetric(0, "ns/op")
}
