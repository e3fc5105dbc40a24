package httpapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// awaitLastingWait returns the only problem of a job, which must take a minute to appear.
func (w *world) awaitLastingWait(job string) api.Attention {
	w.Helper()
	bubble.Advance(50 * time.Second)
	require.Empty(w, w.attention(job))
	bubble.Advance(15 * time.Second)
	all := w.attention(job)
	require.Len(w, all, 1)
	return all[0]
}

func beginWithShop(t *testing.T, fields string) *world {
	w := begin(t)
	w.deploy(shop, site(fields))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	return w
}

func TestAttention_RestartWaitsForASecret(t *testing.T) {
	bubble.Run(t, testAttention_RestartWaitsForASecret)
}
func testAttention_RestartWaitsForASecret(t *testing.T) {
	w := beginWithShop(t, "")
	w.mesos.setStuck(true)
	_, err := w.RestartInstance(ctx, shop, 1, "", client.WriteOptions{})
	require.NoError(t, err)
	update := w.mesos.update(w.awaitStarting(shop, 1)[0].ID, core.MesosStarting, &api.Report{Phase: api.PhaseFetch})
	update.UUID, update.Message = []byte("waits"), api.CredentialWaitPrefix+"secrets: web/database was removed"
	w.deliver(update)
	require.Contains(t, w.awaitLastingWait(shop).Diagnosis.Cause, "web/database was removed")
	bubble.Advance(5 * time.Minute)
	require.Len(t, w.attention(shop), 1, "one wait is one problem")
}

func TestAttention_RestartWaitsForItsReplacement(t *testing.T) {
	bubble.Run(t, testAttention_RestartWaitsForItsReplacement)
}
func testAttention_RestartWaitsForItsReplacement(t *testing.T) {
	w := beginWithShop(t, `"update":{"deadline":"2m"}`)
	w.mesos.setStuck(true)
	_, err := w.RestartInstance(ctx, shop, 1, "", client.WriteOptions{})
	require.NoError(t, err)
	problem := w.awaitLastingWait(shop)
	require.Equal(t, api.AttentionChangeWaiting, problem.Reason)
	require.Equal(t, "instance 1 keeps its old task, since its replacement is starting", problem.Message)
	require.Contains(t, w.mustCLI("", "explain", shop), problem.Message)
	w.mesos.setStuck(false)
	bubble.Advance(5 * time.Second)
	require.Empty(t, w.attention(shop))
}

func TestAttention_DeployWaitsForAStop(t *testing.T) {
	bubble.Run(t, testAttention_DeployWaitsForAStop)
}
func testAttention_DeployWaitsForAStop(t *testing.T) {
	w := beginWithShop(t, "")
	bubble.Advance(time.Hour)
	w.deploy(shop, site(`"update":{"stop_first":true},"constraints":["rack = typo"]`))
	problem := w.awaitLastingWait(shop)
	require.Equal(t, api.AttentionChangeWaiting, problem.Reason)
	require.Regexp(t, "^instance 0 keeps its old task: .*rack = typo", problem.Message)
}

func TestAttention_SurplusTaskStandsIn(t *testing.T) {
	bubble.Run(t, testAttention_SurplusTaskStandsIn)
}
func testAttention_SurplusTaskStandsIn(t *testing.T) {
	w := beginWithShop(t, "")
	w.mesos.setStuck(true)
	endpoints, err := w.Endpoints(ctx, shop)
	require.NoError(t, err)
	w.end(endpoints.Endpoints[0].Task, 1)
	_, err = w.ScaleJob(ctx, shop, 1, client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(70 * time.Second)
	all := w.attention(shop)
	require.Len(t, all, 2)
	require.Equal(t, api.AttentionInstancesMissing, all[0].Reason)
	require.Contains(t, all[1].Message, "surplus instance 1 keeps running")
	job := read[api.Job](w, "/v1/jobs/"+shop)
	require.Zero(t, job.Tasks.Ready, "the one instance that it should have is not ready")
	require.Equal(t, api.HealthDegraded, job.Health, "but it is not down")
}

func TestAttention_SlowStartIsNoWait(t *testing.T) { bubble.Run(t, testAttention_SlowStartIsNoWait) }
func testAttention_SlowStartIsNoWait(t *testing.T) {
	const slow = `"instances":3,"ready":{"after":"100s"},"update":{"deadline":"10m"}`
	w := begin(t)
	w.deploy(shop, site(slow))
	bubble.Advance(2 * time.Minute)
	w.deploy(shop, site(slow+`,"command":"./new"`))
	for range 10 {
		bubble.Advance(40 * time.Second)
		require.Empty(t, w.attention(shop))
	}
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
}

func TestAttention_TaskWaitsForItsServerSet(t *testing.T) {
	bubble.Run(t, testAttention_TaskWaitsForItsServerSet)
}
func testAttention_TaskWaitsForItsServerSet(t *testing.T) {
	w := beginWithShop(t, "")
	w.deploy(shop, site(`"command":"./new","announce":{"serverset":"zk://zk1/web/shop"}`))
	problem := w.awaitLastingWait(shop)
	require.Equal(t, api.AttentionDependencyFailing, problem.Reason)
	require.Equal(t, "instance 0 is healthy, but is waiting to be announced in ZooKeeper", problem.Message)
	require.Contains(t, problem.Diagnosis.NextStep, "ServerSet's path")
}

func TestDeploy_DoesNotSayThatItWaitsForAnExcusedInstance(t *testing.T) {
	bubble.Run(t, testDeploy_DoesNotSayThatItWaitsForAnExcusedInstance)
}
func testDeploy_DoesNotSayThatItWaitsForAnExcusedInstance(t *testing.T) {
	w := beginWithShop(t, `"instances":1`)
	w.mesos.setStuck(true)
	w.end(w.instance(shop).ID, 1)
	w.deploy(shop, site(`"instances":2,"metrics":{"port":"http"}`))
	bubble.Advance(5 * time.Second)
	require.Regexp(t, "^instance 1 is ", read[api.Job](w, "/v1/jobs/"+shop).LatestDeploy.Rollout.Waits)
}
