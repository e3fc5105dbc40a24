package cli_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
)

func TestMirror_TimeoutEndsTheWaitForACopy(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/whoami" {
			_ = json.NewEncoder(w).Encode(api.Caller{})
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(api.Problem{Detail: "still copying", Copying: []api.CopyProgress{
			{Image: "app:1@sha256:0", Layers: 1, TotalLayers: 3, Bytes: 1 << 19, TotalBytes: 2 << 20}}})
	}))
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t, os.WriteFile(file,
		[]byte("{job: web/devel/a, kind: batch, image: app, resources: {cpus: 1, memory: 64MiB}}"), 0o600))
	var out bytes.Buffer
	code := cli.Run(t.Context(), []string{"--api", s.URL, "deploy", file, "--timeout", "2s"},
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	require.Equal(t, 124, code, out.String())
	require.Contains(t, out.String(), "copying app:1 to the mirror: 1 of 3 layers, 0.5 of 2.0 MiB\n")
	require.Contains(t, out.String(), "still copying")
}
