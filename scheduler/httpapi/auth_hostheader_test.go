package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// requestWithHost sends a request for a host name, with some headers.
func (w *world) requestWithHost(method, path, host string, headers http.Header) int {
	w.Helper()
	r, err := http.NewRequest(method, w.url+path, http.NoBody)
	require.NoError(w, err)
	r.Host, r.Header = host, headers.Clone()
	resp, err := http.DefaultTransport.RoundTrip(r)
	require.NoError(w, err)
	resp.Body.Close()
	return resp.StatusCode
}

// Without access control, pages of websites must not reach the scheduler by a name of their own. Everything
// else may use any name.
func TestHosts_BrowsersUseOwnNames(t *testing.T) { bubble.Run(t, testHosts_BrowsersUseOwnNames) }
func testHosts_BrowsersUseOwnNames(t *testing.T) {
	w := begin(t, func(w *world) { w.options.Hosts = []string{"scheduler-1.example.com", "perigee.example.com."} })
	w.put("web/prod/hello", service)
	browsers := map[string]http.Header{
		"a navigation":    {"Accept-Language": {"en"}, "User-Agent": {"Mozilla/5.0"}, "Accept": {"text/html"}},
		"a page's read":   {"Accept-Language": {""}, "User-Agent": {"curl/8.0"}},
		"a page's write":  {"Origin": {"http://evil.example:7300"}, "Accept-Language": {"*"}},
		"with HTTPS":      {"Sec-Fetch-Site": {"same-origin"}, "Sec-Fetch-Mode": {"cors"}},
		"an event source": {"Accept": {"text/event-stream"}, "Accept-Language": {"de"}, "Cache-Control": {"no-cache"}},
	}
	others := map[string]http.Header{
		"curl": {"User-Agent": {"curl/8.0"}, "Accept": {"*/*"}}, "a probe": {"User-Agent": {"kube-probe/1.30"}},
		"PowerShell": {"User-Agent": {"Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1"}},
		"Node.js":    {"Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}, "User-Agent": {"node"}},
		"a proxy":    {"X-Forwarded-For": {"10.0.0.9"}, "Via": {"1.1 proxy"}},
	}
	for host, own := range map[string]bool{
		"localhost:7300": true, "127.0.0.1:7300": true, "[::1]:7300": true, "[::1]": true, "10.1.2.3": true,
		"dev.localhost:7300": true, "scheduler-1:7300": true,
		"Scheduler-1.example.com:7300": true, "perigee.example.com": true, "scheduler-1.example.com.": true,
		"evil.example:7300": false, "example.com": false, "127.0.0.1.evil.example": false,
		"localhost.evil.example": false, "evil.example.": false,
	} {
		want := http.StatusOK
		if !own {
			want = http.StatusForbidden
		}
		for name, headers := range browsers {
			require.Equal(t, want, w.requestWithHost("GET", "/v1/jobs/web/prod/hello", host, headers), "%s to %s",
				name, host)
		}
		for name, headers := range others {
			require.Equal(t, http.StatusOK, w.requestWithHost("GET", "/v1/jobs/web/prod/hello", host, headers),
				"%s to %s", name, host)
		}
	}
	require.Equal(t, http.StatusForbidden,
		w.requestWithHost("DELETE", "/v1/jobs/web/prod/hello", "evil.example", browsers["a page's write"]))
	require.False(t, w.engine.View().Job("web/prod/hello").Removing)

	closed := begin(t, withAccess(httpapi.ReadsTeam))
	require.Equal(t, http.StatusUnauthorized, closed.requestWithHost("GET", "/v1/jobs", "perigee.corp.example",
		browsers["a navigation"]), "tokens protect it under any name")
}
