package health

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestChecker_KeepsURLEscapes(t *testing.T) {
	t.Parallel()
	requested := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requested <- r.RequestURI
	}))
	defer server.Close()
	ports := map[string]uint32{"http": uint32(server.Listener.Addr().(*net.TCPAddr).Port)}
	for path, want := range map[string]string{"/vhosts/%2F": "/vhosts/%2F", "/a b": "/a%20b", "/100%": "/100%25"} {
		c, err := NewChecker(Options{Health: api.Health{HTTP: &api.HTTPCheck{Port: "http", Path: path}}, Ports: ports})
		require.NoError(t, err)
		require.NoError(t, c.check(t.Context()).Err)
		require.Equal(t, want, <-requested)
	}
}

func TestChecker_SendsHeaders(t *testing.T) {
	t.Parallel()
	seen := make(chan []string, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		seen <- []string{r.Host, r.TLS.ServerName, r.UserAgent(), r.Header.Get("X-Probe")}
	}))
	defer server.Close()
	c, err := NewChecker(Options{
		Ports: map[string]uint32{"https": uint32(server.Listener.Addr().(*net.TCPAddr).Port)},
		Health: api.Health{HTTP: &api.HTTPCheck{Port: "https", Scheme: "https",
			Headers: map[string]string{"host": "shop.test:8443", "User-Agent": "mine", "x-probe": "1"}}},
	})
	require.NoError(t, err)
	require.NoError(t, c.check(t.Context()).Err)
	require.Equal(t, []string{"shop.test:8443", "shop.test", "mine", "1"}, <-seen)
}

func TestChecker_SkipsInterimResponses(t *testing.T) {
	t.Parallel()
	require.NoError(t, checkHandler(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusOK)
	}))
}

func TestChecker_QuotesTheTextOfAPage(t *testing.T) {
	t.Parallel()
	style := "<style>" + strings.Repeat("p > b { color: red }", 100) + "</style>"
	for _, test := range []struct{ contentType, body, want string }{
		{"text/html", "<!doctype html><title>Error</title>" + style + "<p>db &amp; cache<br>down", "db & cache down"},
		{"text/html", "<html><title>No database</title><script>show(1 > 0)", "No database"},
		{"text/html", "1 < 2 replicas, lag > 5s", "1 < 2 replicas, lag > 5s"},
		{"text/plain", "got <nil>", "got <nil>"},
	} {
		err := checkHandler(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", test.contentType)
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, test.body)
		})
		require.ErrorContains(t, err, "503 Service Unavailable ("+test.want+")")
	}
}

// checkHandler runs one HTTP check.
func checkHandler(t *testing.T, handler http.HandlerFunc) error {
	server := httptest.NewServer(handler)
	defer server.Close()
	c, err := NewChecker(Options{
		Health: api.Health{HTTP: &api.HTTPCheck{Port: "http"}},
		Ports:  map[string]uint32{"http": uint32(server.Listener.Addr().(*net.TCPAddr).Port)},
	})
	require.NoError(t, err)
	return c.checkOnce(t.Context()).Err
}
