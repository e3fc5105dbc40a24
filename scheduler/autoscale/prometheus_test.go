package autoscale

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/autoscale/policy"
)

// The server responds with the query itself. Package e2e uses a real Prometheus.
func TestPrometheus_AcceptsOnlyOneFreshNumber(t *testing.T) {
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("abc\n"), 0o600))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/prom/api/v1/query" && r.Header.Get("Authorization") == "Bearer abc" {
			fmt.Fprint(w, strings.ReplaceAll(r.FormValue("query"), "NOW", fmt.Sprint(time.Now().Unix())))
		}
	}))
	p := &Prometheus{URL: server.URL + "/prom/", TokenFile: token}
	result := func(kind, result string) string {
		return fmt.Sprintf(`{"status":"success","data":{"resultType":%q,"result":%s}}`, kind, result)
	}
	const sample = `{"metric":{},"value":[NOW,"12.5"]}`
	for _, body := range []string{result("vector", "["+sample+"]"), result("scalar", `[NOW,"12.5"]`)} {
		require.Equal(t, policy.Query{Value: 12.5}, p.query(t.Context(), body))
	}
	require.Equal(t, policy.Query{Value: 12.5, Partial: true, Problem: "Prometheus warns: a store is down"},
		p.query(t.Context(), `{"warnings":["a store is down"],`+result("vector", "["+sample+"]")[1:]))
	for problem, body := range map[string]string{
		"it returns no data":                    result("vector", "[]"),
		"more than one series":                  result("vector", "["+sample+","+sample+"]"),
		"it returns a matrix":                   result("matrix", "[]"),
		"its result is not a number":            result("vector", `[{"metric":{},"histogram":[NOW,{}]}]`),
		"its result is stale":                   result("scalar", `[1000,"1"]`),
		"its result has more than 1 MiB":        strings.Repeat(" ", maxResponse) + result("scalar", `[NOW,"1"]`),
		"it failed in Prometheus: parse error":  `{"status":"error","error":"parse error"}`,
		"got status 200 and no result from Pro": "<html>",
	} {
		got := p.query(t.Context(), body)
		require.Contains(t, got.Problem, problem)
		require.False(t, got.Partial, problem)
	}
	server.Close()
	require.Equal(t, "cannot reach Prometheus: connection refused", p.query(t.Context(), "up").Problem)
}

func TestPrometheus_UnderstandsOtherServers(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Scope-OrgID") != "shop" {
			http.Error(w, "no org id", http.StatusUnauthorized)
		} else if r.URL.RequestURI() == "/select/0/api/v1/query?nocache=1" {
			fmt.Fprintf(w, `{%s,"status":"success","data":{"resultType":"scalar","result":[%d,"3"]}}`,
				r.FormValue("query"), time.Now().Unix())
		}
	}))
	defer server.Close()
	p := &Prometheus{URL: server.URL + "/select/0?nocache=1"}
	require.Contains(t, p.query(t.Context(), "up").Problem, "got status 401 (no org id)")

	p.Tenant = "shop"
	const info = `"PromQL info: metric might not be a counter"`
	for fields, isPartial := range map[string]bool{
		`"isPartial":true`:                            true,
		`"isPartial":false`:                           false,
		`"warnings":[` + info + `]`:                   false,
		`"warnings":[` + info + `,"a store is down"]`: true,
	} {
		got := p.query(t.Context(), fields)
		require.Equal(t, 3.0, got.Value, fields)
		require.Equal(t, isPartial, got.Partial, fields)
		require.Equal(t, isPartial, got.Problem != "", fields)
	}
}
