package deployfailure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestToBlame_SparesHealthyTasksIfOthersWereNotPlaced(t *testing.T) {
	failed := &api.Deploy{State: api.DeployFailed}
	at := time.Unix(1000, 0)
	healthy := api.Task{ID: "healthy", State: "running", LaunchedAt: &at, ReadyAt: &at}
	pending := api.Task{ID: "pending", State: "pending"}
	require.Equal(t, []api.Task{healthy}, toBlame(failed, []api.Task{healthy}), "as after a canary's check")
	require.Empty(t, toBlame(failed, []api.Task{healthy, pending}))
	require.Empty(t, toBlame(&api.Deploy{State: api.DeployRollingBack, EndedBy: "ann"}, []api.Task{healthy}))
}
