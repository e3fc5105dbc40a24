package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestDrain_ItsDeadlineLimitsHooks(t *testing.T) {
	for _, when := range []string{"running", "cancelled before", "after a failover"} {
		t.Run(when, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.put("batch", toy, 1, `"after":[{"name":"collect","command":"x","timeout":"10m"}]`))
			c.must(StartRuns{Job: toy, Runs: []NewRun{{}}})
			run := c.core.jobByKey[toy].runs.first
			task := run.task.rec
			fromExecutor := func(state MesosState, r api.Report) {
				c.play(Update{Task: task.Id, Agent: task.Agent, State: state, Source: SourceExecutor,
					UUID: []byte(r.Phase), Report: &r})
			}
			fromExecutor(MesosRunning,
				api.Report{Phase: api.PhaseRun, Exited: true, Outcome: &api.ReportedOutcome{Succeeded: true}})
			var forced []ForceKill
			c.intercept = func(call Call) { // the hook outlasts a plain KILL
				if k, ok := call.(ForceKill); ok {
					forced = append(forced, k)
				}
			}
			c.submit(HoldAgents{Hosts: []string{task.Host}, Drain: true, DrainTimeout: 45_000})
			if when == "cancelled before" {
				c.submit(KillTask{Task: task.Id})
			}
			c.run(44)
			require.Empty(t, forced)
			c.run(1)
			if when == "after a failover" {
				forced = nil
				c.failOver()
			}
			require.Equal(t, []ForceKill{{Task: task.Id, Agent: task.Agent, Grace: 10_000}}, forced)

			fromExecutor(MesosFinished, api.Report{Phase: api.PhaseEnd, Exited: true,
				Processes: []api.Process{{Name: "collect", State: api.ProcessFailed, Message: "killed"}}})
			c.run(1)
			require.Equal(t, taskFinished, c.core.taskByID[task.Id].rec.State)
			require.Zero(t, c.core.jobByKey[toy].live, "the command is not repeated")
			require.Equal(t, "hook collect: killed", c.core.retention.runs.all[0].rec.Reason)
			require.NotZero(t, c.core.holds.byHost[task.Host].rec.DrainedAt)
		})
	}
}

func TestDrain_AFrozenMachineKeepsItsPlaceInItsBatch(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Areas: []string{"rack=r1"}, Drain: true, Batch: 1})
	c.must(HoldAgents{Hosts: []string{"a0"}, Reason: "the new kernel is slow"})
	c.failOver()
	c.run(5)
	require.False(t, c.core.placer.IsDraining("a1"))

	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	require.True(t, c.core.placer.IsDraining("a1"))
	require.Empty(t, c.holdOn("a0").Holds, "it has had its turn")
}

func TestDrain_ADecommissionedMachineKeepsItsPlaceInItsBatchUntilItIsEmpty(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, onFirst))
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true, Batch: 1})
	c.must(HoldAgents{Hosts: []string{"a0"}, Decommission: true, DrainTimeout: minute})
	require.False(t, c.core.placer.IsDraining("a1"))
	c.run(60)
	require.True(t, c.core.placer.IsDraining("a1"))
}

func TestFreeze_CancelsTheMovesOfADrain(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1))
	first := c.ready(frontend)[0]
	c.must(HoldAgents{Hosts: []string{"a0", "a1"}, Drain: true})
	c.must(HoldAgents{Hosts: []string{first.Host}})
	other := map[string]string{"a0": "a1", "a1": "a0"}[first.Host]
	c.must(ReleaseAgents{Hosts: []string{other}})
	require.Equal(t, first.Id, c.ready(frontend)[0].Id)
}

func TestFreeze_OfARackOutlastsTheTimedDrainOfAMachine(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Areas: []string{"rack=r1"}})
	c.must(c.service(frontend, 1))
	c.must(HoldAgents{Hosts: []string{"a1"}, Drain: true, Until: c.now + minute})
	c.pass(2 * minute) // without a list of agents
	require.Empty(t, c.agent("a1").tasks)
}

func TestActivate_ExemptsADrainedMachineFromTheFreezeOfItsRack(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(HoldAgents{Areas: []string{"rack=r1"}})
	c.must(HoldAgents{Hosts: []string{"a0"}, Drain: true})
	c.must(ReleaseAgents{Hosts: []string{"a0"}})
	c.run(1)
	require.Empty(t, c.core.placer.HoldReason("a0"))
	require.Equal(t, "frozen by ann", c.core.placer.HoldReason("a1"))
}

func TestDrain_SaysWhatOtherFrameworksHaveThereNow(t *testing.T) {
	executor := placement.Amounts{CPUs: 10, Memory: 32_000}
	for want, arrive := range map[string]func(*sharedMachine){
		"": func(m *sharedMachine) { m.inOurRole = executor }, // one of ours, which has yet to exit
		"other frameworks have tasks that use 3 CPUs there": func(m *sharedMachine) { m.neighbors.Used.CPUs = 3000 },
		"other frameworks have tasks that use 2 CPUs there": func(m *sharedMachine) { m.inOurRole.CPUs = 2000 },
		"other frameworks have 1 persistent volume there":   func(m *sharedMachine) { m.neighbors.Volumes = 1 },
	} {
		c := newSharedCluster(t)
		m := c.join("shared", 8, 0)
		c.serve("shop/prod/web", 1, 1, "")
		c.join("other", 8, 0)
		c.run(1)
		arrive(m) // after the last list
		var remains []string
		c.seen = func(r Ready) {
			for _, e := range r.Events {
				if e.Type == "agent.drained" {
					remains = append(remains, e.Reason)
				}
			}
		}
		c.submit(HoldAgents{Hosts: []string{"shared"}, Drain: true})
		c.run(30)
		require.Equal(t, []string{want}, remains)
	}
}
