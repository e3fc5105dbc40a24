package routing

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

// till is a service that must not run twice per instance and needs four of its five instances.
var till = strings.Replace(e2e.Service, "instances: 2", "instances: 5", 1) + `
spread: rack
availability: {min: 80%}
update: {stop_first: true}
`

// A rack is drained during a deploy. Users of the service behind HAProxy notice nothing, and a service
// that stops old instances first always keeps its minimum.
func TestDrain_RackDuringADeployLosesNoRequest(t *testing.T) {
	w := e2e.StartRacks(t)
	shopJob, tillJob := w.JobName("shop"), w.JobName("till")
	w.Must("deploy", w.JobFile("till", till))
	w.Must("deploy", w.JobFile("shop", e2e.Shop+"spread: rack\n"))
	users := w.StartLoad(w.Balance(shopJob))
	users.AwaitOnly("v1")

	// The manual step keeps the deploy from ending before the drain begins.
	halfway := strings.Replace(e2e.ShopVersion("{VERSION: v2}"), "update: {",
		"update: {strategy: canary, steps: [{instances: 2, manual: true}], ", 1)
	w.Must("deploy", "--detach", w.JobFile("shop", halfway+"spread: rack\n"))
	w.AwaitPhase(shopJob, 2, api.PhasePromotion, 1)
	w.Must("agent", "drain", "rack=r1", "--reason", "new switch", "--detach")
	w.Must("promote", shopJob)
	drained := w.CLI("agent", "drain", "rack=r1", "--reason", "new switch")
	require.Zero(t, drained.Code, drained.Stdout+drained.Stderr)
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		require.Contains(t, drained.Stderr, host+" is empty and can be switched off")
		left, err := w.Tasks(w.Ctx, client.TaskFilter{Host: host})
		require.NoError(t, err)
		require.Empty(t, left.Items)
	}
	w.AwaitDeployEnd(shopJob, 2, api.DeploySucceeded)
	users.AwaitOnly("v2")
	w.AwaitReady(tillJob, 5)
	require.GreaterOrEqual(t, len(w.Witness.ReportsOf("stop")), 2, "instances of the till have moved")
	require.Equal(t, 4, w.Witness.MinRunning(5))
	users.RequireNoErrors()
}
