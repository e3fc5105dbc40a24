package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestVersions_AreNamedForAnUnknownRouteOrField(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, standby, _ := beginPair(t)
		const agent, job = "User-Agent: perigee/v9", "/v1/jobs/web/prod/hello"
		for _, c := range []struct {
			method, path, body string
			status             int
			version            string // v0 leads
		}{
			{"GET", "/v1/future", "", http.StatusNotFound, "v1"},
			{"POST", "/v1/jobs", "", http.StatusMethodNotAllowed, "v1"},
			{"GET", "/v1/jobs?future=1", "", http.StatusUnprocessableEntity, "v1"},
			{"PUT", job, `{"future": 1}`, http.StatusUnprocessableEntity, "v0"},
		} {
			a := standby.do(c.method, c.path, c.body, agent)
			require.Equal(t, []string{c.version}, a.header.Values(api.HeaderVersion), c.path)
			require.Contains(t, a.problem(c.status).Detail, "version v9, and the scheduler "+c.version)
			same := standby.do(c.method, c.path, c.body, "User-Agent: perigee/"+c.version)
			require.Nil(t, same.problem(c.status).Versions, c.path)
		}
		require.Nil(t, standby.do("PUT", job, `{}`, agent).problem(http.StatusUnprocessableEntity).Versions)
		require.Equal(t, http.StatusCreated, standby.do("PUT", job, service, agent).status)
	})
}
