package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const smallBatch = `"kind":"batch","command":"x","resources":{"cpus":0.1,"memory":"64MiB"}`

func groupOfBatches(n int, more string) string {
	specs := make([]string, n)
	for i := range specs {
		specs[i] = fmt.Sprintf(`{"job":"etl/prod/j%d",%s%s}`, i, smallBatch, more)
	}
	return `{"specs":[` + strings.Join(specs, ",") + `]}`
}

func TestBody_DocumentedLimits(t *testing.T) { bubble.Run(t, testBody_DocumentedLimits) }
func testBody_DocumentedLimits(t *testing.T) {
	w := begin(t)
	const job = "/v1/jobs/etl/prod/load"
	w.put("etl/prod/load", "{"+smallBatch+"}")
	fields := func(n int, format string) string {
		all := make([]string, n)
		for i := range all {
			all[i] = fmt.Sprintf(format, i)
		}
		return "{" + strings.Join(all, ",") + "}"
	}
	text := func(n int) string { return `"` + strings.Repeat("x", n) + `"` }
	spec := func(more string) string { return "{" + smallBatch + "," + more + "}" }
	for _, tt := range []struct{ path, body, want string }{
		{"/v1/deploy-groups", groupOfBatches(51, ""), "at most 50 jobs"},
		{"/v1/deploy-groups", groupOfBatches(11, `,"env":{"A":`+text(30<<10)+`}`), "a group may have 327680"},
		{job + "/runs", `{"runs":[{"env":` + fields(10_001, `"V%d":""`) + `}]}`, "more than 10000 fields"},
		{job + "/runs", `{"runs":[{"env":` + fields(101, `"V%d":""`) + `}]}`, "at most 100 are allowed"},
		{job + "/runs", `{"runs":[{"env":{"V":` + text(4097) + `}}]}`, "at most 4096 are allowed"},
		{job + "/runs", `{"runs":[{}]}` + strings.Repeat(" ", 8<<20), "8388608"},
		{job + "/plan", spec(`"parameters":` + fields(101, `"p%d":{}`)), "at most 100 are allowed"},
		{job + "/plan", spec(`"parameters":{"p":{"default":` + text(4097) + `}}`), "at most 4096 are allowed"},
		{job + "/plan",
			`{"kind":"workflow","tasks":{"a":{"run":"etl/prod/x","each":[""` + strings.Repeat(`,""`, 10_000) + `]}}}`,
			"at most 10000 are allowed"},
	} {
		a := w.do("POST", tt.path, tt.body)
		require.Equal(t, 4, a.status/100, a.body)
		require.Contains(t, a.body, tt.want)
	}
}

func TestBody_IsNotValidatedForAClientThatLeft(t *testing.T) {
	bubble.Run(t, testBody_IsNotValidatedForAClientThatLeft)
}
func testBody_IsNotValidatedForAClientThatLeft(t *testing.T) {
	w := begin(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	req := httptest.NewRequestWithContext(ctx, "POST", "http://localhost/v1/jobs/etl/prod/load/plan",
		strings.NewReader(`{"kind":"typo"}`))
	req.Header.Set("Content-Type", "application/json")
	resp := httptest.NewRecorder()
	w.server.Handler().ServeHTTP(resp, req)
	require.Equal(t, http.StatusServiceUnavailable, resp.Code, resp.Body.String())
	require.Contains(t, resp.Body.String(), "ended before its body was validated")
}
