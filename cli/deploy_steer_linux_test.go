package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const allAtOnce = "{batch: 100%, deadline: 60s}"

// version returns service with a version and an update strategy.
func version(name, update string) string {
	return service + "env: {VERSION: " + name + "}\nupdate: " + update + "\n"
}

// awaitPhase waits until a deploy reaches a phase of a step.
func (w *world) awaitPhase(job string, number uint32, phase api.RolloutPhase, step int) {
	w.Helper()
	bubble.Eventually(w, fmt.Sprintf("deploy %d is at %s of step %d", number, phase, step), func() bool {
		r := w.deploy(job, number).Rollout
		return r != nil && r.Phase == phase && r.Step == step
	})
}

// awaitReady waits until a service has exactly n tasks and all are ready, and returns the deploy of each instance.
func (w *world) awaitReady(job string, n int) []uint32 {
	w.Helper()
	bubble.Eventually(w, fmt.Sprintf("%d instances are ready", n), func() bool {
		c := w.job(job).Tasks
		return c.Ready == n && c.Running == n && c.Pending+c.Starting+c.Stopping == 0
	})
	page, err := w.Tasks(w.Context(), client.TaskFilter{Job: job, State: "running"})
	require.NoError(w, err)
	deploys := make([]uint32, n)
	for _, t := range page.Items {
		deploys[*t.Instance] = t.Deploy
	}
	return deploys
}

// A deploy is paused, resumed and promoted by hand. The next one is canceled, which restores the
// previous state.
func TestDeploy_SteeredByHand(t *testing.T) { bubble.Run(t, testDeploy_SteeredByHand) }
func testDeploy_SteeredByHand(t *testing.T) {
	w := begin(t)
	job := "shop/test/shop"
	const byHand = "{strategy: canary, deadline: 60s, steps: [{instances: 1, manual: true}, {instances: 50%, " +
		"manual: true}]}"
	w.must("deploy", w.jobFile("shop", version("v1", allAtOnce)))
	w.must("deploy", "--detach", w.jobFile("shop", version("v2", byHand)))
	w.awaitPhase(job, 2, api.PhasePromotion, 1)
	busy := w.run("deploy", w.jobFile("shop", version("v3", byHand)))
	require.Equal(t, 5, busy.code, busy.stdout+busy.stderr)
	require.Contains(t, busy.stderr, "deploy 2", "which one is in progress")

	w.must("pause", job, "--deploy", "--reason", "lunch")
	require.Contains(t, w.must("deploy", "show", job, "2"), "lunch")
	paused := w.run("promote", job)
	require.Equal(t, 5, paused.code, paused.stderr)
	w.must("resume", job, "--deploy")
	w.must("promote", job)
	w.awaitPhase(job, 2, api.PhasePromotion, 2)
	require.Equal(t, []uint32{2, 2, 1, 1}, w.awaitReady(job, 4), "half of the instances have moved")
	w.must("promote", job, "--full")
	w.awaitDeployEnd(job, 2, api.DeploySucceeded)

	w.must("deploy", "--detach", w.jobFile("shop", version("v3", byHand)))
	w.awaitPhase(job, 3, api.PhasePromotion, 1)
	w.must("cancel", job, "--reason", "wrong branch")
	require.Contains(t, w.awaitDeployEnd(job, 3, api.DeployCancelled).Reason, "wrong branch")
	require.Equal(t, []uint32{2, 2, 2, 2}, w.awaitReady(job, 4))

	w.must("rollback", job, "--to", "1", "--yes")
	back := w.awaitDeployEnd(job, 4, api.DeploySucceeded)
	require.Equal(t, api.DeployOfRollback, back.Kind)
	require.EqualValues(t, 1, back.Of)
	require.Equal(t, w.deploy(job, 1).Digest, back.Digest)
	w.awaitReady(job, 4)
}

