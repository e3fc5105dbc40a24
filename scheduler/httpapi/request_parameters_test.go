package httpapi_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// No parameter is silently ignored, and patterns that cannot match anything are rejected.
func TestParameters_AreReadOrNamed(t *testing.T) { bubble.Run(t, testParameters_AreReadOrNamed) }
func testParameters_AreReadOrNamed(t *testing.T) {
	w := begin(t)
	for query, want := range map[string]string{
		"/v1/jobs?limit=1&limit=2": "query.limit: is given twice",
		"/v1/jobs?limt=1":          `query.limt: unknown query parameter: did you mean "limit"?`,
		"/v1/jobs?q=1": "query.q: unknown query parameter: this route takes min_index, limit, " +
			"cursor, team, stage, name, match, kind, state, status, workflow, label",
		"/v1/scheduler?q=1":               "query.q: unknown query parameter",
		"/v1/jobs?limit=5000":             "query.limit: is 5000: it must be at most 1000",
		"/v1/tasks?job=web":               `query.job: "web" is not a job pattern: write it as team/stage/name, where each part may contain *: web/*/*`,
		"/v1/tasks?job=web/*":             "may contain *: web/*/*",
		"/v1/events?job=web/prod/":        "may contain *: web/prod/*",
		"/v1/events?job=web/prod":         "may contain *: web/prod/*",
		"/v1/tasks?job=a/b/c/d":           "may contain *: web/prod/*",
		"/v1/jobs?limit=0":                "query.limit: is 0: it must be at least 1",
		"/v1/jobs?kind=servce":            `query.kind: "servce" is not known: it must be one of service, cron, batch, workflow; did you mean "service"?`,
		"/v1/tasks?ended=yes":             `query.ended: wants true or false, not "yes"`,
		"/v1/events?type=task.*,%20[":     "query.type: is not a pattern",
		"/v1/events?type=tsk.*":           `query.type: "tsk.*" matches no type of events`,
		"/v1/events?type=deploy.fail":     `query.type: "deploy.fail" matches no type of events: did you mean "deploy.failed"?`,
		"/v1/jobs/web/prod/x?min_index=x": "query.min_index: wants a whole number, not \"x\"",
	} {
		p := w.do("GET", query, "").problem(http.StatusUnprocessableEntity)
		require.Contains(t, p.Error(), want, query)
		require.Equal(t, "urn:perigee:invalid", p.Type, query)
		require.Equal(t, "the request is not valid", p.Detail, query)
	}
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs?label=a&label=b", "").status)
	p := w.do("DELETE", "/v1/jobs/web/prod/x?force=true", "").problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Error(), "query.force: unknown query parameter")
}

func TestWebhook_TypesWithCommas(t *testing.T) { bubble.Run(t, testWebhook_TypesWithCommas) }
func testWebhook_TypesWithCommas(t *testing.T) {
	w := begin(t)
	resp := w.do("POST", "/v1/webhooks",
		`{"url": "https://consumer.example.com/", "team": "web", "types": ["job.resumed, dev.perigee.job.paused", " task.* "]}`)
	require.Equal(t, http.StatusCreated, resp.status, resp.body)
	require.Contains(t, resp.body, `"types":["job.resumed","job.paused","task.*"]`)
	p := w.do("POST", "/v1/webhooks",
		`{"url": "https://consumer.example.com/", "team": "web", "types": ["task.*", "deploy.fail"]}`).
		problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Error(), `types[1]: "deploy.fail" matches no type of events: did you mean "deploy.failed"?`)
	for _, none := range []string{"", " , "} {
		p := w.do("POST", "/v1/webhooks", `{"url": "https://consumer.example.com/", "team": "web", "types": ["`+none+
			`"]}`).problem(http.StatusUnprocessableEntity)
		require.Contains(t, p.Error(), "types[0]: is missing or blank")
	}
}

// Errors are described in a few lines, however long the invalid value is.
func TestProblems_AreShort(t *testing.T) { bubble.Run(t, testProblems_AreShort) }
func testProblems_AreShort(t *testing.T) {
	w := begin(t)
	long := strings.Repeat("k", 8000)
	for _, c := range []struct{ method, path, body string }{
		{"GET", "/v1/" + long, ""}, {"GET", "/v1/tasks/" + long, ""}, {"GET", "/v1/jobs?" + long + "=1", ""},
		{"GET", "/v1/jobs?limit=" + long, ""},
		{"GET", "/v1/jobs?kind=" + long, ""}, {"GET", "/v1/jobs?name=[" + long, ""},
		{"GET", "/v1/events?after=" + long, ""}, {"GET", "/v1/tasks?job=" + long, ""},
		{"GET", "/v1/tasks?limit=" + url.QueryEscape(strings.Repeat("long text ", 900)), ""},
		{"PUT", "/v1/jobs/web/prod/x", `{"` + long + `": 1}`},
		{"PUT", "/v1/jobs/web/prod/x", `{"labels": {"` + long + `": 1}}`},
		{"PUT", "/v1/jobs/web/prod/x", `{"env": {"` + long + `=": "1"}}`},
		{"PUT", "/v1/jobs/web/prod/x", `{"kind": "` + long + `"}`},
		{"PUT", "/v1/jobs/web/prod/x", `{"resources": {"memory": "` + long + `"}, "stop": {"grace": "` + long + `"}}`},
		{"PUT", "/v1/jobs/web/prod/x", `{"schedule": {"cron": "` + long + `", "timezone": "` + long + `"}}`},
		{"PUT", "/v1/jobs/web/prod/x", long},
		{"POST", "/v1/webhooks", `{"url": "` + long + `", "job": "` + long + `", "types": ["[` + long + `"]}`},
	} {
		resp := w.do(c.method, c.path, c.body)
		require.GreaterOrEqual(t, resp.status, 400, resp.body)
		require.Less(t, len(resp.body), 4000, "%s %.30s %.30s", c.method, c.path, c.body)
		require.NotEmpty(t, resp.problem(resp.status).Detail)
	}
}
