package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestDeploy_WaitsForALostAgent(t *testing.T) {
	c := parallelCluster(t, 3)
	const fields = `"update":{"deadline":"30s"},"spread":"rack"`
	c.must(c.versionOf(1, fields))
	rack := c.agent(c.ready(database)[2].Agent).rack
	c.cutOff(rack, true)
	c.must(c.versionOf(2, fields))
	c.run(99) // just short of another deadline
	require.Equal(t, deployInProgress, c.latestOf(database).State)
	c.cutOff(rack, false)
	c.run(60)
	require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(database))
}

// ignoreKills lets stopping tasks take all of their grace period.
func (c *storageCluster) ignoreKills() {
	c.intercept = func(call Call) {
		if _, isKill := call.(Kill); !isKill {
			c.handle(call)
		}
	}
}

func TestDeploy_WaitsForAGracePeriodButNoLonger(t *testing.T) {
	c := parallelCluster(t, 1)
	const fields = `"update":{"deadline":"30s","stop_first":true},"stop":{"grace":"2m"}`
	c.must(c.service(frontend, 1, fields))
	c.ignoreKills()
	c.must(c.service(frontend, 2, fields))
	c.run(100)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
	c.run(40)
	require.Equal(t, deployInProgress, c.latestOf(frontend).State, "the stopwatch has stood during the grace period")
	c.run(30)
	require.Equal(t, deployRollingBack, c.latestOf(frontend).State)
}

func TestDeploy_AStoppingTaskDelaysOnlyItsFirstReplacement(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1))
	c.ignoreKills()
	c.must(c.service(frontend, 2))
	c.crash(c.ready(frontend)[0])
	require.Equal(t, []uint32{2}, c.servedDeploys(frontend))
	c.must(KillTask{Task: c.ready(frontend)[0].Id})
	require.Empty(t, c.ready(frontend), "a kill does not run a lone consumer twice")
}

func TestDeploy_ToleratesNoVersionThatNeverServes(t *testing.T) {
	t.Parallel()
	for update, reason := range map[string]string{
		`"strategy":"canary","failures":1,"steps":[{"instances":1,"bake":"5s"}]`: "step 1: no canary is ready",
		`"failures":"100%"`: "no instance of the new version is ready",
	} {
		c := newStorageCluster(t, 1)
		c.must(c.service(frontend, 1, `"instances":3`))
		c.failDeploys(2)
		c.must(c.service(frontend, 2, `"instances":3,"update":{"retries":0,`+update+`}`))
		require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
		require.Contains(t, c.latestOf(frontend).Reason, reason)
	}
}

func TestDeploy_ABrokenInstanceBecomesTheOnlyCanary(t *testing.T) {
	c := parallelCluster(t, 1)
	const update = `"update":{"stop_first":true,"strategy":"canary","steps":[{"instances":1,"manual":true}]}`
	c.deployChecked(1, 3, update)
	c.reportReady(1, false, 1, 2)
	c.run(60)
	c.deployChecked(2, 3, update)
	c.failOver()
	c.run(60)
	c.reportReady(2, true)
	require.Equal(t, []uint32{1, 2}, c.endpoints())
	require.Equal(t, phasePromotion, c.core.jobByKey[frontend].rollout.rec.Phase)
}

func TestDeploy_LeavesAStopFirstVersionOneInstanceAtATime(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{
		`"update":{"batch":"100%"}`, `"update":{"strategy":"blue-green"}`, `"availability":{"min":"100%"}`,
	} {
		c := newStorageCluster(t, 1)
		c.must(c.service(frontend, 1, `"instances":3`))
		c.must(c.service(frontend, 1, `"instances":3,"update":{"stop_first":true}`)) // in place
		c.seen = func(Ready) {
			require.LessOrEqual(t, c.core.jobByKey[frontend].live, 3, fields)
			require.GreaterOrEqual(t, len(c.ready(frontend)), 2, fields)
		}
		c.submit(c.service(frontend, 2, `"instances":3`, fields))
		c.run(60)
		require.Equal(t, []uint32{3, 3, 3}, c.servedDeploys(frontend), fields)
	}
}

