package cli

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

//go:embed testdata/proxy.py
var proxySource string

// The health check sees only the server, so nothing but its crashes shows that the proxy is broken.
func TestExample_BehindAProxy(t *testing.T) {
	w := e2e.Begin(t)
	job, pex := w.JobName("hello"), filepath.Join(e2e.Built.Dir, "hello.pex")
	testenv.Require(t, program.PEX(filepath.Dir(e2e.Built.Examples), "examples/hello", "hello.__main__", pex))
	deploy := func(proxy string) e2e.Result {
		return w.CLI("deploy", w.JobFile("hello", fmt.Sprintf(`
job: JOB
kind: service
instances: 2
artifacts: [{uri: "file://%s"}]
command: exec ./hello.pex --host 127.0.0.1 --port $PORT_APP
resources: {cpus: 0.1, memory: 128MiB}
ports: {http: {}, app: {private: true}}
health: {http: {port: app}, interval: 1s}
sidecars: [{name: proxy, entrypoint: [python3, -c, %q], restart: {max: 2s}}]
`, pex, proxy)))
	}
	for number := 1; number <= 2; number++ {
		r := deploy(fmt.Sprintf("%s# version %d", proxySource, number))
		require.Zero(t, r.Code, r.Stderr)
		w.AwaitReady(job, 2)
		requireGreetings(w, job, 2, number)
		require.NotContains(t, r.Stderr+w.Must("explain", job), "unreachable")
	}
	before, err := w.Endpoints(w.Ctx, job)
	require.NoError(t, err)

	require.NotZero(t, deploy("raise SystemExit('no certificate')").Code)
	require.Regexp(t, "sidecar proxy has crashed .*no certificate",
		w.AwaitDeployEnd(job, 3, api.DeployRolledBack).Reason)
	after, err := w.Endpoints(w.Ctx, job)
	require.NoError(t, err)
	require.Equal(t, before.Endpoints, after.Endpoints, "no old task has stopped")
	requireGreetings(w, job, 2, 2)
}

func TestExplain_NamesACrashedSidecarInADeploy(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("web")
	withProxy := func(command string) string {
		return w.JobFile("web", fmt.Sprintf(`
job: JOB
kind: service
command: exec sleep 1000
resources: {cpus: 0.1, memory: 64MiB}
ready: {after: 0s}
sidecars: [{name: proxy, command: %q, restart: {min: 30s}}]
`, command))
	}
	w.Must("deploy", withProxy("exec sleep 1000"))
	w.Must("deploy", "--detach", withProxy("exit 3"))
	w.Await(job, "explain names the sidecar", func() bool {
		return strings.Contains(w.Must("explain", job), "is not ready: sidecar proxy has crashed")
	})
}
