package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestTokenFile_AuthorizesEndpointStream(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer of-the-task":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/v1/endpoints/watch":
			io.WriteString(w, "data: {\"whole\": true}\n\n")
		default:
			io.WriteString(w, "{}")
		}
	}))
	t.Cleanup(server.Close)
	var out bytes.Buffer
	code := Run(t.Context(), []string{"endpoint", "list", "web/*/*"}, Streams{Out: &out, Err: &out,
		Environ: []string{"PERIGEE_API=" + server.URL, api.TokenFileVariable + "=" + file(t, "of-the-task\n")}})
	require.Zero(t, code, out.String())
}
