package smoke

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// A PEX behind HAProxy receives requests all the time while a new version is rolled out. A version that
// fails its health check and one that crashes are rolled back. No request may be lost.
func TestDeploy_RollingLosesNoRequest(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.Shop))
	users := w.StartLoad(w.Balance(job))
	users.AwaitOnly("v1")

	out := w.Must("deploy", w.JobFile("shop", e2e.ShopVersion("{VERSION: v2}")))
	require.Contains(t, out, "Deploy 2 of "+job+" succeeded")
	users.AwaitOnly("v2")

	before := users.Count()
	unhealthy := w.CLI("deploy", w.JobFile("shop", e2e.ShopVersion("{VERSION: v3, BAD: health}")))
	require.Equal(t, 11, unhealthy.Code, unhealthy.Stdout+unhealthy.Stderr)
	require.Contains(t, unhealthy.Stdout+unhealthy.Stderr, "500", "why it was rolled back")
	crashed := w.CLI("deploy", w.JobFile("shop", e2e.ShopVersion("{VERSION: v4, BAD: crash}")))
	require.Equal(t, 11, crashed.Code, crashed.Stdout+crashed.Stderr)
	require.Contains(t, crashed.Stdout+crashed.Stderr, "there is no database", "the last words of what crashed")
	users.AwaitOnly("v2")
	require.Len(t, users.Since(before), 1, "versions that answered while bad ones were deployed")

	for n, state := range map[uint32]api.DeployState{
		2: api.DeploySucceeded, 3: api.DeployRolledBack, 4: api.DeployRolledBack,
	} {
		d, err := w.Deploy(w.Ctx, job, n)
		require.NoError(t, err)
		require.Equal(t, state, d.State, "deploy %d: %s", n, d.Reason)
	}
	w.AwaitReady(job, 4)
	users.RequireNoErrors()
}
