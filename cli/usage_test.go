package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestUsage_OfAnUnknownTeamOrJobIsAnError(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/usage/totals": api.UsageTotals{},
		"GET /v1/quotas/web": api.Quota{Team: "web"}})
	for _, command := range [][]string{{"usage"}, {"usage", "--csv"}} {
		code, out, errs := r.run(append(command, "--team", "wbe")...)
		require.NotZero(t, code)
		require.Empty(t, out)
		require.Contains(t, errs, "wbe")
		code, _, errs = r.run(append(command, "--team", "web")...)
		require.Zero(t, code, errs)
		code, _, _ = r.run(append(command, "web/prod/nope")...)
		require.Equal(t, exit.NotFound, code)
		code, _, errs = r.run(append(command, "web/prod/*")...)
		require.Zero(t, code, errs)
	}
}

func TestWasted_OfAnUnknownTeamOrJobFails(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/usage/totals": api.UsageTotals{},
		"GET /v1/usage/waste": api.WasteReport{}, "GET /v1/quotas/web": api.Quota{Team: "web"}})
	for filter, want := range map[string]int{
		"--team=wbe": exit.NotFound, "web/prod/nope": exit.NotFound, "--team=web": 0,
	} {
		code, out, errs := r.run("top", "--wasted", "-o", "json", filter)
		require.Equal(t, want, code, "%s: %s", filter, errs)
		require.Equal(t, want == 0, strings.Contains(out, `"items"`), filter)
	}
}

func TestUsage_FromTheZeroTime(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/usage/totals": api.UsageTotals{}})
	code, _, errs := r.run("usage", "--from", "0001-01-01T00:00:00Z")
	require.Zero(t, code, errs)
	require.Equal(t, []string{"GET /v1/usage/totals?from=1970-01-01T00%3A00%3A00Z"}, r.requests)
}
