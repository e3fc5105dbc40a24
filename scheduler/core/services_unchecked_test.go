package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A stop says how to continue it. That counts for no later stop.
func TestUnchecked_IsTheWayOutOfEachWait(t *testing.T) {
	type request func(c *dependentCluster, old *record.Task, unchecked bool) Op
	deploy := func(c *dependentCluster, _ *record.Task, unchecked bool) Op {
		op := c.service(frontend, 3, usingVault, `"update":{"stop_first":true}`)
		op.Unchecked = unchecked
		return op
	}
	group := func(c *dependentCluster, old *record.Task, unchecked bool) Op {
		return PutGroup{Jobs: []*admit.Job{deploy(c, old, false).(PutJob).Job}, Unchecked: unchecked}
	}
	rollback := func(_ *dependentCluster, _ *record.Task, unchecked bool) Op {
		return RollBack{Job: frontend, Unchecked: unchecked}
	}
	bounce := func(_ *dependentCluster, _ *record.Task, unchecked bool) Op {
		return Bounce{Job: frontend, Unchecked: unchecked}
	}
	restart := func(_ *dependentCluster, _ *record.Task, unchecked bool) Op {
		return RestartInstance{Job: frontend, Unchecked: unchecked}
	}
	drain := func(_ *dependentCluster, old *record.Task, unchecked bool) Op {
		return HoldAgents{Hosts: []string{old.Host}, Drain: true, Unchecked: unchecked}
	}
	resume := func(*dependentCluster, *record.Task, bool) Op {
		return SteerDeploy{Job: frontend, Action: SteerResume, Unchecked: true}
	}
	for name, example := range map[string]struct {
		begin, insist request
		command       string
	}{
		"deploy":          {deploy, resume, "perigee resume " + frontend},
		"repeated deploy": {deploy, deploy, "perigee resume " + frontend},
		"group":           {group, resume, "perigee resume " + frontend},
		"rollback":        {rollback, resume, "perigee resume " + frontend},
		"bounce":          {bounce, resume, "perigee resume " + frontend},
		"restart":         {restart, restart, "perigee restart " + frontend + "/0"},
		"drain":           {drain, drain, "perigee agent drain a[0-9]"},
	} {
		for _, fromTheStart := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				c := withOtherSystems(newCluster(t, 2))
				c.core.cfg.Policy.Vault = true
				for _, cpus := range []float64{1, 2} {
					c.submit(c.service(frontend, cpus, usingVault, `"update":{"stop_first":true}`))
					c.elapse(1)
				}
				c.fail("Vault is sealed")
				old := c.ready(frontend)[0]
				c.submit(example.begin(c, old, fromTheStart))
				if !fromTheStart {
					c.elapse(1)
					require.Equal(t, old.Id, c.ready(frontend)[0].Id)
					require.Regexp(t, "Vault is sealed.*`"+example.command+" --unchecked`",
						c.jobRecord(frontend).Dependency.Describe())
					c.submit(example.insist(c, old, true))
				}
				c.elapse(2)
				next := c.ready(frontend)[0]
				require.NotEqual(t, old.Id, next.Id)
				require.Empty(t, c.jobRecord(frontend).Dependency.Describe())

				c.submit(RestartInstance{Job: frontend})
				c.elapse(1)
				require.Equal(t, next.Id, c.ready(frontend)[0].Id)
			})
		}
	}
}

func TestUnchecked_StopsTheLastUpstreamOfALoadBalancerThatIsDown(t *testing.T) {
	for name, request := range map[string]func(old *record.Task) Op{
		"bounce":  func(*record.Task) Op { return Bounce{Job: frontend, Unchecked: true} },
		"restart": func(*record.Task) Op { return RestartInstance{Job: frontend, Unchecked: true} },
		"drain":   func(old *record.Task) Op { return HoldAgents{Hosts: []string{old.Host}, Drain: true, Unchecked: true} },
	} {
		c := withOtherSystems(newStorageCluster(t, 1).cluster)
		c.submit(c.service(frontend, 1, behindBalancer, `"update":{"stop_first":true}`))
		c.elapse(1)
		old := c.core.taskByID[c.ready(frontend)[0].Id]
		c.refuses = true
		c.fail("the load balancer is unavailable")
		c.submit(request(old.rec))
		c.elapse(10) // each stop gives the load balancer some time
		require.False(t, old.live(), name)
	}
}
