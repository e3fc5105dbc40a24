package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (c *cluster) servingInstances(job string) (numbers []uint32) {
	for _, t := range c.ready(job) {
		numbers = append(numbers, t.Instance)
	}
	return numbers
}

// breakInstance crashes the task of an instance, and all tasks that start from now on.
func (c *storageCluster) breakInstance(job string, number uint32) {
	c.fails = func(uint32) bool { return true }
	c.crash(c.core.jobByKey[job].slot(number).serving().rec)
}

func (c *storageCluster) repairAll() {
	c.fails = func(uint32) bool { return false }
	c.run(70)
}

func TestScaleDown_KeepsSurplusTasksUntilTheRemainingInstancesServe(t *testing.T) {
	const four = `"instances":4`
	for name, tc := range map[string]struct {
		fields string
		op     func(*storageCluster) Op
		kept   []uint32
		after  []uint32
	}{
		"scale": {four, func(*storageCluster) Op { return ScaleJob{Job: frontend, Instances: 1} },
			[]uint32{1}, []uint32{0}},
		"deploy": {four, func(c *storageCluster) Op { return c.service(frontend, 1, `"instances":1`) },
			[]uint32{1}, []uint32{0}},
		"availability": {four + `,"availability":{"min":2}`,
			func(*storageCluster) Op { return ScaleJob{Job: frontend, Instances: 2} }, []uint32{1, 2}, []uint32{0, 1}},
		"enough serve": {four, func(*storageCluster) Op { return ScaleJob{Job: frontend, Instances: 2} },
			[]uint32{1}, []uint32{0, 1}},
		"volumes": {four + `,"volumes":[{"name":"data","path":"data","size":"1GiB"}]`,
			func(*storageCluster) Op { return ScaleJob{Job: frontend, Instances: 1} }, []uint32{1}, []uint32{0}},
		"zero": {four, func(*storageCluster) Op { return ScaleJob{Job: frontend} }, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 2)
			c.must(c.service(frontend, 1, tc.fields))
			c.breakInstance(frontend, 0)
			c.must(tc.op(c))
			c.failOver()
			c.run(5)
			require.Equal(t, tc.kept, c.servingInstances(frontend))

			c.repairAll()
			require.Equal(t, tc.after, c.servingInstances(frontend))
			require.Empty(t, c.jobRecord(frontend).Wait.Describe())
		})
	}
}

func TestScaleDown_KeepsASurplusTaskAfterATemporaryScale(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1))
	c.must(ScaleJob{Job: frontend, Instances: 3, Until: c.now + 2*minute})
	c.breakInstance(frontend, 0)
	c.run(120)
	require.Equal(t, []uint32{1}, c.servingInstances(frontend))
	require.Contains(t, c.jobRecord(frontend).Wait.Describe(), "surplus instance 1 keeps running")

	c.crash(c.ready(frontend)[0])
	require.Empty(t, c.core.jobByKey[frontend].slot(1).live, "it is not restarted")
}

func TestScaleDown_DoesNotCountOnAnAgentThatHasJustDisconnected(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1, `"instances":3,"limits":{"host":1}`))
	c.pass(10_000)
	c.agent(c.ready(frontend)[0].Agent).up = false
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.run(30)
	require.Equal(t, []uint32{0, 1}, c.servingInstances(frontend))
}

func TestScaleDown_ASurplusTaskYieldsItsRoom(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 10, `"instances":2`))
	c.submit(HoldAgents{Hosts: []string{c.ready(frontend)[0].Host}})
	c.crash(c.ready(frontend)[0])
	require.Equal(t, []uint32{1}, c.servingInstances(frontend))

	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.run(20)
	require.Equal(t, []uint32{0}, c.servingInstances(frontend))
}

func TestScaleDown_AScaleWaitsForTheEndOfSurplusTasksAndASpecDoesNot(t *testing.T) {
	const slowStop = `"stop":{"drain":"3m"},"update":{"deadline":"1m"}`
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, slowStop, `"instances":2`))
	c.must(c.service(frontend, 1, slowStop, `"instances":1`))
	require.Equal(t, deploySucceeded, c.jobRecord(frontend).Scaling.State)

	c.submit(ScaleJob{Job: frontend})
	c.run(170)
	require.Equal(t, deployInProgress, c.jobRecord(frontend).Scale.State)
	c.run(15)
	require.Equal(t, deploySucceeded, c.jobRecord(frontend).Scale.State)
}

