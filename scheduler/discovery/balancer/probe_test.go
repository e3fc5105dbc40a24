package balancer

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProbe(t *testing.T) {
	for status, works := range map[int]bool{200: true, 400: true, 404: true, 403: false, 500: false, 503: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
		}))
		require.Equal(t, works, New(Options{URL: server.URL}).Probe(t.Context()) == nil, status)
		server.Close()
	}
	require.ErrorContains(t, New(Options{}).Probe(t.Context()), "balancer.url is not set")
}