func TestDeploy_NamesAnInstanceThatWasAlreadyMissing(t *testing.T) {
	c := parallelCluster(t, 1)
	const fields = `"limits":{"host":1},"update":{"deadline":"15s"}`
	const note = "1 of 2 instances are not ready, regardless of this change: instance 1 is pending"
	c.must(c.service(frontend, 1, fields, `"instances":2`))
	missing := c.ready(frontend)[1]
	c.must(HoldAgents{Hosts: []string{missing.Host}})
	c.must(KillTask{Task: missing.Id})
	c.expireTasks()

	c.submit(c.service(frontend, 1, fields, `"instances":2`))
	require.Equal(t, deploySucceeded, c.jobRecord(frontend).Scaling.State)
	require.Equal(t, note, c.jobRecord(frontend).Scaling.Reason)
	c.submit(c.service(frontend, 1, fields, `"instances":2,"owners":["ann"]`))
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
	require.Contains(t, c.latestOf(frontend).Reason, note)

	for range 2 {
		c.must(c.service(frontend, 1, fields, `"instances":3,"owners":["ann"]`))
		require.Equal(t, deployFailed, c.jobRecord(frontend).Scaling.State, "the third has never been ready")
	}
}

const manualCanary = `"instances":3,"spread":"rack",
	"update":{"deadline":"30s","batch":1,"strategy":"canary","steps":[{"instances":1,"manual":true}]}`

func TestDeploy_AScaleToZeroProvesNothing(t *testing.T) {
	c := parallelCluster(t, 3)
	c.must(c.service(frontend, 1, manualCanary))
	c.must(c.service(frontend, 2, manualCanary))
	c.must(ScaleJob{Job: frontend})
	require.Equal(t, deployFailed, c.latestOf(frontend).State)
	c.must(ScaleJob{Job: frontend, Instances: 3})
	require.Equal(t, []uint32{2, 1, 1}, c.servedDeploys(frontend))
}

func TestDeploy_ALostAgentHoldsUpOnlyWhatNeedsIt(t *testing.T) {
	c := parallelCluster(t, 3)
	const never = `"unreachable":{"never":true}`
	c.must(c.service(frontend, 1, manualCanary, never))
	c.cutOff(c.agent(c.ready(frontend)[2].Agent).rack, true)
	c.must(c.service(frontend, 2, manualCanary, never))
	c.must(RollBack{Job: frontend})
	require.Equal(t, []uint32{1, 1}, c.servedDeploys(frontend))
	require.Contains(t, c.latestOf(frontend).Reason,
		"are back on deploy 1, with exceptions: instance 2 is away")

	c.must(c.service(frontend, 17, manualCanary, never)) // it fits on no agent
	c.run(20)
	require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
}

func (c *storageCluster) reportProxy(task string, p api.Process) {
	p.Name, p.Message = "proxy", "no certificate"
	report := &api.Report{Phase: api.PhaseRun, Processes: []api.Process{p}}
	c.play(Update{Task: task, State: MesosRunning, Source: SourceExecutor, Report: report})
}

// crashNewProxies lets each proxy of deploy 2 crash soon after its server is ready, and then every period seconds.
func (c *storageCluster) crashNewProxies(period int64) {
	const seconds, firstCrash = 100, 4
	for range seconds {
		c.run(1)
		for _, s := range c.core.jobByKey[frontend].slots {
			t := s.onVersion(2)
			if t == nil || t.rec.RunningAt == 0 {
				continue
			}
			if age := (c.core.now-t.rec.RunningAt)/1000 - firstCrash; age >= 0 && age%period == 0 {
				c.reportProxy(t.rec.Id, api.Process{State: api.ProcessRestarting, Failures: int(age/period) + 1})
			}
		}
	}
}