func TestScaleDown_WaitsForAMaster(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, `"instances":3`))
	c.play(Disconnected{})
	c.submit(c.service(frontend, 1, `"instances":3`))
	require.Equal(t, deployInProgress, c.jobRecord(frontend).Scaling.State)
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.pass(20 * minute)
	require.Equal(t, []uint32{0, 1}, c.servingInstances(frontend))
	require.Equal(t, deployInProgress, c.jobRecord(frontend).Scale.State)

	c.play(Connecting{}, Subscribed{FrameworkID: "f1", Master: "m1:5050"})
	c.run(30)
	require.Equal(t, []uint32{0}, c.servingInstances(frontend))
	require.Equal(t, deploySucceeded, c.jobRecord(frontend).Scale.State)
}

func TestScaleDown_KeepsAServingTaskBesideItsReplacement(t *testing.T) {
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1, `"instances":2`))
	c.breakInstance(frontend, 0)
	c.submit(RestartInstance{Job: frontend, Instance: 1})
	c.run(5)
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.run(20)
	require.Equal(t, 1, c.countServing())
}

func TestScaleDown_KeepsAServingTaskDuringABadDeploy(t *testing.T) {
	// Instance 1 serves v1 beside a v2 that never passes its check. Instance 0 is unready.
	c := parallelCluster(t, 2)
	c.deployChecked(1, 2, `"update":{"batch":["100%"]}`)
	c.must(c.put("service", frontend, 2, readyCheck, `"update":{"batch":["100%"]}`, `"instances":2`))
	c.reportReady(1, false, 0)
	require.Equal(t, 1, c.countServing())
	c.must(ScaleJob{Job: frontend, Instances: 1})
	require.Equal(t, 1, c.countServing())
}

func TestScaleDown_KeepsAServingTaskBesideAWithheldOne(t *testing.T) {
	// In the keep time of a blue-green deploy, each instance has two tasks; after a rollback the newest is withheld.
	const bg = `"update":{"strategy":"blue-green"}`
	c := parallelCluster(t, 2)
	c.deployChecked(1, 2, bg)
	c.must(c.put("service", frontend, 2, readyCheck, bg, `"instances":2`))
	c.reportReady(1, false, 0)
	c.must(ScaleJob{Job: frontend, Instances: 1})
	require.Equal(t, 1, c.countServing())
}

func TestScaleDown_KeepsAllUnconfirmedTasksAfterAMasterFailover(t *testing.T) {
	// Scale-down right after the master has failed over: all tasks are unconfirmed for a while.
	c := parallelCluster(t, 2)
	c.must(c.service(frontend, 1, `"instances":4,"limits":{"host":1}`))
	r := c.ready(frontend)
	c.runAway(2, true, "a0", "a1", "a2", "a3")
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.runAway(5, true, "a0", "a1", "a2", "a3")
	c.agent(r[2].Agent).up, c.agent(r[3].Agent).up = true, true
	c.runAway(30, true, r[0].Agent, r[1].Agent)
	require.Equal(t, 1, c.countServing())
}

func TestDeploy_DoesNotWaitForASurplusTaskThatIsSlowToStop(t *testing.T) {
	for _, stop := range []string{`"stop":{"grace":"30m","drain":"0s"}`, `"stop":{"grace":"30m"}`} {
		c := newStorageCluster(t, 1)
		c.must(c.service(frontend, 7, `"instances":4`, publicPort, stop))
		slow := c.ready(frontend)[3].Id
		c.intercept = func(call Call) {
			if k, isKill := call.(Kill); !isKill || k.Task != slow {
				c.handle(call)
			}
		}
		c.submit(c.service(frontend, 7, `"instances":3,"env":{"V":"2"}`, publicPort, stop))
		c.run(900)
		require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	}
}

func TestStandIn_ThatAPreflightHoldsNamesKill(t *testing.T) {
	c := parallelCluster(t, 1)
	f := announcedAt("/old")
	a := &announcedCluster{routedCluster: &routedCluster{storageCluster: c}}
	c.submit(c.service(frontend, 10, `"instances":2`, f))
	a.announce(20)
	c.submit(HoldAgents{Hosts: []string{c.ready(frontend)[0].Host}})
	c.crash(c.ready(frontend)[0])
	withOtherSystems(c.cluster).fail("ZooKeeper is unavailable")
	c.submit(ScaleJob{Job: frontend, Instances: 1})
	c.run(60)
	rec := c.jobRecord(frontend)
	require.Contains(t, rec.Wait.Describe()+rec.Dependency.Describe(), "perigee kill "+c.ready(frontend)[0].Id)
	require.NotContains(t, rec.Wait.Describe()+rec.Dependency.Describe(), "perigee restart")
}
