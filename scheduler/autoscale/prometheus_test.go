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
