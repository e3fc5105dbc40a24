package short

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

// BenchmarkBurst submits 300 runs at once to a new cluster, and then three more times. Both rates are compared with the
// warm rate of a bare framework that has one executor on each agent.
func BenchmarkBurst(b *testing.B) {
	perigee, first, warm := buildPrograms(b), scoreboard{}, scoreboard{}
	for b.Loop() {
		all, stop := startContestants(b, perigee, inSharedExecutor(b))
		first.measure(all, 300, 0)
		for range 3 {
			warm.measure(all, 300, 0)
		}
		all[1].requireCleanStarts()
		stop()
	}
	first.print("first burst", rate)
	warm.print("warm burst", rate)
	for name := range warm {
		require.Less(b, warm.median(name, "per run, "+containersStarted), 0.05,
			"%s was not warm: its executors have expired during the turns of the others", name)
		b.ReportMetric(100*first.median(name, rate)/warm.median("bare", rate), name+"-first-%")
		b.ReportMetric(100*warm.median(name, rate)/warm.median("bare", rate), name+"-warm-%")
	}
	b.ReportMetric(0, "ns/op")
}

// requireCleanStarts checks that in a job like the measured one, a run finds neither the files nor the processes of
// the previous run in its container, and cannot signal the executor.
func (c *contestant) requireCleanStarts() {
	const runs = 10
	// On a slow Mesos, a burst leaves as many idle executors as an agent may have.
	_, err := c.scheduler.RemoveJob(c.Context(), jobPrefix+shortJob, client.WriteOptions{})
	require.NoError(c, err)
	pids := filepath.Join(publicTempDir(c.B), "pids")
	require.NoError(c, errors.Join(os.WriteFile(pids, nil, 0o600), os.Chmod(pids, 0o666)))
	job := c.scheduler.deployBatch("clean", api.Spec{Command: fmt.Sprintf(`test ! -e left && ! ls .. && ! kill -0 $PPID &&
		for pid in $(cat %[1]s); do ! kill -0 $pid || exit; done && { touch left; sleep 60 & echo $! >>%[1]s; }`, pids)})
	before := c.costs()[containersStarted]
	for range runs {
		job.run(1, 0)
	}
	require.Less(c, c.costs()[containersStarted]-before, float64(runs), "no container was reused")
}

// BenchmarkPaced submits 5 runs a second to warm executors.
func BenchmarkPaced(b *testing.B) {
	all, _ := startContestants(b, buildPrograms(b), inSharedExecutor(b))
	const interval = 200 * time.Millisecond
	scoreboard{}.measure(all, 5, interval)
	s := scoreboard{}
	for b.Loop() {
		s.measure(all, 25, interval)
	}
	s.print("5 runs a second", startP50)
	reportStarts(b, s)
}

// BenchmarkFirstRun starts one run on a new cluster, whose agents must download Perigee's executor. The bare framework
// uses Mesos's own.
func BenchmarkFirstRun(b *testing.B) {
	perigee, s := buildPrograms(b), scoreboard{}
	for b.Loop() {
		all, stop := startContestants(b, perigee, inOwnContainer)
		s.measure(all, 1, 0)
		stop()
	}
	reportStarts(b, s)
}

func reportStarts(b *testing.B, s scoreboard) {
	for name := range s {
		b.ReportMetric(s.median(name, startP50), name+"-p50-ms")
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkRollingUpdate replaces the 12 instances of a service in 3 batches.
func BenchmarkRollingUpdate(b *testing.B) {
	perigee := buildPrograms(b)
	cluster, _ := startMesos(b, make([]mesostest.AgentOptions, 3)...)
	s := startScheduler(b, perigee, cluster.Master())
	s.deployService("first")
	var took []time.Duration
	for b.Loop() {
		began := time.Now()
		s.deployService(strconv.Itoa(len(took)))
		took = append(took, time.Since(began))
	}
	b.ReportMetric(quantile(took, 0.5).Seconds(), "p50-s")
	b.ReportMetric(0, "ns/op")
}