func TestDeploy_NoExcuseProvesABrokenSidecar(t *testing.T) {
	t.Parallel()
	for name, e := range map[string]struct {
		fields string
		period int64
		old    api.Process // of instance 0
	}{
		"tolerated":     {fields: `"instances":3,"update":{"failures":1}`, period: 5},
		"all tolerated": {fields: `"instances":3,"update":{"stop_first":true,"failures":"100%"}`, period: 5},
		"slow backoff":  {fields: `"update":{"stop_first":true,"deadline":"1m"}`, period: 25},
		"one excused":   {`"instances":3`, 5, api.Process{State: api.ProcessRestarting, Failures: 5}},
		"old executor":  {`"instances":2`, 5, api.Process{State: api.ProcessRunning, Restarts: 3, ExitCode: new(1)}},
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			const proxy = `"sidecars":[{"name":"proxy","command":"./proxy"}]`
			c.must(c.service(frontend, 1, proxy, e.fields))
			c.reportProxy(c.ready(frontend)[0].Id, e.old)
			c.submit(c.service(frontend, 2, proxy, e.fields))
			c.crashNewProxies(e.period)
			require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
		})
	}
}

func TestDeploy_ResumesOnlyTheNewVersion(t *testing.T) {
	c := parallelCluster(t, 3)
	c.must(c.service(frontend, 1, manualCanary))
	c.must(PauseJob{Job: frontend})
	next := c.service(frontend, 2, manualCanary)
	next.Resume = true
	c.must(next)
	require.Equal(t, []uint32{2, 2, 2}, c.servedDeploys(frontend))
}

func TestDeploy_KeepsAFinishedBakeThroughAPause(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	launches := 0
	c.fails = func(uint32) bool {
		launches++
		return launches == 1
	}
	c.submit(c.file(2, `"env":{"V":"2"}`,
		`"update":{"strategy":"canary","steps":[{"instances":1,"bake":"2h","manual":true}]}`))
	c.pass(122 * minute)
	c.submit(SteerDeploy{Job: scaledJob, Action: SteerPause})
	c.submit(SteerDeploy{Job: scaledJob, Action: SteerResume})
	c.pass(minute)
	require.Equal(t, phasePromotion, c.core.jobByKey[scaledJob].rollout.rec.Phase)
}

func TestDeploy_KeepsAFinishedBakeOfARestartedCanaryThroughAPause(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.submit(c.file(2, `"env":{"V":"2"}`,
		`"update":{"strategy":"canary","steps":[{"instances":1,"bake":"2h","manual":true}]}`))
	c.pass(minute)
	c.submit(RestartInstance{Job: scaledJob, Instance: 0})
	c.pass(130 * minute)
	j := c.core.jobByKey[scaledJob]
	require.Equal(t, phasePromotion, j.rollout.rec.Phase)
	c.submit(SteerDeploy{Job: scaledJob, Action: SteerPause})
	c.submit(SteerDeploy{Job: scaledJob, Action: SteerResume})
	c.pass(minute)
	require.Equal(t, phasePromotion, j.rollout.rec.Phase)
}

func TestDeploy_NamesEachToleratedInstance(t *testing.T) {
	t.Parallel()
	c := newScalingCluster(t)
	c.submit(c.file(3))
	c.pass(minute)
	launches := 0
	c.fails = func(uint32) bool {
		launches++
		return launches <= 2
	}
	c.submit(c.file(3, `"env":{"V":"2"}`, `"update":{"batch":[1],"failures":2,"retries":0}`))
	c.pass(minute)
	require.Equal(t, deploySucceeded, c.latest().State)
	require.Contains(t, c.latest().Reason, "instance 0 keeps failing")
	require.Contains(t, c.latest().Reason, "instance 1 keeps failing")
}
