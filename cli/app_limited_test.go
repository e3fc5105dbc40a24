package cli_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
)

// TestTooManyRequests checks that a rate-limited request is retried after the delay that the scheduler specifies, and
// that the command fails immediately if that would take too long.
func TestTooManyRequests(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	var after atomic.Value
	after.Store("0")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 3 {
			w.Header().Set("Retry-After", after.Load().(string))
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = w.Write([]byte(`{"type":"urn:perigee:too-many-requests","title":"Too Many Requests","detail":"CI asks too often: limits.requests is 500 a second; retry in 1h"}`))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"items":[]}`))
	}))
	t.Cleanup(s.Close)
	run := func() (string, int) {
		var out bytes.Buffer
		code := cli.Run(t.Context(), []string{"--api", s.URL, "job", "list"},
			cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		return out.String(), code
	}
	message, code := run()
	require.Zero(t, code, message)
	require.EqualValues(t, 4, requests.Load())

	requests.Store(0)
	after.Store("3600")
	message, code = run()
	require.Equal(t, 6, code)
	require.Equal(t, "error: CI asks too often: limits.requests is 500 a second; retry in 1h\n", message)
	require.EqualValues(t, 1, requests.Load())
}
