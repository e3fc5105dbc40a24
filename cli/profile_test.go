package cli

import (
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// The engine never runs here, as if it were stuck before it has read the journal.
func TestProfile_WritesAFile(t *testing.T) {
	t.Parallel()
	s, err := httpapi.New(httpapi.Options{Log: slog.New(slog.DiscardHandler),
		Scheduler: engine.New(engine.Options{Journal: new(memory.Storage).Open()})})
	require.NoError(t, err)
	server := httptest.NewServer(s.Handler())
	t.Cleanup(server.Close)
	r := newFakeAPI(t, map[string]any{"GET /v1/profiles/heap": "<html>a proxy</html>"})
	path := filepath.Join(t.TempDir(), "p")
	requireFailure := func(want string, args ...string) {
		t.Helper()
		code, _, errs := r.run(append([]string{"profile"}, args...)...)
		require.NotZero(t, code)
		require.Contains(t, errs, want)
	}
	requireFailure("instead of a profile", "heap", path)
	r.url = server.URL
	requireFailure("use one of cpu, heap", "memory", path)
	requireFailure("at least 1", "cpu", path, "--seconds", "0")
	requireFailure("at most 300", "cpu", path, "--seconds", "301")
	requireFailure("no such file", "cpu", filepath.Join(path, "p"))
	require.NoFileExists(t, path)

	const gzipMagic = "\x1f\x8b"
	code, out, errs := r.run("profile", "heap", path)
	require.Zero(t, code, errs)
	require.Contains(t, out, path+": heap profile of the standby at "+server.URL)
	requireFailure("exists already", "heap", path)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(content), gzipMagic))

	code, out, errs = r.run("profile", "goroutine", "-")
	require.Zero(t, code, errs)
	require.True(t, strings.HasPrefix(out, gzipMagic))
}