// Several jobs in one file are deployed together or not at all.
func TestDeploy_GroupIsAllOrNothing(t *testing.T) { bubble.Run(t, testDeploy_GroupIsAllOrNothing) }
func testDeploy_GroupIsAllOrNothing(t *testing.T) {
	w := begin(t)
	both := func(first, second string) string {
		return w.jobFile("front", version(first, allAtOnce)+"---\n"+strings.Replace(second, "JOB", "shop/test/back", 1))
	}
	w.must("deploy", both("v1", version("v1", allAtOnce)))
	undone := w.run("deploy", both("v2", oversized(version("v2", allAtOnce))))
	require.Equal(t, 11, undone.code, undone.stdout+undone.stderr)
	for _, name := range []string{"front", "back"} {
		job := "shop/test/" + name
		w.awaitReady(job, 4)
		j := w.job(job)
		require.Equal(t, map[string]string{"VERSION": "v1"}, j.Spec.Env, "%s has the spec of before", job)
		require.Equal(t, w.deploy(job, 1).Digest, w.deploy(job, j.Deploy).Digest)
	}
	require.Equal(t, api.DeploySucceeded, w.deploy("shop/test/front", 2).State,
		"the first went well, and was undone because of the second")
	require.Equal(t, api.DeployRolledBack, w.deploy("shop/test/back", 2).State)
	require.Contains(t, w.must("deploy-group", "list"), "rolled back")
}

// A deploy can resume a paused job; if it fails, the job stays paused. Otherwise, the deploy starts when
// the job is resumed, and is rolled back if it fails.
func TestDeploy_ToResume(t *testing.T) { bubble.Run(t, testDeploy_ToResume) }
func testDeploy_ToResume(t *testing.T) {
	w := begin(t)
	job := "shop/test/shop"
	w.must("deploy", w.jobFile("shop", version("v1", allAtOnce)))
	w.must("pause", job, "--reason", "an incident")
	w.awaitReady(job, 0)
	bad := w.run("deploy", "--resume", w.jobFile("shop", oversized(version("v2", allAtOnce))))
	require.Equal(t, 10, bad.code, bad.stdout+bad.stderr)
	w.awaitReady(job, 0)
	require.Equal(t, "paused", w.job(job).State)
	require.Contains(t, w.must("deploy", w.jobFile("shop", oversized(version("v3", allAtOnce)))),
		"starts when the job is resumed")
	w.must("resume", job)
	w.awaitDeployEnd(job, 3, api.DeployRolledBack)
	w.awaitReady(job, 4)
	w.must("pause", job)
	w.must("deploy", "--resume", w.jobFile("shop", version("v4", allAtOnce)))
	w.awaitReady(job, 4)
	require.False(t, w.job(job).Paused)
}

// The exit status of plan distinguishes no changes, changes and invalid files.
func TestPlan_ExitStatus(t *testing.T) { bubble.Run(t, testPlan_ExitStatus) }
func testPlan_ExitStatus(t *testing.T) {
	w := begin(t)
	job := "shop/test/shop"
	created := w.run("plan", w.jobFile("shop", version("v1", allAtOnce)))
	require.Equal(t, 7, created.code, created.stdout+created.stderr)
	require.Equal(t, 4, w.run("status", job).code, "a plan creates nothing")
	w.must("deploy", w.jobFile("shop", version("v1", allAtOnce)))
	w.must("plan", w.jobFile("shop", version("v1", allAtOnce)))
	changes := w.run("plan", w.jobFile("shop", version("v2", "{batch: 1}")))
	require.Equal(t, 7, changes.code, changes.stdout+changes.stderr)
	require.Contains(t, changes.stdout, "env.VERSION")
	require.Contains(t, changes.stdout, "v2")
	invalid := w.run("plan", w.jobFile("shop", version("v2", "{batch: 0}")))
	require.Equal(t, 3, invalid.code, invalid.stdout+invalid.stderr)
	require.EqualValues(t, 1, w.job(job).Deploy, "a plan deploys nothing")
}
