package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestOverrides_AreNamed(t *testing.T) { bubble.Run(t, testOverrides_AreNamed) }
func testOverrides_AreNamed(t *testing.T) {
	const text = `{"job":"` + shop + `","kind":"service","instances":2,"health":{"command":"true"},` + work + `}`
	w, ctx := begin(t), t.Context()
	spec, err := api.DecodeSpec([]byte(text))
	require.NoError(t, err)
	deploy := func(warning string) *api.WrittenDeploy {
		plan, err := w.Plan(ctx, &api.DeployRequest{Spec: spec})
		require.NoError(t, err)
		require.Contains(t, strings.Join(plan.Warnings, "\n"), warning)
		d, err := w.StartDeploy(ctx, &api.DeployRequest{Spec: spec}, client.WriteOptions{})
		require.NoError(t, err)
		require.Contains(t, strings.Join(d.Warnings, "\n"), warning)
		return d
	}
	w.put(shop, text)
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	_, err = w.ScaleJobFor(ctx, shop, 0, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.SkipHealth(ctx, shop, time.Hour, client.WriteOptions{})
	require.NoError(t, err)

	require.False(t, deploy("overrides the spec until "+until+": `perigee scale "+shop+" 2` ends it").Changed)
	spec.Command = "./new"
	require.True(t, deploy("health checks are skipped until "+until).HealthSkipped)
}
