package core

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// datacenter is a fake Mesos that costs little for each task. Its agents have room for 125 tasks, and get 100.
type datacenter struct {
	testing.TB
	core       *Core
	records    map[string]Record
	now, wake  int64
	agents     []*machine // by their IDs, which are numbers
	inputs     []Input
	ready      int
	launchTime int64 // that the master needs for each task, ms

	maxWrites           int
	maxStep, maxObserve time.Duration
}

type machine struct {
	placement.Agent
	offered bool
	tasks   map[string]bool
}

func newDatacenter(t testing.TB, tasks, instances int) *datacenter {
	c := &datacenter{TB: t, records: map[string]Record{}, now: 1e12}
	for i := range tasks / 100 {
		c.agents = append(c.agents, &machine{tasks: map[string]bool{}, Agent: placement.Agent{
			ID: strconv.Itoa(i), Host: fmt.Sprint("host-", i), Active: true,
			Total:      placement.Amounts{CPUs: 125_500, Memory: 1e9, Disk: 1e9},
			Attributes: placement.Attributes{{Name: "zone", Value: strconv.Itoa(i % 3)}},
		}})
	}
	c.failOver()
	for i := range tasks / instances {
		spec := &api.Spec{Job: fmt.Sprintf("team-%d/prod/service-%d", i%50, i), Kind: api.KindService, Command: "x",
			Instances: &instances, Resources: api.Resources{CPUs: 1, Memory: api.Bytes(64+i%8) * api.MiB}}
		if i%5 == 0 {
			spec.Spread = "zone"
		}
		job, err := admit.Expand(spec, nil)
		require.NoError(t, err)
		c.step(Request{Op: PutJob{Job: job}})
	}
	c.runUntil(func() bool { return c.ready == tasks })
	return c
}

// failOver replaces the core, and returns how long that took.
func (c *datacenter) failOver() time.Duration {
	var writes []Write
	for _, key := range slices.Sorted(maps.Keys(c.records)) {
		writes = append(writes, Write{Key: key, Record: c.records[key]})
	}
	c.core = nil
	runtime.GC()
	start := time.Now()
	var err error
	c.core, err = Load(Config{PreemptAfter: 10_000}, func(yield func(string, Record) bool) {
		for i := 0; i < len(writes) && yield(writes[i].Key, writes[i].Record); i++ {
		}
	})
	require.NoError(c, err)
	c.step(Elected{Scheduler: "s", Incarnation: "abcd"}, Connecting{})
	for _, a := range c.agents {
		a.offered = false
	}
	c.inputs = []Input{Subscribed{FrameworkID: "f", Window: InitialWindow}, c.list(), c.offer(c.agents...)}
	return time.Since(start)
}

func (c *datacenter) list() (list Agents) {
	for _, a := range c.agents {
		if a.Active {
			list.Agents = append(list.Agents, a.Agent)
		}
	}
	return list
}

func (c *datacenter) offer(agents ...*machine) (all Offers) {
	for _, a := range agents {
		if a.Active && !a.offered {
			a.offered = true
			all.Offers = append(all.Offers, placement.Offer{ID: a.ID, Agent: a.ID, Host: a.Host,
				Attributes: a.Attributes, Free: a.Total.Minus(placement.Amounts{CPUs: 1000 * int64(len(a.tasks))})})
		}
	}
	return all
}

func (c *datacenter) agent(id string) *machine {
	i, _ := strconv.Atoi(id)
	return c.agents[i]
}

func (c *datacenter) step(inputs ...Input) {
	start := time.Now()
	r := c.core.Step(c.now, inputs)
	c.maxStep, c.maxWrites, c.wake = max(c.maxStep, time.Since(start)), max(c.maxWrites, len(r.Writes)), r.Wake
	for _, w := range r.Writes {
		c.records[w.Key] = w.Record
		if w.Record == nil {
			delete(c.records, w.Key)
		}
	}
	for _, e := range r.Events {
		if e.Type == "task.ready" {
			c.ready++
		}
	}
	var load CallLoad
	for _, call := range r.Calls {
		c.react(call)
		load = load.Plus(LoadOf(call))
	}
	if load != (CallLoad{}) {
		c.inputs = append(c.inputs, Responded{Load: load})
	}
}

func (c *datacenter) react(call Call) {
	switch call := call.(type) {
	case Revive:
		c.inputs = append(c.inputs, c.offer(c.agents...))
	case Decline:
		for _, id := range call.Offers {
			c.agent(id).offered = false
		}
	case Accept:
		a := c.agent(call.Agent)
		a.offered = false
		for _, l := range call.Launches {
			a.tasks[l.Task] = true
			c.now += c.launchTime
			c.inputs = append(c.inputs, Update{Task: l.Task, Agent: a.ID, State: MesosRunning, Source: SourceExecutor},
				Accepted{Tasks: []string{l.Task}})
		}
	case Reconcile:
		for _, t := range call.Tasks {
			if !c.agent(t.Agent).Active {
				c.inputs = append(c.inputs, Update{Task: t.Task, Agent: t.Agent, State: MesosUnreachable})
			}
		}
	case Kill:
		delete(c.agent(call.Agent).tasks, call.Task)
		c.inputs = append(c.inputs, Update{Task: call.Task, Agent: call.Agent, State: MesosKilled})
	}
}

