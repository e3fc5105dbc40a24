package guarantees

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	fleetAgents       = 500
	fleetBrokenAgents = 5
	fleetServices     = 100
	fleetInstances    = 100 // of each service
	fleetBatchJobs    = 10
	fleetRuns         = 10_000
)

// BenchmarkBrokenAgents breaks five of 500 agents under 10,000 instances, in simulated time. It then deploys all
// services, or starts 10,000 runs. Each has its own cluster, so that neither finds the agents already suspect.
func BenchmarkBrokenAgents(b *testing.B) {
	for _, failure := range []string{"full-disk", "exit-1"} {
		b.Run(failure+"/deploys", func(b *testing.B) {
			f := newBrokenFleet(b, failure)
			f.deployAll(2)
			f.report()
		})
		b.Run(failure+"/runs", func(b *testing.B) {
			f := newBrokenFleet(b, failure)
			f.runAll()
			f.report()
		})
	}
}

// brokenFleet is a large cluster in which some agents fail every new task.
type brokenFleet struct {
	*world
	b           *testing.B
	rng         *rand.Rand
	hasFullDisk bool
	broken      map[string]bool // by host
	failures    int
}

func newBrokenFleet(b *testing.B, failure string) *brokenFleet {
	f := &brokenFleet{world: newWorld(settings()[0], nil), b: b, rng: rand.New(rand.NewPCG(1, 1)),
		hasFullDisk: failure == "full-disk", broken: map[string]bool{}}
	f.startTask = f.start
	f.mesos = model.New(model.Options{UUID: f.newUUID, Hostname: "master", IP: "10.0.0.1", Port: 5050})
	f.mesos.StartMaster(f.now, nil)
	for i := range fleetAgents {
		host := fmt.Sprint("host", i)
		f.agents = append(f.agents, &agent{host: host, records: map[string][]byte{}})
		f.mesos.AddAgent(model.AgentSpec{Name: host, Hostname: host, IP: fmt.Sprintf("10.1.%d.%d", i/250, i%250+1),
			Port: 5051, Resources: must(model.ParseResources("cpus:32;mem:65536;disk:1000000"))})
		f.mesos.StartAgent(f.now, host, nil)
	}
	f.run(time.Second)
	f.elect()
	f.deployAll(1)
	f.breakTightestAgents()
	return f
}

// breakTightestAgents breaks agents that packing prefers: the fullest that still have room for a few tasks.
func (f *brokenFleet) breakTightestAgents() {
	const maxTasks = 28
	agents := f.core.Observe().Agents
	for tasks := maxTasks; tasks >= 0; tasks-- {
		for _, a := range agents {
			if a.Tasks == tasks && len(f.broken) < fleetBrokenAgents {
				f.broken[a.Host] = true
			}
		}
	}
}

func (f *brokenFleet) start(p *process) {
	const failTime = 200 * time.Millisecond
	isBroken := f.broken[p.agent.host]
	if isBroken {
		f.failures++
	}
	if isBroken && f.hasFullDisk {
		f.after(failTime, func() { p.end(mesosapi.TASK_FAILED, fullDiskReport) })
		return
	}
	p.update(mesosapi.TASK_RUNNING, encode(api.Report{Phase: api.PhaseRun}), nil)
	if isBroken {
		f.after(failTime, p.crash)
	} else if f.journal[record.TaskKey(p.id.Value)].(*record.Task).Run != "" {
		f.after(time.Duration(5+f.rng.IntN(30))*time.Second, func() { p.end(mesosapi.TASK_FINISHED, exitReport) })
	}
}

func (f *brokenFleet) do(op core.Op) {
	f.send(core.Request{ID: f.steps, Actor: "ann", Op: op})
	for _, reply := range f.step() {
		require.Nil(f.b, reply.Err)
	}
	f.deliver()
}

func (f *brokenFleet) put(spec fields) {
	spec["resources"] = fields{"cpus": 1, "memory": "1GiB"}
	f.do(core.PutJob{Job: parseOnce(fmt.Sprint(spec), func() fields { return spec })})
}

func (f *brokenFleet) deployAll(version int) {
	for i := range fleetServices {
		f.put(fields{"job": fmt.Sprint("shop/prod/s", i), "kind": "service", "instances": fleetInstances,
			"command": fmt.Sprint("serve ", version), "update": fields{"batch": "10%"}})
	}
	f.run(10 * time.Minute)
	good := countRecords(f, func(d *record.Deploy) bool { return int(d.Number) == version && d.State == succeeded })
	require.Equal(f.b, fleetServices, good, "deploys that have succeeded")
}

func (f *brokenFleet) runAll() {
	const perSecond = 100
	for i := range fleetRuns / perSecond {
		job := fmt.Sprint("ci/prod/test", i%fleetBatchJobs)
		f.put(fields{"job": job, "kind": "batch", "command": "test", "retries": 1})
		f.do(core.StartRuns{Job: job, Runs: make([]core.NewRun, perSecond)})
		f.run(time.Second)
	}
	f.run(5 * time.Minute)
	failed := fleetRuns - countRecords(f, func(r *record.Run) bool { return r.State == record.RunState_RUN_STATE_SUCCEEDED })
	f.b.ReportMetric(float64(failed), "failed-runs")
	require.Less(f.b, failed, fleetRuns/1000)
}

func (f *brokenFleet) report() {
	suspects := countRecords(f, func(a *record.Agent) bool {
		require.True(f.b, a.Suspicion == nil || f.broken[a.Host], "%s is healthy, but suspect", a.Host)
		return a.Suspicion != nil
	})
	require.Positive(f.b, f.failures)
	f.b.ReportMetric(float64(suspects), "suspects")
	f.b.ReportMetric(float64(f.failures), "failed-tasks")
}

func countRecords[R core.Record](f *brokenFleet, matches func(R) bool) (n int) {
	for _, rec := range f.journal {
		if r, ok := rec.(R); ok && matches(r) {
			n++
		}
	}
	return n
}
