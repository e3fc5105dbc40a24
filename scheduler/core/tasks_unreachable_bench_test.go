package core

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// massOutage is a datacenter with two services of ten instances for each agent, of which one is production. Its agents
// have room for twice as much, and its master launches 250 tasks a second.
type massOutage struct {
	*datacenter
	original []string // the IDs of the first tasks
}

func newMassOutage(t testing.TB, agents int) massOutage {
	c := &datacenter{TB: t, records: map[string]Record{}, now: 1e12, launchTime: 4}
	for i := range agents {
		c.agents = append(c.agents, &machine{tasks: map[string]bool{}, Agent: placement.Agent{
			ID: strconv.Itoa(i), Host: fmt.Sprint("host-", i), Active: true,
			Total: placement.Amounts{CPUs: 40_500, Memory: 1e9, Disk: 1e9},
		}})
	}
	c.failOver()
	for i := range agents {
		for _, stage := range []string{"devel", "prod"} {
			spec := &api.Spec{Job: fmt.Sprintf("team-%d/%s/service-%d", i%50, stage, i), Kind: api.KindService,
				Command: "x", Instances: new(10), Resources: api.Resources{CPUs: 1, Memory: 64 * api.MiB}}
			if i%10 == 0 {
				spec.Update = &api.Update{StopFirst: true}
			}
			job, err := admit.Expand(spec, nil)
			require.NoError(t, err)
			c.step(Request{Op: PutJob{Job: job}})
		}
	}
	c.runUntil(func() bool { return c.ready == 20*agents })
	return massOutage{c, sortedKeys(c.core.taskByID)}
}

// pass lets at least some time pass, and delivers all inputs.
func (c massOutage) pass(ms int64) {
	end := c.now + ms
	c.runUntil(func() bool { return len(c.inputs) == 0 && (c.wake == 0 || c.wake > end) })
	c.now = max(c.now, end)
}

func (c massOutage) report(a *machine, state MesosState) {
	for _, id := range sortedKeys(a.tasks) {
		c.inputs = append(c.inputs, Update{Task: id, Agent: a.ID, State: state, Source: SourceMaster})
	}
}

// cutOff lets the agents time out within 15 s, and calls observe after each.
func (c massOutage) cutOff(observe func()) {
	for _, a := range c.agents {
		a.Active, a.offered = false, false
		c.inputs = append(c.inputs, Rescinded{Offer: a.ID})
		c.report(a, MesosUnreachable)
		c.inputs = append(c.inputs, AgentRemoved{Agent: a.ID})
		c.pass(15_000 / int64(len(c.agents)))
		observe()
	}
}

// fewestEndpoints returns the number of endpoints of the service that has the fewest.
func (c massOutage) fewestEndpoints() int {
	byJob := map[string]int{}
	for _, m := range c.records {
		if t, ok := m.(*record.Task); ok && (t.Ready || t.IsUnconfirmedEndpoint()) {
			byJob[t.Job]++
		}
	}
	fewest := len(c.original)
	for job := range c.core.jobByKey {
		fewest = min(fewest, byJob[job])
	}
	return fewest
}

// playCutOffMaster cuts the master off for an hour, after which the agents return within a minute.
func playCutOffMaster(t testing.TB, agents int) (restarted, fewestEndpoints int) {
	c, isRecognized := newMassOutage(t, agents), false
	fewestEndpoints = c.fewestEndpoints()
	observe := func() {
		if !isRecognized && c.core.cluster.Outage != nil {
			isRecognized = true
			c.pass(1000) // each step puts back only some of the first agents' endpoints
		}
		if isRecognized {
			fewestEndpoints = min(fewestEndpoints, c.fewestEndpoints())
		}
	}
	c.cutOff(observe)
	require.True(t, isRecognized)
	for range 60 {
		c.pass(minute)
		observe()
	}
	for _, a := range c.agents {
		a.Active = true
		c.inputs = append(c.inputs, c.offer(a))
		c.report(a, MesosRunning)
		c.inputs = append(c.inputs, c.list())
		c.pass(minute / int64(agents))
		observe()
	}
	c.pass(5 * minute)
	for _, id := range c.original {
		if !c.core.taskByID[id].rec.Ready {
			restarted++
		}
	}
	require.Less(t, c.maxWrites, 2500)
	return restarted, fewestEndpoints
}

// playPowerCut returns how many seconds after the agents' return the last task of each stage is launched.
func playPowerCut(t testing.TB, agents int, minutes int) (launched map[string]float64) {
	c := newMassOutage(t, agents)
	c.cutOff(func() {})
	for range minutes {
		c.pass(minute)
	}
	for _, a := range c.agents {
		c.report(a, MesosGone)
		a.Active, a.tasks = true, map[string]bool{}
		c.inputs = append(c.inputs, c.offer(a))
	}
	c.inputs = append(c.inputs, c.list())
	returnedAt := c.now
	c.ready = 0
	c.runUntil(func() bool { return c.ready == len(c.original) })
	launched = map[string]float64{}
	for _, task := range c.core.taskByID {
		launched[task.job.stage] = max(launched[task.job.stage], float64(task.rec.LaunchedAt-returnedAt)/1000)
	}
	return launched
}

func TestCutOffMaster(t *testing.T) {
	t.Parallel()
	restarted, fewest := playCutOffMaster(t, 20)
	require.Zero(t, restarted)
	require.GreaterOrEqual(t, fewest, 9, "the availability")
}

func TestPowerCut_ProductionGoesFirst(t *testing.T) {
	t.Parallel()
	for _, minutes := range []int{2, 6} {
		launched := playPowerCut(t, 50, minutes)
		require.Less(t, launched["prod"], 0.8*launched["devel"], "in simulated time")
		require.Less(t, launched["devel"], 10.0, "in simulated time")
	}
}

// BenchmarkCutOffMaster has 500 agents and 10,000 tasks, and runs in simulated time.
func BenchmarkCutOffMaster(b *testing.B) {
	for b.Loop() {
		restarted, fewest := playCutOffMaster(b, 500)
		b.ReportMetric(float64(restarted), "restarted-tasks")
		b.ReportMetric(float64(fewest), "fewest-endpoints-of-10")
	}
}

// BenchmarkPowerCut is like BenchmarkCutOffMaster. The power returns before or after unreachable.replace_after.
func BenchmarkPowerCut(b *testing.B) {
	for _, minutes := range []int{2, 6, 60} {
		b.Run(fmt.Sprint(minutes, "m"), func(b *testing.B) {
			for b.Loop() {
				launched := playPowerCut(b, 500, minutes)
				b.ReportMetric(launched["prod"], "production-simulated-s")
				b.ReportMetric(launched["devel"], "rest-simulated-s")
			}
		})
	}
}
