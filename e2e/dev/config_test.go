package dev

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

func TestDev_WithConfigurationAndCompatibilityAPIs(t *testing.T) {
	skipOnRealMesos(t)
	t.Parallel()
	settings := filepath.Join(t.TempDir(), "perigee.yaml")
	args := []string{"dev", "--dir", filepath.Join(e2e.Built.Dir, program.UniqueName("configured")), "--no-examples",
		"--api-listen", "127.0.0.1:0", "--first-port", devPorts(t), "--config", settings, "--singularity", "--marathon"}
	require.NoError(t, os.WriteFile(settings, []byte("access: {mode: token}\n"), 0o600))
	out, err := e2e.BoundedCommand(t, e2e.Built.Perigee, args...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "perigee.yaml:1: access.mode: is set by `perigee dev` itself")

	require.NoError(t, os.WriteFile(settings, []byte("limits: {instances: 1}\n"), 0o600))
	dev, err := program.Start(e2e.Built.Dir, "dev-configured", "env",
		append([]string{"PERIGEE_ACCESS_MODE=token", e2e.Built.Perigee}, args...)...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, dev.End(context.Background(), syscall.SIGINT)) })
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Timeout)
	defer cancel()
	line, err := dev.Stdout.Await(ctx, "API ")
	require.NoError(t, err)
	require.Contains(t, dev.Stdout.String(), "PERIGEE_ACCESS_MODE has no effect")
	w := e2e.NewWorld(t, strings.Fields(line)[1])
	require.Contains(t, w.CLI("deploy", w.JobFile("web", e2e.Service)).Stderr, "limits.instances")
	for _, path := range []string{"/singularity/api/requests", "/marathon/v2/apps"} {
		resp, err := http.Get(w.URL + path)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusOK, resp.StatusCode, path)
	}
}
