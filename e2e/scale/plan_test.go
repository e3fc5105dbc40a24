package scale

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

// BenchmarkPlan measures `perigee plan` for 180 and 1,800 unchanged workers of examples/fleet, each with its own file
// and two running instances. The larger cluster also has ten times the agents. The goals are under 5 s for 1,800, and
// a ratio of at most 12.
func BenchmarkPlan(b *testing.B) {
	perigee, err := program.Perigee("../..", b.TempDir())
	require.NoError(b, err)
	planSmall, planLarge := startWorkers(b, perigee, 180), startWorkers(b, perigee, 1800)
	var small, large []float64
	for b.Loop() {
		small = append(small, seconds(planSmall))
		large = append(large, seconds(planLarge))
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	b.ReportMetric(median(small), "180-jobs-s")
	b.ReportMetric(median(large), "1800-jobs-s")
	b.ReportMetric(median(large)/median(small), "ratio")
	b.ReportMetric(0, "ns/op")
}

// startWorkers deploys workers to a cluster of their own, and returns a function that plans them.
func startWorkers(b *testing.B, perigee string, workers int) (plan func()) {
	const workersPerAgent = 18
	s := newCluster(b, perigee, workers/workersPerAgent, false).startScheduler("leader")
	s.prepare(workers / workersPerAgent)
	dir := b.TempDir()
	require.NoError(b, os.CopyFS(dir, os.DirFS("../../examples/fleet/templates")))
	jobs := filepath.Join(dir, "jobs")
	require.NoError(b, os.Mkdir(jobs, 0o755))
	for i := range workers {
		text := fmt.Appendf(nil, "extends: ../worker.yaml\nname: worker-%d\n", i)
		require.NoError(b, os.WriteFile(filepath.Join(jobs, fmt.Sprint(i, ".yaml")), text, 0o644))
	}
	run := func(args ...string) string {
		c := exec.CommandContext(b.Context(), perigee, append(args, jobs, "--stage=prod", "--set=githash=9f86d08")...)
		c.Env = program.Environment(s.url)
		out, err := c.CombinedOutput()
		require.NoError(b, err, "%s", out)
		return string(out)
	}
	run("deploy", "--independent", "--yes", "--detach")
	run("deploy", "--independent", "--yes")
	require.Equal(b, 2*workers, s.summary().Tasks.Ready)
	return func() { require.Contains(b, run("plan"), fmt.Sprintf(" %d unchanged.", workers)) }
}
