package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// Without a body, all services are spread again.
func TestRebalance_WithoutABody(t *testing.T) { bubble.Run(t, testRebalance_WithoutABody) }
func testRebalance_WithoutABody(t *testing.T) {
	w := begin(t)
	w.put("web/prod/hello", service)
	resp := w.do("POST", "/v1/rebalance", "")
	require.Equal(t, http.StatusOK, resp.status, resp.body)
	require.JSONEq(t, `{"moves":[],"began":false}`, resp.body)
	require.Equal(t, resp.body, w.do("POST", "/v1/rebalance", "{}").body)
	require.Equal(t, 2, read[api.Job](w, "/v1/jobs/web/prod/hello").Instances)
}
