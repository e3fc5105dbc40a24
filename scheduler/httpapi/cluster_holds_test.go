package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestHoldWork(t *testing.T) { bubble.Run(t, testHoldWork) }
func testHoldWork(t *testing.T) {
	w := begin(t)
	w.put("web/prod/hello", service)
	require.JSONEq(t, `{"changed":true}`,
		w.do("POST", "/v1/holds", `{"work":["deploys"],"reason":"database migration"}`).body)
	p := w.do("PUT", "/v1/jobs/web/prod/other", service).problem(http.StatusConflict)
	require.Contains(t, p.Detail, "database migration")
	held := read[api.Summary](w, "/v1/summary").Holds
	require.Len(t, held, 1)
	require.Equal(t, api.WorkDeploys, held[0].Work)
	require.Equal(t, "database migration", held[0].Reason)
	require.JSONEq(t, `{"changed":true}`, w.do("DELETE", "/v1/holds/deploys", "").body)
	require.JSONEq(t, `{"changed":false}`, w.do("DELETE", "/v1/holds/deploys", "").body)
	w.put("web/prod/other", service)
}

func TestHoldWork_BadInput(t *testing.T) { bubble.Run(t, testHoldWork_BadInput) }
func testHoldWork_BadInput(t *testing.T) {
	w := begin(t)
	for _, c := range []struct{ body, want string }{
		{`{"reason":"x"}`, "body.work: is missing: it lists what to hold, of deploys, crons, bounces"},
		{`{"work":["replacements"],"reason":"x"}`,
			`body.work: "replacements" cannot be held: it must be one of deploys, crons, bounces`},
		{`{"work":["crons"],"reason":" "}`,
			"body.reason: is missing: it is shown to everybody whose request is rejected"},
	} {
		p := w.do("POST", "/v1/holds", c.body).problem(http.StatusUnprocessableEntity)
		require.Equal(t, c.want, p.Errors[0].Location+": "+p.Errors[0].Message)
	}
	w.do("DELETE", "/v1/holds/everything", "").problem(http.StatusNotFound)
	require.Empty(t, read[api.Page[api.HeldWork]](w, "/v1/holds").Items)
}
