package daemon_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// The cluster in which BenchmarkDrain empties racks.
const (
	drainedRacks     = 10
	agentsPerRack    = 100
	drainedServices  = 100
	instancesOfThese = 100
)

// moveProfile describes how the instances of a service are replaced.
type moveProfile struct {
	start time.Duration // until a new instance is ready
	stop  time.Duration // from leaving the endpoints until the end
	spare int           // instances that may be down concurrently; 0 if replacements start first
}

// moveProfiles are assigned to the services in turn.
var moveProfiles = []moveProfile{
	{start: 4 * time.Second, stop: time.Second},
	{start: 8 * time.Second, stop: 2 * time.Second},
	{start: 3 * time.Second, stop: time.Second, spare: 3},
	{start: 2 * time.Second, stop: 2 * time.Second, spare: 5},
}

// chain returns the time to move n instances. If replacements start first, all move concurrently; otherwise they move
// in groups, as many at a time as may be down. The last ones have left when they have stopped.
func (m moveProfile) chain(n int) time.Duration {
	switch {
	case n == 0:
		return 0
	case m.spare == 0:
		return m.start + m.stop
	}
	return time.Duration((n-1)/m.spare)*(m.stop+m.start) + m.stop
}

func drainedJob(n int) string { return fmt.Sprintf("web/prod/service-%03d", n) }

// drainCluster is a scheduler with a master and simulated agents over HTTP. The master allocates once a second,
// like Mesos.
type drainCluster struct {
	*testing.B
	engine *engine.Engine
}

func beginDrains(b *testing.B) *drainCluster {
	b.Helper()
	options := devcluster.Options{Dir: b.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true}
	for n := range drainedRacks * agentsPerRack {
		options.Agents = append(options.Agents, devcluster.AgentOptions{Resources: "cpus:16;mem:65536;disk:100000",
			Attributes: fmt.Sprint("rack:r", n%drainedRacks), Simulated: &devcluster.Simulation{}})
	}
	cluster, err := devcluster.Open(options)
	require.NoError(b, err)
	j, err := file.Open(b.TempDir(), file.Options{})
	require.NoError(b, err)
	executors, quiet := mesos.ExecutorOptions{URL: "http://127.0.0.1:1/executor", SHA256: strings.Repeat("0", 64)},
		slog.New(slog.DiscardHandler)
	d := &drainCluster{b, engine.New(engine.Options{Journal: j, Logger: quiet,
		Connect: func(deliver engine.Deliver) engine.Driver {
			return mesos.New(mesos.Options{
				Master: cluster.MasterAddr(), Executor: executors, Deliver: deliver, Logger: quiet,
			})
		},
		Core:    core.Config{Overhead: executors.Overhead(), Policy: admit.Policy{DefaultUser: "nobody"}},
		Elected: core.Elected{Scheduler: "bench", Incarnation: "b1x7"}})}
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() { _ = cluster.Run(ctx) })
	parts.Go(func() { _ = d.engine.Run(ctx) })
	b.Cleanup(func() {
		cancel()
		parts.Wait()
		require.NoError(b, j.Close())
	})
	require.Eventually(b, func() bool { return d.engine.View().Observed.Subscribed }, 20*time.Second, time.Millisecond)
	return d
}

func (d *drainCluster) do(op core.Op) {
	d.Helper()
	_, _, err := d.engine.Do(d.Context(), core.Request{Op: op, Actor: "bench"})
	require.NoError(d, err)
}

// deploy starts all services, and returns when every instance is ready.
func (d *drainCluster) deploy() {
	d.Helper()
	instances := instancesOfThese
	for n := range drainedServices {
		m := moveProfiles[n%len(moveProfiles)]
		after := api.Duration(m.start)
		spec := api.Spec{Job: drainedJob(n), Kind: api.KindService, Instances: &instances, Command: "./serve",
			Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB}, Ready: &api.Ready{After: &after},
			Stop: &api.Stop{Drain: new(api.Duration(m.stop))}}
		if m.spare > 0 {
			spec.Update = &api.Update{StopFirst: true}
			spec.Availability = &api.Availability{Min: api.Portion(fmt.Sprint(instances - m.spare))}
		}
		require.Empty(d, spec.Validate())
		job, err := admit.Expand(&spec, nil)
		require.NoError(d, err)
		d.do(core.PutJob{Job: job})
	}
	require.Eventually(d, func() bool {
		ready := 0
		d.engine.View().Tasks("", func(t *record.Task) bool {
			if t.Ready {
				ready++
			}
			return true
		})
		return ready == drainedServices*instancesOfThese
	}, time.Minute, 100*time.Millisecond)
}

// slowest returns the duration of the longest chain of replacements in the drain of a rack.
func (d *drainCluster) slowest(rack string) (longest time.Duration) {
	d.Helper()
	hosts := map[string]bool{}
	for _, a := range d.engine.View().Observed.Agents {
		if at, _ := a.Value("rack"); at == rack {
			hosts[a.Host] = true
		}
	}
	require.Len(d, hosts, agentsPerRack)
	for n := range drainedServices {
		there := 0
		d.engine.View().JobTasks(drainedJob(n), "", func(t *record.Task) bool {
			if t.Ready && hosts[t.Host] {
				there++
			}
			return true
		})
		longest = max(longest, moveProfiles[n%len(moveProfiles)].chain(there))
	}
	return longest
}

// drain empties a rack and returns how long that took.
func (d *drainCluster) drain(rack string) time.Duration {
	d.Helper()
	f, err := d.engine.Follow("")
	require.NoError(d, err)
	began := time.Now()
	d.do(core.HoldAgents{Areas: []string{"rack=" + rack}, Drain: true})
	for left := agentsPerRack; left > 0; {
		events, err := f.Next(d.Context())
		require.NoError(d, err)
		for _, e := range events {
			switch e.Event.Type {
			case "agent.drained":
				left--
			case "task.lost", "task.failed":
				require.Fail(d, e.Event.Type, e.Event.Message)
			}
		}
	}
	return time.Since(began)
}

// BenchmarkDrain drains 100 of 1,000 agents with 10,000 tasks of 100 services. Some services start
// replacements first; others stop a few instances at a time first, so that these must wait for each
// other. It reports the ratio of the total time to that of the slowest such chain, which follows from the
// times that instances take to start and stop.
func BenchmarkDrain(b *testing.B) {
	d := beginDrains(b)
	d.deploy()
	took, ideal, rack := time.Duration(0), time.Duration(0), 0
	for b.Loop() {
		name := fmt.Sprint("r", rack%drainedRacks)
		ideal += d.slowest(name)
		took += d.drain(name)
		d.do(core.ReleaseAgents{Areas: []string{"rack=" + name}})
		rack++
	}
	b.ReportMetric(took.Seconds()/float64(rack), "s/drain")
	b.ReportMetric(took.Seconds()/ideal.Seconds(), "×slowest-chain")
	b.ReportMetric(0, "ns/op")
}
