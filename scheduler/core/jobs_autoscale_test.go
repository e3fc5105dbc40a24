package core

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

const worker = "mail/prod/worker"

// autoscaledCluster has the service worker, whose instances need one CPU each.
type autoscaledCluster struct{ *cluster }

func newAutoscaledCluster(t *testing.T, fields ...string) autoscaledCluster {
	t.Parallel()
	c := autoscaledCluster{newCluster(t, 4)}
	c.core.cfg.PrometheusTeams = []string{"mail"}
	c.deployWorker(fields...)
	return c
}

func between(low, high int) string {
	return fmt.Sprintf(`"autoscale":{"min":%d,"max":%d,"query":{"promql":"depth","per_instance":1}}`, low, high)
}

func (c autoscaledCluster) deployWorker(fields ...string) {
	c.submit(c.service(worker, 1, fields...))
	c.pass(minute)
}

func (c autoscaledCluster) demand(n int) {
	j := c.jobRecord(worker)
	c.submit(Autoscale{Job: worker, Revision: j.Revision, From: int(j.Instances), To: n, Reason: "the arithmetic"})
	c.pass(minute)
}

func (c autoscaledCluster) requireInstances(t *testing.T, n int) {
	t.Helper()
	require.EqualValues(t, n, c.jobRecord(worker).Instances)
	require.Len(t, c.ready(worker), n)
}

func TestAutoscale_KeepsItsCountThroughDeploysAndRollbacks(t *testing.T) {
	c := newAutoscaledCluster(t, between(0, 8))
	c.requireInstances(t, 1)
	revision := c.jobRecord(worker).Revision
	c.demand(5)
	require.Equal(t, revision, c.jobRecord(worker).Revision, "a deploy with If-Match must not fail")
	require.Equal(t, "from 1 to 5 instances: the arithmetic", c.jobRecord(worker).Autoscaling.Decision)

	c.deployWorker(between(0, 8), `"command":"v2"`)
	c.requireInstances(t, 5)
	c.submit(RollBack{Job: worker})
	c.pass(minute)
	c.requireInstances(t, 5)

	c.deployWorker(between(0, 8), `"command":"v3","update":{"strategy":"canary","steps":[{"instances":1,"manual":true}]}`)
	c.demand(7)
	c.requireInstances(t, 7)
	c.submit(RollBack{Job: worker})
	c.pass(minute)
	c.requireInstances(t, 7)

	c.deployWorker(between(2, 3))
	c.requireInstances(t, 3)
	c.demand(0)
	c.requireInstances(t, 2)
}

func TestAutoscale_ADeployWithoutInstancesWarns(t *testing.T) {
	c := newAutoscaledCluster(t, between(0, 8))
	c.demand(0)
	require.NotContains(t, c.out.String(), "is scaled to 0")
	c.deployWorker(between(0, 8), `"command":"v2"`)
	require.Contains(t, c.out.String(), "is scaled to 0, so its deploy succeeds at once")
	c.requireInstances(t, 0)
}

func TestAutoscale_AGroupsRollbackKeepsTheCount(t *testing.T) {
	c := newAutoscaledCluster(t, between(1, 8))
	unplaceable := c.service("mail/prod/other", 1, `"constraints":["rack = none"],"update":{"deadline":"5m"}`)
	c.submit(PutGroup{Jobs: []*admit.Job{c.service(worker, 1, between(1, 8), `"command":"v2"`).Job, unplaceable.Job}})
	c.pass(minute)
	c.demand(4)
	c.pass(10 * minute)
	require.EqualValues(t, 3, c.jobRecord(worker).Deploy, "the group is rolled back")
	c.requireInstances(t, 4)
}

func TestAutoscale_ASpecWithoutItLeavesEnoughInstances(t *testing.T) {
	c := newAutoscaledCluster(t, `"instances":3`)
	for demand, want := range map[int]int{0: 3, 6: 6} {
		c.deployWorker(`"instances":3`)
		c.deployWorker(between(0, 8), `"command":"v2"`)
		c.requireInstances(t, 3)
		c.demand(demand)
		c.submit(RollBack{Job: worker})
		c.pass(minute)
		c.requireInstances(t, want)
		require.Nil(t, c.jobRecord(worker).Autoscaling)
	}
}

func TestAutoscale_AManualScaleWinsForATime(t *testing.T) {
	c := newAutoscaledCluster(t, between(1, 4))
	c.submit(ScaleJob{Job: worker, Instances: 6})
	require.Contains(t, c.out.String(), "this overrides autoscaling for 1h")
	c.demand(2)
	c.deployWorker(between(1, 4), `"command":"v2"`)
	c.pass(api.DefaultManualScale.Milliseconds() - 3*minute)
	c.requireInstances(t, 6)
	c.pass(2 * minute)
	c.requireInstances(t, 4)

	c.submit(ScaleJob{Job: worker, Instances: 3})
	c.submit(ResumeAutoscaling{Job: worker})
	c.pass(minute)
	c.requireInstances(t, 3)
	c.demand(2)
	c.requireInstances(t, 2)
}

func TestAutoscale_IgnoresADecisionThatAUserHasOvertaken(t *testing.T) {
	c := newAutoscaledCluster(t, between(1, 4))
	decision := Autoscale{Job: worker, Revision: c.jobRecord(worker).Revision, From: 1, To: 4}
	c.deployWorker(between(1, 5))
	c.submit(decision)
	c.requireInstances(t, 1)
}

func TestAutoscale_TakesWhatTheQuotaAllows(t *testing.T) {
	c := newAutoscaledCluster(t, between(1, 8))
	c.do("quota mail production=5")
	c.demand(8)
	c.demand(8)
	c.requireInstances(t, 5)
	state := c.jobRecord(worker).Autoscaling
	require.EqualValues(t, api.AutoscaleLimitQuota, state.Limit)
	require.Contains(t, state.LimitMessage, "5 of 8 instances are admitted: the quota of team mail in production")

	c.submit(c.service(worker, 1, between(6, 8)))
	require.EqualValues(t, 1, c.jobRecord(worker).LastDeploy, "the new minimum exceeds the quota")
}

func TestAutoscale_ScalingUpDoesNotFailABake(t *testing.T) {
	c := newAutoscaledCluster(t, between(2, 8))
	c.deployWorker(between(2, 8), `"command":"v2","update":{"strategy":"canary",
"steps":[{"instances":"50%","bake":"5m","checks":{"healthy":true}}]}`)
	c.demand(6)
	c.pass(10 * minute)
	require.EqualValues(t, 2, c.jobRecord(worker).Stable)
	c.requireInstances(t, 6)
}

func TestAutoscale_NeedsItsSignals(t *testing.T) {
	c := newAutoscaledCluster(t, `"instances":1`)
	rejects := func(job, autoscale, reason string) {
		t.Helper()
		c.submit(c.service(job, 1, autoscale))
		require.Contains(t, c.out.String(), reason)
	}
	rejects("shop/prod/web", between(1, 2), "team shop may not query Prometheus")
	rejects(worker, between(1, 10_001), "this scheduler allows up to 10000")
	c.core.cfg.PrometheusTeams, c.core.cfg.NoUsage = nil, true
	rejects(worker, between(1, 2), "no Prometheus is configured")
	rejects(worker, `"autoscale":{"max":2,"cpu":"50%"}`, "an operator must set mesos.usage_interval")
	require.Nil(t, c.jobRecord(worker).Autoscaling)
}
