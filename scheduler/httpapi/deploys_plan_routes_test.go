package httpapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestPlan_WarnsOfTheRoutesOfOthers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		spec := func(service string) string {
			return `{"kind":"service","ports":["http"],"labels":{"traefik.http.routers.r.service":"` + service +
				`","traefik.http.routers.r.rule":"Host(\"a\") && Path(\"/\")"},` + work + `}`
		}
		w := begin(t)
		w.put("web/prod/site", spec("http"))
		own := w.do("POST", "/v1/jobs/web/prod/next/plan", spec("http@mesos")).body
		foreign := w.do("POST", "/v1/jobs/ads/prod/site/plan", spec("http_site-prod-web@mesos")).body
		require.Contains(t, own, `"action":"create"`)
		for _, warning := range []string{"has the same rule", "no service of this job"} {
			require.NotContains(t, own, warning)
			require.Contains(t, foreign, warning)
		}
	})
}
