package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// Fields that an operation would ignore are rejected by name, and nothing changes.
func TestBodies_UnexpectedAreRejected(t *testing.T) {
	bubble.Run(t, testBodies_UnexpectedAreRejected)
}
func testBodies_UnexpectedAreRejected(t *testing.T) {
	w := begin(t)
	w.put(shop, service)
	p := w.do("POST", "/v1/jobs/"+shop+"/pause", `{"for": "2h", "until": "noon"}`).
		problem(http.StatusUnprocessableEntity)
	require.Equal(t, []api.ProblemField{
		{Location: "body.for", Message: "is part of the URL here: ?for=…"},
		{Location: "body.until", Message: "is unknown: this takes no body"},
	}, p.Errors)
	p = w.do("POST", "/v1/jobs/"+shop+"/pause", "for=2h", "Content-Type: application/x-www-form-urlencoded").
		problem(http.StatusUnprocessableEntity)
	require.Equal(t, "is not allowed: this route takes its parameters in the URL", p.Errors[0].Message)
	p = w.do("GET", "/v1/jobs", `{"team": "web"}`).problem(http.StatusUnprocessableEntity)
	require.Equal(t, "body.team", p.Errors[0].Location)
	require.NotContains(t, w.do("GET", "/v1/jobs/"+shop, "").body, `"paused"`)
	require.Equal(t, http.StatusOK, w.do("POST", "/v1/jobs/"+shop+"/pause?for=2h", "{}").status,
		"as some clients send it")
	require.Contains(t, w.do("GET", "/v1/jobs/"+shop, "").body, `"paused"`)
}
