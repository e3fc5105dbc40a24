package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// shopDrain is the part of shop that tests replace.
const shopDrain = "drain: 15s"

// shop is the job file of a program that serves HTTP behind a load balancer. It is stopped only after the
// load balancer has had time to react: a change can wait for one reload and need another, and on a busy machine each
// takes 5 s.
const shop = `
job: JOB
kind: service
instances: 4
app: shop
env: {VERSION: v1}
resources: {cpus: 0.05, memory: 48MiB, disk: 32MiB}
ports: [http]
health:
  http: {port: http, path: /healthz, fail_at_once: [500]}
  interval: 500ms
  startup: 60s
restart: {min: 200ms, max: 1s}
stop: {` + shopDrain + `, grace: 5s}
update: {batch: 2, deadline: 3m, retries: 0}
`

// version returns shop with another version, which may be broken.
func version(env string) string { return strings.Replace(shop, "{VERSION: v1}", env, 1) }

// A PEX behind HAProxy receives requests all the time while a new version is rolled out. A version that
// fails its health check and one that crashes are rolled back. No request may be lost.
func TestDeploy_RollingLosesNoRequest(t *testing.T) {
	w := begin(t)
	job := w.job("shop")
	w.must("deploy", w.file("shop", shop))
	users := w.startLoad(w.balance(job))
	users.awaitOnly("v1")

	out := w.must("deploy", w.file("shop", version("{VERSION: v2}")))
	require.Contains(t, out, "Deploy 2 of "+job+" succeeded")
	users.awaitOnly("v2")

	before := users.count()
	unhealthy := w.cli("deploy", w.file("shop", version("{VERSION: v3, BAD: health}")))
	require.Equal(t, 11, unhealthy.code, unhealthy.out+unhealthy.errors)
	require.Contains(t, unhealthy.out+unhealthy.errors, "500", "why it was rolled back")
	crashed := w.cli("deploy", w.file("shop", version("{VERSION: v4, BAD: crash}")))
	require.Equal(t, 11, crashed.code, crashed.out+crashed.errors)
	require.Contains(t, crashed.out+crashed.errors, "there is no database", "the last words of what crashed")
	users.awaitOnly("v2")
	require.Len(t, users.since(before), 1, "versions that answered while bad ones were deployed")

	for n, state := range map[uint32]api.DeployState{
		2: api.DeploySucceeded, 3: api.DeployRolledBack, 4: api.DeployRolledBack,
	} {
		d, err := w.Deploy(w.ctx, job, n)
		require.NoError(t, err)
		require.Equal(t, state, d.State, "deploy %d: %s", n, d.Reason)
	}
	w.awaitReady(job, 4)
	users.requireNoErrors()
}

func badVersionIsRolledBack(w *world) {
	job := w.job("shop")
	quick := func(env string) string { return strings.Replace(version(env), shopDrain, "drain: 0s", 1) }
	w.must("deploy", w.file("shop", quick("{VERSION: v1}")))
	before, _ := w.liveTasks(job)
	crashed := w.cli("deploy", w.file("shop", quick("{VERSION: v2, BAD: crash}")))
	require.Equal(w, 11, crashed.code, crashed.out+crashed.errors)
	require.Contains(w, crashed.out+crashed.errors, "there is no database", "the last words of what crashed")
	w.awaitReady(job, 4)
	after, deploys := w.liveTasks(job)
	require.Equal(w, []uint32{1, 1, 1, 1}, deploys)
	require.Equal(w, before[2:], after[2:], "instances that had not moved are left alone")
}
