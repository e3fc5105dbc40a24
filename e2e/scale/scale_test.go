package scale

import (
	"cmp"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
)

var (
	sizes    = flag.String("scale.tasks", "1000,10000,100000", "numbers of tasks; 1000000 needs 16 GiB of memory")
	profiles = flag.String("scale.profiles", "", "directory for profiles and execution traces of the leader")
	agents   = flag.Int("scale.agents", 0, "number of agents; by default, one for 100 tasks")
	memory   api.Bytes
)

func init() {
	flag.TextVar(&memory, "scale.memory", memory, "memory limit of each scheduler, such as 3GiB; needs root")
}

const (
	instances     = 200
	tasksPerAgent = 100
	teams         = 50
)

// warmUp is how long the scheduler gets small writes before any is measured.
const warmUp = 5 * time.Second

// BenchmarkScale deploys services of 200 instances as fast as the scheduler accepts them, and then replaces the leader:
// by a restart with a file journal, and by three handovers with ZooKeeper, whose figures are medians. It reports:
//
//   - start-s, start-cpu-us/task: the time until all instances are ready, and the scheduler's CPU time for that
//   - load-s: from the start of the next scheduler until it is ready
//   - handover-s, handover-subscribe-s, handover-launch-s: from the step-down until the next leader has accepted a run,
//     has subscribed to Mesos, and has launched the run
//   - reconcile-s: from then until Mesos has reported each task
//   - steady-s: from then until the usage of each task is measured, which completes the leader's memory
//   - PHASE-write-*-ms, PHASE-scrape-max-ms: the latency of small writes and of /metrics meanwhile
//   - peak-MiB: the highest resident memory of any scheduler, which spends what -scale.memory leaves on garbage
//   - live-heap-MiB: the next leader's heap at the end, without garbage
func BenchmarkScale(b *testing.B) {
	perigee, err := program.Perigee("../..", b.TempDir())
	require.NoError(b, err)
	for _, journal := range []string{"file", "zookeeper"} {
		for size := range strings.SplitSeq(*sizes, ",") {
			tasks, err := strconv.Atoi(size)
			require.NoError(b, err)
			b.Run(journal+"/"+size, func(b *testing.B) {
				for b.Loop() {
					measure(b, perigee, tasks, journal == "zookeeper")
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

func measure(b *testing.B, perigee string, tasks int, inZooKeeper bool) {
	report := func(value float64, unit string) {
		b.ReportMetric(value, unit)
		if testing.Verbose() {
			b.Logf("%.2f %s", value, unit)
		}
	}
	phase := func(s *scheduler, name string, run func()) {
		cpu := s.metrics()["process_cpu_seconds_total"]
		writes, scrapes := s.underTraffic(name, func() {
			report(seconds(run), name+"-s")
			report((s.metrics()["process_cpu_seconds_total"]-cpu)*1e6/float64(tasks), name+"-cpu-us/task")
		})
		report(writes.millis(0.5), name+"-write-p50-ms")
		report(writes.millis(0.99), name+"-write-p99-ms")
		report(writes.millis(1), name+"-write-max-ms")
		report(scrapes.millis(1), name+"-scrape-max-ms")
		s.requireNoLoss()
	}

	agents := cmp.Or(*agents, tasks/tasksPerAgent)
	c := newCluster(b, perigee, agents, inZooKeeper)
	var flags []string
	if inZooKeeper {
		flags = []string{"--new-cluster"}
	}
	first := c.startScheduler("first", flags...)
	first.prepare(agents)
	// The journal must not wait for the writeback of the programs that were just built. A virtual disk can stall for a
	// moment even after that.
	syscall.Sync()
	first.underTraffic("warm-up", func() { <-time.After(warmUp) })
	phase(first, "start", func() { first.startServices(tasks) })
	report(first.metrics()["perigee_journal_snapshot_bytes"]/(1<<20), "snapshot-MiB")
	peak := first.peakMiB()
	report(peak, "start-peak-MiB")

	var next *scheduler
	if inZooKeeper {
		var all []handover
		next, all = first.handOverRepeatedly(tasks)
		report(median(all, func(h handover) time.Duration { return h.loaded }), "load-s")
		report(median(all, func(h handover) time.Duration { return h.accepted }), "handover-s")
		report(median(all, func(h handover) time.Duration { return h.subscribed }), "handover-subscribe-s")
		report(median(all, func(h handover) time.Duration { return h.launched }), "handover-launch-s")
		for _, h := range all {
			peak = max(peak, h.formerPeakMiB)
		}
	} else {
		require.NoError(b, first.process.End(b.Context(), syscall.SIGTERM))
		report(seconds(func() { next = c.startScheduler("first") }), "load-s")
	}
	phase(next, "reconcile", func() { next.awaitReconciliation(tasks) })
	phase(next, "steady", func() {
		c.await("the usage of all tasks is known", time.Second, func() bool {
			return next.metrics()["perigee_usage_measured_tasks"] >= float64(tasks)
		})
	})
	require.Equal(b, tasks, next.summary().Tasks.Ready)
	report(max(peak, next.peakMiB()), "peak-MiB")
	report(next.liveHeapMiB(), "live-heap-MiB")
}

func seconds(run func()) float64 {
	start := time.Now()
	run()
	return time.Since(start).Seconds()
}

func (s *scheduler) summary() *api.Summary {
	summary, err := s.api.Summary(s.Context(), "")
	require.NoError(s, err)
	return summary
}

func (s *scheduler) awaitReconciliation(tasks int) {
	s.await("Mesos has reported all tasks", time.Second, func() bool {
		return s.metrics()[`perigee_mesos_events_total{type="UPDATE"}`] >= float64(tasks)
	})
}

func (s *scheduler) deploy(spec api.Spec) {
	spec.Command = "./serve"
	_, err := s.api.PutJob(s.Context(), &spec, client.PutOptions{})
	require.NoError(s, err)
}

// prepare waits for the agents, and deploys the job for small writes. Its runs never end, so without a priority, they
// would queue behind all services until their team exceeds limits.pending.
func (s *scheduler) prepare(agents int) {
	s.await("all agents are known", 100*time.Millisecond, func() bool {
		return s.metrics()["perigee_agents"] == float64(agents)
	})
	s.deploy(api.Spec{Job: probeJob, Kind: api.KindBatch, Isolation: api.IsolationFresh, Priority: 1,
		Resources: api.Resources{CPUs: 0.01, Memory: 32 * api.MiB}})
}

// startServices deploys services that fill four fifths of the cluster, and waits until they are ready. Each has a port,
// and every fifth is spread over zones.
func (s *scheduler) startServices(tasks int) {
	for i := range tasks / instances {
		spec := api.Spec{
			Job: fmt.Sprintf("team-%d/prod/service-%d", i%teams, i), Kind: api.KindService, Instances: new(instances),
			Ports: []string{"http"}, Resources: api.Resources{CPUs: 0.25, Memory: 256 * api.MiB},
			Ready: &api.Ready{After: new(api.Duration(time.Second))},
		}
		if i%5 == 0 {
			spec.Spread = "zone"
		}
		s.deploy(spec)
	}
	s.await("all deploys have ended", 250*time.Millisecond, func() bool {
		jobs, err := s.api.Jobs(s.Context(), client.JobFilter{State: "deploying", Limit: 1})
		require.NoError(s, err)
		return len(jobs.Items) == 0
	})
	require.Equal(s, tasks, s.summary().Tasks.Ready)
}