// runUntil steps like the engine: with a batch of events at a time.
func (c *datacenter) runUntil(done func() bool) {
	for n, deadline := 0, c.now+9*minute; !done(); n++ {
		require.Less(c, c.now, deadline, "%d tasks are ready", c.ready)
		c.now += 5
		if len(c.inputs) == 0 {
			c.now = max(c.now, c.wake)
		}
		inputs := c.inputs[:min(len(c.inputs), 256)]
		c.inputs = c.inputs[len(inputs):]
		c.step(inputs...)
		if n%100 == 0 {
			start := time.Now()
			c.core.Observe()
			c.maxObserve = max(c.maxObserve, time.Since(start))
		}
	}
}

// losePower ends all tasks and agents.
func (c *datacenter) losePower() {
	for _, a := range c.agents {
		c.inputs = append(c.inputs, Rescinded{Offer: a.ID})
	}
	for _, a := range c.agents {
		for _, id := range sortedKeys(a.tasks) {
			c.inputs = append(c.inputs, Update{Task: id, Agent: a.ID, State: MesosGone, Source: SourceMaster})
		}
		c.inputs = append(c.inputs, AgentRemoved{Agent: a.ID})
		a.Active, a.offered, a.tasks = false, false, map[string]bool{}
	}
	c.ready = 0
	c.runUntil(func() bool { return len(c.inputs) == 0 })
	c.runUntil(func() bool { return c.core.placer.Queued() == 100*len(c.agents) })
}

// restorePower brings back the first n agents, and runs until a minute after they are full.
func (c *datacenter) restorePower(n int) {
	for _, a := range c.agents[:n] {
		a.Active = true
	}
	c.inputs = append(c.inputs, c.list(), c.offer(c.agents...))
	c.runUntil(func() bool { return c.ready >= min(125*n, 100*len(c.agents)) })
	end := c.now + minute
	c.runUntil(func() bool { return c.now >= end || c.wake >= end })
}

func TestPowerFailure_RecoversInSmallSteps(t *testing.T) {
	t.Parallel()
	c := newDatacenter(t, 12_000, 10)
	c.losePower()
	c.restorePower(48)
	for _, j := range c.core.jobByKey {
		require.InDelta(t, 5, j.live-countPending(j), 1, "%s gets its share of half the cluster", j.rec.Key)
	}

	c.step()
	observed := c.core.Observe()
	require.True(t, observed.Partial, "more jobs are pending than one observation explains")
	for spent := c.core.explainBudget(); spent < 2*scanBudget && observed.Partial; spent += c.core.explainBudget() {
		observed = c.core.Observe()
	}
	require.False(t, observed.Partial, "all explanations together take at most two scan budgets")
	require.Len(t, observed.Pending, 1200)
	for _, reasons := range observed.Pending {
		require.Contains(t, reasons[0].Summary, "cpus on 48")
	}

	c.restorePower(120)
	require.Less(t, c.maxWrites, 2500)
}

func TestPowerFailure_LaunchesArePacedWhileTeamsSendRequests(t *testing.T) {
	t.Parallel()
	c := newDatacenter(t, 4_000, 200)
	c.losePower()
	for _, a := range c.agents {
		a.Active = true
	}
	c.inputs = append(c.inputs, c.list(), c.offer(c.agents...))
	start := c.now
	c.runUntil(func() bool {
		c.core.tenants.recordRequest("other", c.now)
		return c.core.placer.Queued() <= 2_000
	})
	require.GreaterOrEqual(t, c.now-start, int64(375), "16 passes of 125 launches")
	require.Contains(t, c.core.offers.launchWaitReason(), "waits for its turn")
}

func countPending(j *job) (n int) {
	for _, s := range j.slots {
		if !s.newest().launched() {
			n++
		}
	}
	return n
}

// BenchmarkPowerFailure reports the slowest step and observation of each phase, and the time to load the state.
func BenchmarkPowerFailure(b *testing.B) {
	for _, tasks := range []int{10_000, 100_000} {
		b.Run(strconv.Itoa(tasks), func(b *testing.B) {
			for b.Loop() {
				var c *datacenter
				phase := func(name string, run func()) {
					start := time.Now()
					run()
					b.ReportMetric(float64(time.Since(start).Microseconds())/float64(tasks), name+"-us/task")
					b.ReportMetric(c.maxStep.Seconds()*1000, name+"-step-ms")
					b.ReportMetric(c.maxObserve.Seconds()*1000, name+"-observe-ms")
					c.maxStep, c.maxObserve = 0, 0
				}
				phase("start", func() { c = newDatacenter(b, tasks, 200) })
				b.ReportMetric(c.failOver().Seconds()*1000, "load-ms")
				phase("loss", c.losePower)
				phase("half", func() { c.restorePower(len(c.agents) * 2 / 5) })
				phase("all", func() { c.restorePower(len(c.agents)) })
			}
		})
	}
}
