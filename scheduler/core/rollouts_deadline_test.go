package core

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// withCanary returns the fields of a service with two instances, and a step for one of them.
func withCanary(step string) string {
	return `"instances":2,"update":{"strategy":"canary","steps":[{"instances":1,` + step + `}]}`
}

// upgradeRollout gives a new leader the rollout as 7f30900c would have written it.
func (c *storageCluster) upgradeRollout(edit func(*record.Rollout)) {
	rec := proto.CloneOf(c.records[record.RolloutKey(frontend)].(*record.Rollout))
	rec.Reached, rec.Stopwatch = 0, nil
	edit(rec)
	migrate.Record(rec)
	c.records[record.RolloutKey(frontend)] = rec
	c.records[record.KeyLeader] = &record.Leader{}
	c.migrate()
	c.failOver()
}

func TestPause_ACanaryThatCrashesMeanwhileFailsItsChecks(t *testing.T) {
	for name, checks := range map[string]string{"failures": `{"failures":0}`, "healthy": `{"healthy":true}`} {
		t.Run(name, func(t *testing.T) {
			fields := withCanary(`"bake":"2m","checks":` + checks)
			c := parallelCluster(t, 1)
			c.must(c.service(frontend, 1, fields))
			c.must(c.service(frontend, 2, fields))
			c.submit(SteerDeploy{Job: frontend, Action: SteerPause})
			c.crash(c.ready(frontend)[0])
			require.Equal(t, []uint32{2, 1}, c.servedDeploys(frontend), "it has recovered, and the deploy waits")
			c.submit(SteerDeploy{Job: frontend, Action: SteerResume})
			c.run(30)
			require.Equal(t, deployRolledBack, c.latestOf(frontend).State)
		})
	}
}

func TestDeadline_RunsInAMassOutageIfNoAgentCouldRunTheVersion(t *testing.T) {
	c, _ := newPartitioned(t, allRacks[1:], onEachHost)
	require.NotNil(t, c.core.cluster.Outage)
	c.submit(c.service(frontend, 2, onEachHost, fitsNoAgent, `"update":{"deadline":"15s"}`))
	c.run(20)
	require.Contains(t, c.latestOf(frontend).Reason, "no instance became ready within 15s")
}

func TestDeadline_RunsOnceAMassOutageHasSettled(t *testing.T) {
	const big = "shop/prod/big"
	c, _ := newPartitioned(t, allRacks[1:], onEachHost)
	c.must(c.service("shop/prod/other", 10, `"instances":2`))
	c.submit(c.service(big, 10, `"update":{"deadline":"1m"}`))
	c.idle(20)
	require.Equal(t, deployInProgress, c.latestOf(big).State)
	c.idle(15)
	require.NotNil(t, c.core.cluster.Outage)
	require.Equal(t, deployFailed, c.latestOf(big).State)
}

func TestDeadline_LeavesAGateItsTimeAfterARelapse(t *testing.T) {
	c := parallelCluster(t, 1)
	fields := withCanary(`"bake":"2m","checks":{"gate":{"url":"https://gate.example.com","deadline":"1m"}}`)
	c.must(c.service(frontend, 1, fields))
	c.must(c.service(frontend, 2, fields))
	r := c.core.jobByKey[frontend].rollout
	c.runUntil(func() bool { return r.rec.Phase == phaseGate })
	c.crash(c.ready(frontend)[0])
	c.runUntil(func() bool { return r.rec.Phase != phaseBaking })
	c.run(30)
	c.play(GateResponse{Job: frontend, Deploy: 2, Decision: api.GateWait})
	require.Equal(t, "it says to wait", r.rec.GateResponse)
	c.play(GateResponse{Job: frontend, Deploy: 2, Decision: api.GateGo})
	c.run(60)
	require.Equal(t, deploySucceeded, c.latestOf(frontend).State)
}

func TestDeadline_StartsOverEachTimeAStepAwaitsItsPromotion(t *testing.T) {
	c := parallelCluster(t, 1)
	const fields = `"update":{"deadline":"2m","strategy":"canary","steps":[{"instances":1,"bake":"3m","manual":true}]}`
	c.deployChecked(1, 2, fields)
	c.deployChecked(2, 2, fields)
	r := c.core.jobByKey[frontend].rollout
	for range 4 {
		c.runUntil(func() bool { return r.rec.Phase == phasePromotion })
		c.reportReady(2, false, 0)
		c.run(40)
		c.reportReady(2, true, 0)
	}
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
}

func TestDeadline_IncludesTheBakeOfTheLastRelease(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(frontend, 1, withCanary(`"bake":"1h"`)))
	c.must(c.service(frontend, 2, withCanary(`"bake":"1h"`)))
	c.upgradeRollout(func(*record.Rollout) {})
	c.idle(20)
	c.crash(c.ready(frontend)[0])
	require.Equal(t, deployInProgress, c.latestOf(frontend).State)
}
