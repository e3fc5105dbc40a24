package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

func TestImage_HealthcheckAndPort(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	const program, checked = `,"command":["/app"]`, `,"command":["/app"],"health":{"image":true,"failures":5}`
	bare, _ := r.Push("bare:1", registrytest.Image{})
	p := w.do("PUT", "/v1/jobs/"+shop, inImage(bare, checked)).problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Errors[0].Message, "has no HEALTHCHECK")

	image, _ := r.Push("site:1", registrytest.Image{Healthcheck: []string{"CMD", "/probe"}, Env: []string{"PORT=3000"}})
	warnings := func(rest string) string { return strings.Join(w.plan(shop, inImage(image, rest)).Warnings, "\n") }
	require.Contains(t, warnings(program), "health: {image: true}")
	require.NotContains(t, warnings(checked), "HEALTHCHECK")
	require.Contains(t, warnings(program+`,"ports":{"admin":9000}`), "PORT=3000")
	require.NotContains(t, warnings(program+`,"ports":{"admin":9000,"http":3000}`), "PORT=3000")

	require.True(t, w.put(shop, inImage(image, checked)).Changed)
	shown := read[api.Job](w, "/v1/jobs/"+shop).Spec
	require.Equal(t, &api.Health{Image: true, Failures: 5}, shown.Health, "an export follows the next image's check")
	exported, err := shown.Canonical()
	require.NoError(t, err)
	for _, spec := range []string{inImage(image, checked), string(exported)} {
		require.Equal(t, api.PlanNone, w.plan(shop, spec).Action)
		require.False(t, w.put(shop, spec).Changed)
	}
	stored := admit.Unit{Spec: shown, Lookup: admit.Lookup{Image: w.engine.View().Deploy(shop, 1).Image}}
	require.NoError(t, stored.Parse())
	require.Equal(t, []string{"/probe"}, stored.Full.Health.Command.Args)
	require.Equal(t, []api.SpecChange{
		{Field: "health.interval", Old: "1s", New: "5s", Restart: true},
		{Field: "health.startup", Old: "2m35s", New: "2m55s", Restart: true},
	}, w.plan(shop, inImage(image, strings.Replace(checked, "5}", `5,"interval":"5s"}`, 1))).Changes)
}
