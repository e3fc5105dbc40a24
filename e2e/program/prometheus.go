package program

import (
	"context"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// Prometheus runs Prometheus with the prometheus.yml in a directory until the test ends, and returns its URL.
func Prometheus(t testing.TB, dir string) string {
	t.Helper()
	const timeout = time.Minute
	address := testport.Address(t)
	p, err := StartWith(dir, "prometheus",
		exec.Command(testenv.Program(t, "prometheus"), "--config.file="+filepath.Join(dir, "prometheus.yml"),
			"--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+address))
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		require.NoError(t, p.End(ctx, syscall.SIGTERM))
		if t.Failed() {
			t.Logf("Prometheus wrote:\n%s", p.Stderr)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = p.Stderr.Await(ctx, "Server is ready to receive web requests")
	require.NoError(t, err)
	return "http://" + address
}
