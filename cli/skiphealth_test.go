package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestSkipHealth_SaysThatChecksOfSidecarsStillApply(t *testing.T) {
	t.Parallel()
	const job = "web/devel/shop"
	for want, check := range map[string]*api.Health{
		"": nil, "warning: the health checks of sidecars still apply\n": {},
	} {
		code, _, errs := newFakeAPI(t, map[string]any{
			"POST /v1/jobs/" + job + "/skip-health": struct{}{},
			"GET /v1/jobs/" + job:                   api.Job{Spec: &api.Spec{Sidecars: []api.Sidecar{{Name: "proxy", Health: check}}}},
		}).run("skip-health", job, "--for", "30m")
		require.Zero(t, code, errs)
		require.Equal(t, want, errs)
	}
}
