package core

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// largeCluster is a new leader of running tasks, 100 on each agent, and a master that responds to explicit queries.
type largeCluster struct {
	*world
	list              Agents
	silent            bool // the master does not respond
	inbox             []Input
	implicit, queried int
	slowest           time.Duration // step
}

func newLargeCluster(t testing.TB, agents int) *largeCluster {
	c := &largeCluster{world: newWorld(t)}
	c.do("lead")
	c.do(`put {"job":"web/prod/site","kind":"service","instances":100,"ready":{"after":"0s"}}`)
	c.do("offer a1 cpus=4000 mem=1000000")
	c.do("settle web/prod/site")
	require.Equal(t, deploySucceeded, c.core.jobByKey["web/prod/site"].target().rec.State)
	model, used := c.core, c.core.placer.Agents()[0].Used.Memory
	var err error
	c.core, err = Load(model.cfg, func(yield func(string, Record) bool) {
		yield(record.KeyCluster, model.cluster)
		for i := range agents {
			agent, key := fmt.Sprint("a", i), fmt.Sprint("web/prod/site", i)
			c.list.Agents = append(c.list.Agents,
				placement.Agent{ID: agent, Host: agent, Active: true, AllocatedMemory: used})
			j := model.jobByKey["web/prod/site"]
			job, deploy := proto.CloneOf(j.rec), proto.CloneOf(j.target().rec)
			job.Key, deploy.Job = key, key
			yield(record.JobKey(key), job)
			yield(record.DeployKey(key, 1), deploy)
			for id, t := range model.taskByID {
				rec := t.rec.Copy()
				rec.Id, rec.Job, rec.Agent, rec.Host = id+agent, key, agent, agent
				yield(record.TaskKey(rec.Id), rec)
			}
		}
	})
	require.NoError(t, err)
	c.core.Step(c.now, []Input{Elected{Scheduler: "s2"}})
	require.Equal(t, 100*agents, c.core.running)
	return c
}

func (c *largeCluster) subscribe() {
	c.inbox = []Input{Connecting{}, Subscribed{FrameworkID: "f1", Window: InitialWindow}}
}

// run lets time pass, with a list of agents every 30 s.
func (c *largeCluster) run(ms int64) {
	for end, listAt := c.now+ms, c.now; c.now < end; c.now += queryInterval {
		if c.now >= listAt && c.list.Agents != nil {
			c.inbox, listAt = append(c.inbox, c.list), c.now+30_000
		}
		start := time.Now()
		ready := c.core.Step(c.now, c.inbox)
		c.inbox, c.slowest = nil, max(c.slowest, time.Since(start))
		for _, call := range ready.Calls {
			if r, ok := call.(Reconcile); ok {
				c.respond(r)
			}
		}
	}
}

func (c *largeCluster) respond(r Reconcile) {
	c.queried += len(r.Tasks)
	if len(r.Tasks) == 0 {
		c.implicit++
	}
	if c.silent {
		return
	}
	for _, t := range r.Tasks {
		c.inbox = append(c.inbox, Update{Task: t.Task, Agent: t.Agent, State: MesosRunning, Source: SourceMaster})
	}
	c.inbox = append(c.inbox, Responded{Load: LoadOf(r), Took: queryInterval})
}

func TestRounds_OfALargeCluster(t *testing.T) {
	t.Parallel()
	c := newLargeCluster(t, maxImplicitTasks/100+1)
	c.silent = true
	c.subscribe()
	c.run(minute)
	require.Equal(t, maxTasksPerQuery, c.queried, "the next query waits for the response")

	c.silent, c.queried = false, 0
	c.subscribe()
	c.run(2 * minute)
	require.Equal(t, c.core.running, c.queried)
	require.Zero(t, c.implicit)

	c.list.Agents[7].AllocatedMemory += 32_000
	c.run(strayEvidenceTime)
	require.Zero(t, c.implicit, "an executor may outlive its task for a while")
	c.run(5 * minute)
	require.Equal(t, 1, c.implicit, "the allocation suggests a stray")
	c.list.Agents[7].AllocatedMemory -= 32_000
	c.run(reconcileInterval)
	require.Equal(t, 1, c.implicit)

	c.now += maxImplicitInterval
	c.run(minute)
	require.Equal(t, 2, c.implicit, "once a day without evidence")
	c.list.Agents = nil
	c.run(2 * reconcileInterval)
	require.Equal(t, 3, c.implicit, "in each round, once lists of agents have stayed away")
}

// BenchmarkRound measures core's share of a subscription and a reconciliation round, and its slowest step.
func BenchmarkRound(b *testing.B) {
	for _, agents := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint("tasks=", 100*agents), func(b *testing.B) {
			c := newLargeCluster(b, agents)
			c.subscribe()
			c.run(firstQueryDelay) // the agents join
			runtime.GC()
			c.slowest = 0
			for b.Loop() {
				c.queried = 0
				c.subscribe()
				c.run(3 * minute)
				require.Equal(b, 100*agents, c.queried)
			}
			b.ReportMetric(float64(c.slowest.Microseconds())/1000, "slowest-step-ms")
		})
	}
}
