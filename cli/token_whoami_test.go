package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestWhoami_ShowsTheGroupsOfAUserWithoutARole(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/whoami": api.Caller{Name: "ann", ID: "u-1", Claims: []api.CallerClaim{
		{Name: "groups", Values: []string{"/shop-devs", "/all"}}, {Name: "teams", Problem: "no such claim"},
	}}})
	code, out, errs := r.run("token", "whoami")
	require.Zero(t, code, errs)
	require.Equal(t, "ann\n  no role\ngroups: /shop-devs, /all\nteams: no such claim\n", out)
}
